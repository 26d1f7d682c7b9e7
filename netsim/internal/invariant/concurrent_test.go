package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// From feature level 3 on, rollouts of different components may be concurrent. Rollouts of one
// component may not, unless the later one replaces the earlier.
func TestOnlyDifferentComponentsRollOutConcurrently(t *testing.T) {
	plan := manifest.Sum([]byte("the later plan"))
	see := func(b *orders, level uint, index, id, start uint64, component string) []finding {
		r := &order.Rollout{ID: id, Component: component, Release: fresh, Start: start, Status: order.Running, Stage: order.Canary, Opened: setOf(5)}
		if id > 1 {
			r.Plan = plan
		}
		o := at(index, r)
		o.Level = level
		list, _ := b.learn("a", proofFor(signed(o, 0, 1, 2)), 0)
		return list
	}
	for name, c := range map[string]struct {
		level    uint
		second   string
		replaces uint64
		want     []string
		open     int
	}{
		"of two components":             {3, "maps", 0, nil, 2},
		"of two components, at level 2": {2, "maps", 0, []string{"one-active-rollout", "one-active-rollout"}, 1},
		"of one component":              {3, "app", 0, []string{"one-active-rollout", "one-active-rollout"}, 2},
		"the later replaces":            {3, "app", 1, nil, 1},
		"the later replaces another":    {3, "app", 7, []string{"one-active-rollout", "one-active-rollout"}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			b := newOrders()
			b.expires[manifest.Digest{}], b.expires[plan], b.replaces[plan] = 1<<40, 1<<40, c.replaces
			require.Empty(t, see(b, c.level, 4, 1, 4, "app"))
			require.Equal(t, c.want, names(see(b, c.level, 5, 2, 5, c.second)))
			require.Len(t, b.underWay(b.newest), c.open)
			if c.want == nil {
				again := names(see(b, c.level, 6, 1, 4, "app"))
				if c.replaces == 0 {
					require.Empty(t, again, "orders show the first again")
				} else {
					require.NotEmpty(t, again, "what was replaced is over")
				}
			}
		})
	}
}
