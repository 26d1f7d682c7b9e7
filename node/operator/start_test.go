package operator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// swarmAt returns the status of a swarm at a feature level, with these open rollouts.
func swarmAt(level uint, open ...node.RolloutView) *node.Status {
	return &node.Status{Order: &node.OrderView{Level: level}, Beside: open}
}

func TestOpenRolloutBlocksANewStart(t *testing.T) {
	for name, c := range map[string]struct {
		level     uint
		status    string
		component string
		replace   bool
		next      string // empty if the new rollout may start
	}{
		"same component":                 {3, "running", "app", false, "add --replace to replace that rollout"},
		"same component, replaced":       {3, "running", "app", true, ""},
		"being taken back":               {3, "reverting", "app", true, "starling rollout wait 7"},
		"another component":              {3, "running", "maps", false, ""},
		"older: same component":          {2, "running", "app", false, "starling rollout wait 7"},
		"older: same component, held":    {2, "held", "app", true, ""},
		"older: being taken back":        {2, "reverting", "app", true, "starling rollout wait 7"},
		"older: another component":       {2, "running", "maps", false, "starling rollout wait 7"},
		"older: another one is replaced": {2, "running", "maps", true, "starling rollout wait 7"},
	} {
		t.Run(name, func(t *testing.T) {
			v := &Operator{Status: swarmAt(c.level, node.RolloutView{ID: 7, Component: "app", Status: c.status})}
			err := v.CheckCanStart(c.component, c.replace)
			if c.next == "" {
				require.NoError(t, err)
				return
			}
			require.Equal(t, api.Refused, api.ProblemOf(err).Code)
			require.Contains(t, api.ProblemOf(err).Next, c.next)
		})
	}
}
