package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/reports"
	"github.com/starling-swarm/starling/node/internal/verified"
)

func TestAVoterHoldsBackOnlyWhatNobodyWaitsFor(t *testing.T) {
	const soon, later = 1875 * time.Millisecond, 15 * time.Second
	for name, c := range map[string]struct {
		change func(*member.Health, *rollout.Plan)
		want   time.Duration
	}{
		"well for longer":          {func(*member.Health, *rollout.Plan) {}, later},
		"its watch time is over":   {func(h *member.Health, _ *rollout.Plan) { h.Healthy = 600 }, soon},
		"its share of robot-hours": {func(_ *member.Health, p *rollout.Plan) { p.WaveGate.ExposureSeconds = 240 }, soon},
		"a probe has failed":       {func(h *member.Health, _ *rollout.Plan) { h.Healthy = 3 }, soon},
		"a crash":                  {func(h *member.Health, _ *rollout.Plan) { h.Crashes++ }, soon},
		"another phase":            {func(h *member.Health, _ *rollout.Plan) { h.Phase = member.Armed }, soon},
		"another order":            {func(h *member.Health, _ *rollout.Plan) { h.Order++ }, soon},
		"its first":                {func(h *member.Health, _ *rollout.Plan) { h.Robot = 2 }, soon},
		"a short silence deadline": {func(_ *member.Health, p *rollout.Plan) { p.SilenceDeadlineSeconds = 120 }, soon},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &Node{time: timings["mesh"], health: reports.NewTable(), relay: reports.NewRelay(), keeper: &verified.Keeper{}}
			v := viewOf(2, inStage(order.Running, order.Wave, "", 1, 2))
			n.keeper.Show(*v)
			h := member.Health{Robot: 1, Sequence: 1, Component: "app", Phase: member.Committed, Healthy: 100}
			n.health.Merge(&h, nil)
			h.Sequence, h.Healthy = 2, 130
			plan := &rollout.Plan{WaveGate: rollout.Gate{SoakSeconds: 600}, SilenceDeadlineSeconds: 1800}
			c.change(&h, plan)
			n.planLimits.plans.Keep(v.Order.Rollout.Plan, plan)

			told := time.Now()
			n.relay.Add(&h, nil, n.routine(v, &h))
			n.gatherReports(t.Context())
			require.Equal(t, c.want, time.Since(told), name)
		})
	}
}
