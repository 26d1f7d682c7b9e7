package invariant

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// Only a later rollout that lifts the block explains a robot that runs a rolled-back release.
func TestShippedAgain(t *testing.T) {
	rolledBack := time.Unix(1000, 0)
	for name, tc := range map[string]struct {
		plan    rollout.Plan
		shipped time.Duration // after the rollback
		started bool
		want    bool
	}{
		"after the rollback":      {rollout.Plan{Release: fresh, DespiteQuarantine: true}, time.Second, true, true},
		"before the rollback":     {rollout.Plan{Release: fresh, DespiteQuarantine: true}, -time.Second, true, false},
		"only proposed":           {rollout.Plan{Release: fresh, DespiteQuarantine: true}, time.Second, false, false},
		"without lifting a block": {rollout.Plan{Release: fresh}, time.Second, true, false},
		"another release":         {rollout.Plan{Release: old, DespiteQuarantine: true}, time.Second, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := &order.Rollout{ID: 2, Release: tc.plan.Release, Plan: manifest.Sum([]byte("plan"))}
			c := &Checker{orders: newOrders(), plans: map[manifest.Digest]*signedPlan{r.Plan: {plan: &tc.plan, shipped: rolledBack.Add(tc.shipped)}}}
			if tc.started {
				c.orders.rollouts[keyOf(r)] = &rolloutHistory{last: &order.Order{Rollout: r}}
			}
			require.Equal(t, tc.want, c.shippedAgain(fresh, rolledBack))
		})
	}
}
