package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

func TestFalseClaimsOfACompletedRolloutAreDetected(t *testing.T) {
	done := claimOf(&node.RolloutView{Text: "Rollout 1 (app 1.1): completed", Missing: []string{}})
	names := claimOf(&node.RolloutView{Text: "Rollout 1 (app 1.1): completed with 1 robot pending (r1)", Missing: []string{"r1"}})
	silent := claimOf(&node.RolloutView{Text: "rollout 1 of app 1.1 is finished"})
	misleading := claimOf(&node.RolloutView{Text: "Rollout 1 (app 1.1): completed", Missing: []string{"r1"}})
	require.NotEmpty(t, misleading.unfounded("r1", false, false), "a correct list does not excuse a wrong sentence")
	for name, c := range map[string]struct {
		claim               completionClaim
		robot               string
		runs, ran           bool
		unfounded, outdated string
	}{
		"done, and it is":                    {done, "r1", true, true, "", ""},
		"done, and a robot never was":        {done, "r1", false, false, "reports that all robots are updated, but r1 has never run the release", "reports that all robots are updated, but r1 does not run the release"},
		"done, and a robot went back since":  {done, "r1", false, true, "", "reports that all robots are updated, but r1 does not run the release"},
		"names who does not run it":          {names, "r1", false, false, "", ""},
		"names who runs it meanwhile":        {names, "r1", true, true, "", "lists r1 as pending, although that robot runs the release"},
		"does not name who never ran it":     {names, "r2", false, false, "does not list r2 as pending, although that robot has never run the release", "does not list r2 as pending, although that robot does not run the release"},
		"does not name who runs it":          {names, "r2", true, true, "", ""},
		"has not heard from all robots yet":  {silent, "r1", false, false, "", "does not report which robots are pending"},
		"nor says so when all robots run it": {silent, "r1", true, true, "", "does not report which robots are pending"},
	} {
		require.Equal(t, c.unfounded, c.claim.unfounded(c.robot, c.runs, c.ran), name)
		require.Equal(t, c.outdated, c.claim.outdated(c.robot, c.runs), name)
	}
}
