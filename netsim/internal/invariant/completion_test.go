package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

func TestClaimsOfAFinishedRollout(t *testing.T) {
	done := claimOf(&node.RolloutView{Text: "rollout 1 of app 1.1 is done", Missing: []string{}})
	names := claimOf(&node.RolloutView{Text: "rollout 1 of app 1.1 is finished; 1 of 2 robots do not run it yet: r1", Missing: []string{"r1"}})
	silent := claimOf(&node.RolloutView{Text: "rollout 1 of app 1.1 is finished"})
	for name, c := range map[string]struct {
		claim               completionClaim
		robot               string
		runs, ran           bool
		unfounded, outdated string
	}{
		"done, and it is":                    {done, "r1", true, true, "", ""},
		"done, and a robot never was":        {done, "r1", false, false, "says that the rollout is done, and r1 has never run the release", "says that the rollout is done, and r1 does not run the release"},
		"done, and a robot went back since":  {done, "r1", false, true, "", "says that the rollout is done, and r1 does not run the release"},
		"names who does not run it":          {names, "r1", false, false, "", ""},
		"names who runs it meanwhile":        {names, "r1", true, true, "", "names r1, which runs the release"},
		"does not name who never ran it":     {names, "r2", false, false, "does not name r2, which has never run the release", "does not name r2, which does not run the release"},
		"does not name who runs it":          {names, "r2", true, true, "", ""},
		"has not heard from all robots yet":  {silent, "r1", false, false, "", "does not say which robots do not run the release"},
		"nor says so when all robots run it": {silent, "r1", true, true, "", "does not say which robots do not run the release"},
	} {
		require.Equal(t, c.unfounded, c.claim.unfounded(c.robot, c.runs, c.ran), name)
		require.Equal(t, c.outdated, c.claim.outdated(c.robot, c.runs), name)
	}
}
