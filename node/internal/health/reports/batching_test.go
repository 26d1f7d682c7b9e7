package reports

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestVoterDelaysOnlyRoutineReports(t *testing.T) {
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
			state := clustertest.State(t, &verified.View{})
			state.Timing = cluster.Profiles["mesh"]
			n := New(Config{Cluster: state, Plans: &plans.Tracker{Cluster: state}, Programs: &programs.Set{}, Health: NewTable()})
			v := clustertest.View(2, clustertest.InStage(order.Running, order.Wave, "", 1, 2))
			n.Cluster.Keeper.SetView(*v)
			h := member.Health{Robot: 1, Sequence: 1, Component: "app", Phase: member.Committed, Healthy: 100}
			n.Health.Merge(&h, nil)
			h.Sequence, h.Healthy = 2, 130
			plan := &rollout.Plan{WaveGate: rollout.Gate{SoakSeconds: 600}, SilenceDeadlineSeconds: 1800}
			c.change(&h, plan)
			n.Plans.Cache.Put(v.Order.Rollout.Plan, plan)

			told := time.Now()
			n.Relay.Add(&h, nil, n.isRoutine(v, &h))
			n.awaitBatch(t.Context())
			require.Equal(t, c.want, time.Since(told), name)
		})
	}
}

// During a rollout, silence counts as a failure, so a robot must soon leave a voter that withholds
// its reports.
func TestRecipientRotatesFasterDuringARollout(t *testing.T) {
	require.Equal(t, cluster.RecipientRounds, roundsPerRecipient(nil))
	require.Equal(t, cluster.RecipientRounds, roundsPerRecipient(&order.Order{}))
	require.Equal(t, cluster.RolloutRecipientRounds, roundsPerRecipient(&order.Order{Rollout: &order.Rollout{Status: order.Running}}))
	require.Equal(t, cluster.RolloutRecipientRounds, roundsPerRecipient(&order.Order{Rollout: &order.Rollout{Status: order.Held}}))
	require.Equal(t, cluster.RecipientRounds, roundsPerRecipient(&order.Order{Rollout: &order.Rollout{Status: order.Finished}}))
}

func FuzzDecodeReports(f *testing.F) {
	f.Add((&Message{Format: Format, Sealed: [][]byte{{1}, {2, 3}}}).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := DecodeMessage(data)
		if err != nil {
			require.Nil(t, r)
			return
		}
		require.Equal(t, data, r.Encode())
	})
}
