package status

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// The explanation of a robot gives the most important reason that applies.
func TestExplainNode(t *testing.T) {
	old, new := clustertest.Ref("1.0.0", 1), clustertest.Ref("1.1.0", 2)
	runs := func(phase, result, reason string, progress uint16) []model.ReportView {
		return []model.ReportView{{
			Component: "app", Running: model.ReleaseByRef("app", old), Release: model.ReleaseByRef("app", new), Phase: phase, Result: result, Reason: reason, Progress: progress,
		}}
	}
	canary := clustertest.View(2, clustertest.InStage(order.Running, order.Canary, "", 1))
	robot := model.NodeView{ID: "r01", Index: 1, Role: "robot", State: "alive"}
	for _, tt := range []struct {
		name   string
		v      *verified.View
		change func(w *model.NodeView)
		code   string
		text   string
	}{
		{"revoked", canary, func(w *model.NodeView) { w.Revoked = true }, "revoked", "r01 is revoked: other members refuse its connections"},
		{"a base node", canary, func(w *model.NodeView) { w.Role = "base" }, "no_payload", "r01 is a base station and runs no program"},
		{"halted", &verified.View{ID: "op", Roster: clustertest.Roster(), Order: canary.Order, Halted: true, HaltReason: "fire"}, nil, "halted", "updates are frozen on r01: fire"},
		{"off", canary, func(w *model.NodeView) { w.State, w.SinceSeconds = "left", 90 }, "off", "r01 was shut down 1m30s ago"},
		{"away", canary, func(w *model.NodeView) { w.State, w.SinceSeconds = "dead", 90 }, "out_of_reach", "r01 has been unreachable from op for 1m30s"},
		{"never heard", canary, func(w *model.NodeView) { w.State = "unheard" }, "out_of_reach", "r01 is unreachable from op"},
		{"too old", canary, func(w *model.NodeView) { w.TooOld = true }, "too_old", "r01 keeps its current release: its version of Starling does not support feature level 1"},
		{"no reports here", canary, nil, "unknown", "the state of r01 is unknown: op has not received a report from it yet"},
		{"it has other components", canary, func(w *model.NodeView) { w.Reports = []model.ReportView{{Component: "maps"}} }, "no_component", "r01 has no component app"},
		{"failed", canary, func(w *model.NodeView) { w.Reports = runs("reverted", "failed", "probe nav: lost", 0) }, "failed", "r01 failed to update to 1.1.0 and runs 1.0.0: probe nav: lost"},
		{"on trial", canary, func(w *model.NodeView) { w.Reports = runs("trial", "unknown", "", 1000) }, "trial", "r01 runs 1.1.0 on trial (health check in progress)"},
		{"on trial again", canary, func(w *model.NodeView) {
			w.Reports = runs("trial", "deferred", "on trial again: it was off meanwhile", 1000)
		}, "trial", "r01 runs 1.1.0 on trial (health check in progress)"},
		{"its trial cannot start", canary, func(w *model.NodeView) { w.Reports = runs("trial", "deferred", "systemd says 217", 1000) }, "deferred", "r01 cannot start 1.1.0: systemd says 217"},
		{"held", canary, func(w *model.NodeView) { w.Held, w.Reports = true, runs("staged", "unknown", "", 1000) }, "gate_closed", "r01 is waiting to update to 1.1.0: its update lock is locked"},
		{"deferred", canary, func(w *model.NodeView) { w.Reports = runs("idle", "deferred", "disk full", 0) }, "deferred", "r01 is deferred: disk full"},
		{"stopped by hand", canary, func(w *model.NodeView) {
			w.Reports = runs("trial", "deferred", "stopped by hand: systemctl start nav", 0)
		}, "stopped", "r01 is not running app: the program was stopped by hand; to start it, run on the robot: sudo systemctl start nav"},
		{"fetching", canary, func(w *model.NodeView) { w.Reports = runs("fetching", "unknown", "", 614) }, "fetching", "r01 is downloading 1.1.0 (61.4%)"},
		{"no quorum", canary, func(w *model.NodeView) {
			w.Reports = runs("staged", "deferred", "waiting for quorum: 3 of 4 voters needed (r02, r03 unreachable)", 0)
		}, "deferred", "r01 is ready and waiting for quorum: 3 of 4 voters needed (r02, r03 unreachable)"},
		{"download paused", canary, func(w *model.NodeView) {
			w.Reports = runs("fetching", "unknown", "waits with fetching: not charging", 614)
		}, "fetch_waits", "r01 has downloaded 61.4% of 1.1.0; download paused: not charging"},
		{"armed", canary, func(w *model.NodeView) { w.Reports = runs("armed", "unknown", "no voter", 0) }, "armed", "r01 is waiting for a voter's permission to activate 1.1.0: no voter"},
		{"its turn", canary, func(w *model.NodeView) { w.Reports = runs("staged", "unknown", "", 0) }, "moving", "r01 is updating to 1.1.0 (phase staged, its batch has started)"},
		{"held rollout", clustertest.View(3, clustertest.InStage(order.Held, order.Canary, "robot 2 failed", 1)), func(w *model.NodeView) { w.Reports = runs("staged", "unknown", "", 0) }, "batch_not_open", "r01 is waiting to update to 1.1.0 (phase staged): the rollout is held: r02 failed"},
		{"it holds on to what failed", clustertest.View(1, nil), func(w *model.NodeView) { w.Held, w.Reports = true, runs("reverting", "failed", "sick", 0) }, "gate_closed", "r01 runs 1.0.0 and is waiting to roll back: its update lock is locked: sick"},
		{"all is well", clustertest.View(1, nil), func(w *model.NodeView) { w.Reports = runs("idle", "good", "", 0) }, "stays", "r01 runs 1.0.0, the active release"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := snapshotOf(tt.v)
			w := robot
			if tt.change != nil {
				tt.change(&w)
			}
			x := &model.Explanation{SeenBy: tt.v.ID}
			n.explainNode(tt.v, &w, x)
			require.Equal(t, tt.code, x.Code)
			require.Equal(t, tt.text, x.Text)
			require.NotEmpty(t, x.Next)
		})
	}
}

