package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/model"
)

// Soak progress is computed from the robots' reports.
func TestSoakIsCountedFromReports(t *testing.T) {
	v := clustertest.View(2, clustertest.InStage(order.Running, order.Canary, "", 1, 2))
	n := snapshotOf(v)
	r := v.Order.Rollout
	p := &rollout.Plan{CanaryGate: rollout.Gate{SoakSeconds: 60, ExposureSeconds: 600}, InstallDeadlineSeconds: 7200}
	sequence := uint64(0)
	say := func(i member.Index, phase member.Phase, healthy uint32) {
		sequence++
		n.Health.Merge(&member.Health{Format: 1, Robot: i, Sequence: sequence, Component: "app", Release: r.Release.Digest, Running: r.Release.Digest, Phase: phase, Healthy: healthy}, nil)
	}
	require.Empty(t, n.soakProgress(v, r, p), "nobody has switched")
	say(1, member.Trial, 5)
	require.Empty(t, n.soakProgress(v, r, p), "a trial is no soak")
	say(1, member.Committed, 34)
	say(2, member.Committed, 70)
	require.Equal(t, "canary soak: 1 of 2 robots healthy for 1m (r01: 34s so far); total soak time 1m44s of 10m", n.soakProgress(v, r, p))
	say(1, member.Committed, 61)
	p.CanaryGate.ExposureSeconds = 0
	require.Equal(t, "canary soak: 2 of 2 robots healthy for 1m", n.soakProgress(v, r, p))
	v.Roster.Members[2].Labels["role"] = "hil"
	require.Equal(t, "canary soak: 1 of 1 robot healthy for 1m", n.soakProgress(v, r, p), "the bench does not count")
	require.Empty(t, n.soakProgress(v, &order.Rollout{Stage: order.Sim}, p))
}

func TestBatchTimeoutForAnOfflineRobot(t *testing.T) {
	p, away := rollout.DefaultPlan(), &model.NodeView{Index: 2}
	p.Component, p.Release.Digest = "app", manifest.Sum([]byte("1.1"))
	require.Equal(t, "; the batch waits up to 2h, then continues without this robot", describeBatchTimeout(&p, away))
	p.Choice.Last = p.Choice.Last.With(2)
	require.Contains(t, describeBatchTimeout(&p, away), "up to 5m,", "it was off when the plan was made")
	away.Reports = []model.ReportView{{Component: "app", Release: &model.ReleaseName{Digest: p.Release.Digest}}}
	require.Contains(t, describeBatchTimeout(&p, away), "up to 2h,", "and has been back since")
	require.NotEmpty(t, describeBatchTimeout(nil, away))
}

func TestStayReasonIsNotRepeated(t *testing.T) {
	v := clustertest.View(2, clustertest.InStage(order.Running, order.Canary, "", 1))
	active, rolling := v.Order.Components[0].Active.Digest, v.Order.Rollout.Release.Digest
	require.Equal(t, ", the active release", stayReason(v.Order, "app", active, "runs what is active"))
	require.Equal(t, ", the release of this rollout", stayReason(v.Order, "app", rolling, "runs the release that is rolling out"))
	v.Order.Quarantine = append(v.Order.Quarantine, active)
	require.Equal(t, ": waiting for the operator", stayReason(v.Order, "app", active, "waiting for the operator"))
	require.Equal(t, ": the swarm has no component nav", stayReason(v.Order, "nav", active, "the swarm has no component nav"))
}