// A laptop that has never seen a discarded rollback learns only from reports that robots refuse the release.
func TestExplainARobotThatHasFollowedADiscardedRollback(t *testing.T) {
	old, active := clustertest.Ref("1.0.0", 1), clustertest.Ref("1.1.0", 2)
	var full []member.ID
	for i := range verified.MaxDiscarded {
		full = append(full, member.ID(fmt.Sprint("cart-", i)))
	}
	rollback := func(release manifest.Ref, members ...member.ID) verified.Discarded {
		return verified.Discarded{Kind: verified.RollbackDecision, Component: "app", Release: release, Members: members}
	}
	for name, tt := range map[string]struct {
		lost verified.Discarded
		runs manifest.Ref
		code string
	}{
		"it has followed":            {rollback(active, "r01"), old, "blocked"},
		"the list may omit it":       {rollback(active, full...), old, "blocked"},
		"another robot has followed": {rollback(active, "r02"), old, "moving"},
		"another release":            {rollback(clustertest.Ref("1.2.0", 3), "r01"), old, "moving"},
		"another kind":               {verified.Discarded{Kind: verified.PauseDecision, Release: active, Members: []member.ID{"r01"}}, old, "moving"},
		"it runs the release":        {rollback(active, full...), active, "stays"},
	} {
		t.Run(name, func(t *testing.T) {
			v := clustertest.View(2, func(o *order.Order) { o.Components[0].Active = active })
			v.Split.Discarded = []verified.Discarded{tt.lost}
			runs := model.ReleaseByRef("app", tt.runs)
			w := &model.NodeView{ID: "r01", Index: 1, Role: "robot", State: "alive", Reports: []model.ReportView{
				{Component: "app", Running: runs, Release: runs, Phase: "committed", Result: "good"},
			}}
			x := &model.Explanation{SeenBy: v.ID}
			snapshotOf(v).explainNode(v, w, x)
			require.Equal(t, tt.code, x.Code, x.Text)
		})
	}
}

// A robot with two components waits for its batch in one rollout, while the order shows the rollout
// of the other component.
func TestExplainNamesEveryComponent(t *testing.T) {
	v := clustertest.View(2, func(o *order.Order) {
		clustertest.InStage(order.Running, order.Canary, "", 2)(o)
		o.Level = rollout.ChoiceLevel
		o.Components = append(o.Components, order.Component{Name: "maps", Active: clustertest.Ref("2.0", 4)})
	})
	n := snapshotOf(v)
	maps, o := *v, *v.Order
	maps.Order, o.Rollout = &o, &order.Rollout{
		ID: 3, Component: "maps", Release: clustertest.Ref("2.1", 5), From: clustertest.Ref("2.0", 4), Status: order.Running, Stage: order.Canary, Fetch: member.Set(nil).With(1),
	}
	n.Concurrent = []*verified.View{&maps}
	w := &model.NodeView{ID: "r01", Index: 1, Role: "robot", State: "alive", Reports: []model.ReportView{
		{Component: "app", Running: model.ReleaseByRef("app", clustertest.Ref("1.0.0", 1)), Phase: "committed", Result: "good"},
		{Component: "maps", Running: model.ReleaseByRef("maps", clustertest.Ref("2.0", 4)), Release: model.ReleaseByRef("maps", clustertest.Ref("2.1", 5)), Phase: "staged", Result: "unknown"},
	}}
	x := &model.Explanation{SeenBy: "op", Node: "r01"}
	n.explainNode(v, w, x)
	const waiting = "maps: r01 is waiting to update to 2.1 (phase staged): its batch has not started yet"
	require.Equal(t, waiting, x.Text)
	require.Contains(t, x.Until, "its batch starts")
	require.Equal(t, []string{"app: r01 runs 1.0.0, the active release"}, x.Details)
	require.Equal(t, "starling watch", x.Next)

	// A problem comes before a wait, and each wait stays with its component.
	w.Reports[0].Program = member.ProgramCrashLooping
	until := x.Until
	x = &model.Explanation{SeenBy: "op", Node: "r01"}
	n.explainNode(v, w, x)
	require.Equal(t, "app: r01 has 1.0.0 installed, but the program is crash-looping", x.Text)
	require.Empty(t, x.Until)
	require.Equal(t, []string{waiting + "; waiting until " + until}, x.Details)
}

func TestEveryRolloutStatusHasAHint(t *testing.T) {
	for s := order.Running; s <= order.Superseded; s++ {
		require.NotEmpty(t, rolloutHint(&order.Rollout{ID: 4, Status: s, Stage: order.Wave}), s.String())
	}
	require.Contains(t, rolloutHint(&order.Rollout{Status: order.Running, Stage: order.Sim}), "report sign --stage sim")
	o := &order.Order{Components: []order.Component{{Name: "app", Active: clustertest.Ref("1.1.0", 2), Previous: clustertest.Ref("1.0.0", 1)}}, Rollout: &order.Rollout{Component: "app", Status: order.Reverted}}
	require.Equal(t, "; to roll back 1.1.0 as well: starling rollback --to 1.0.0", furtherRollbackHint(o))
	o.Components[0].Previous = manifest.Ref{}
	require.Empty(t, furtherRollbackHint(o))
}

func TestCatchUpHintAfterAPartialRollout(t *testing.T) {
	v := clustertest.View(2, clustertest.InStage(order.Finished, order.Done, "", 1, 2))
	missing := member.Set(nil).With(2)
	require.Equal(t, "pending robots update automatically as soon as they can", catchUpHint(v, v.Order.Rollout, missing, nil))
	require.Contains(t, catchUpHint(v, v.Order.Rollout, missing, member.Set(nil).With(1).With(2)), "to update them: starling rollout start app/1.1.0 --only r02")
}

func TestRolloutCountsFollowTheReports(t *testing.T) {
	v := clustertest.View(2, clustertest.InStage(order.Running, order.Canary, "", 1, 2))
	n := snapshotOf(v)
	say := func(i member.Index, phase member.Phase, result member.Result, running bool) {
		h := &member.Health{Format: 1, Robot: i, Sequence: uint64(phase) + 1, Component: "app", Release: v.Order.Rollout.Release.Digest, Phase: phase, Result: result}
		if running {
			h.Running = h.Release
		}
		n.Health.Merge(h, nil)
	}
	require.Equal(t, model.RolloutCounts{SeenBy: "op", Robots: 2, Opened: 2, Open: 2, Unknown: 2}, *n.rolloutOf(v).Counts)
	say(1, member.Fetching, member.Unknown, false)
	say(2, member.Trial, member.Unknown, true)
	c, _ := n.countRollout(v, v.Order.Rollout)
	require.Equal(t, []int{2, 1, 1, 0, 0}, []int{c.Heard, c.Fetching, c.Switching, c.Committed, c.Failed})
	say(1, member.Committed, member.Good, true)
	say(2, member.Reverted, member.Failed, false)
	c, _ = n.countRollout(v, v.Order.Rollout)
	require.Equal(t, []int{2, 0, 0, 1, 1}, []int{c.Heard, c.Fetching, c.Switching, c.Committed, c.Failed})
}

func TestExplainNamesAMissingUpgradePath(t *testing.T) {
	runs := clustertest.Ref("0.9.0", 1)
	v := clustertest.View(1, func(o *order.Order) { o.Components[0].Active = clustertest.Ref("2.0.0", 3) })
	for from, want := range map[string]string{"0.9.0": "moving", "1.0.0": "no_upgrade_path"} {
		sn, old := snapshotOf(v), &manifest.Release{Component: "app", Version: "0.9.0", Counter: 1}
		sn.Release = func(d manifest.Digest) *manifest.Release {
			if d == runs.Digest {
				return old
			}
			return &manifest.Release{Component: "app", Version: "2.0.0", From: []string{from}, Variants: []manifest.Variant{{}}}
		}
		w := model.NodeView{ID: "r01", Index: 1, Role: "robot", State: "alive", Reports: []model.ReportView{{Component: "app", Running: model.ReleaseByRef("app", runs)}}}
		x := &model.Explanation{}
		sn.explainNode(v, &w, x)
		require.Equal(t, want, x.Code, x.Text)
	}
}
