package status

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// A rollout is complete when every robot with a matching variant runs the release. Pending robots
// are named, as are robots that still run a rolled-back release.
func TestCompletedRolloutNamesPendingRobots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		docs := verified.NewDocuments(t.TempDir())
		rel := &manifest.Release{
			Format: manifest.ReleaseFormat, Component: "app", Version: "1.1.0", Counter: 2, Provenance: manifest.Sum(nil),
			Variants: []manifest.Variant{{Name: "all", Driver: "dirslot", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1}},
		}
		_, err := docs.Put(join.ReleaseDocument, rel.Encode())
		require.NoError(t, err)
		n := snapshotOf(nil)
		n.Started, n.OperatorNode, n.Release = n.Now, true, verified.NewReleases(docs).Get
		v := clustertest.View(7, clustertest.InStage(order.Finished, order.Done, ""))
		v.Order.Rollout.Release, v.Order.Components[0].Active = rel.Ref(), rel.Ref()
		sequence := uint64(0)
		says := func(robot member.Index, runs manifest.Digest, p member.Phase) {
			sequence++
			n.Health.Merge(&member.Health{Robot: robot, Boot: 1, Sequence: sequence, Component: "app", Running: runs, Release: rel.Digest(), Phase: p}, nil)
		}
		stands := func(text string, missing ...string) {
			t.Helper()
			r := n.rolloutOf(v)
			require.Equal(t, text, r.Text)
			require.Equal(t, missing, r.Missing)
		}
		warns := func(r02 model.NodeView) (got warned) {
			r02.ID, r02.Index, r02.Role = "r02", 2, "robot"
			n.warnRollout(v, func() *model.Nodes { return &model.Nodes{Nodes: []model.NodeView{r02}} }, got.warn)
			return got
		}
		const head = "Rollout 4 (app 1.1.0): "
		says(1, rel.Digest(), member.Committed)
		stands(head + "all stages completed") // r02's first report may still arrive
		time.Sleep(firstReportGrace)
		n.Now = time.Now()
		members := n.Members
		n.Members = map[member.Index]gossip.Member{2: {Index: 2, Metered: true}}
		stands(head + "all stages completed") // a metered robot reports less often
		n.Members = members
		stands(head+"completed with 1 robot pending (r02: no report yet)", "r02")
		says(2, manifest.Sum([]byte("1.0.0")), member.Staged)
		stands(head+"completed with 1 robot pending (r02)", "r02")
		staged := reportsOf("1.0.0", "1.1.0", "staged", "unknown", "")
		v.Order.Time, v.Learnt = time.Now().Unix(), time.Now()
		require.Empty(t, warns(model.NodeView{State: "alive", Held: true, Reports: staged}), "it may have its reasons for a while")
		time.Sleep(stallAfter)
		n.Now = time.Now()
		require.Contains(t, fmt.Sprint(warns(model.NodeView{State: "alive", Held: true, Reports: staged})), "r02 is waiting to update to 1.1.0: its update lock is locked")
		require.Empty(t, warns(model.NodeView{State: "left", Reports: staged}), "it comes by itself")
		says(2, rel.Digest(), member.Trial)
		stands(head+"completed with 1 robot pending (r02)", "r02")
		says(2, rel.Digest(), member.Committed)
		stands(head+"completed", []string{}...)

		other := *rel // has no variant for r02
		other.Version, other.Counter, other.Variants = "1.2.0", 3, []manifest.Variant{rel.Variants[0]}
		other.Variants[0].Match = map[string]string{"model": "mk1"}
		_, err = docs.Put(join.ReleaseDocument, other.Encode())
		require.NoError(t, err)
		v.Order.Rollout.Release = other.Ref()
		says(1, other.Digest(), member.Committed)
		stands("Rollout 4 (app 1.2.0): completed", []string{}...)

		v.Order.Rollout.Release = rel.Ref()
		v.Order.Rollout.Status, v.Order.Components[0].Active = order.Reverted, clustertest.Ref("1.0.0", 1)
		says(1, manifest.Sum([]byte("1.0.0")), member.Reverted)
		stands(head+"rolled back; the active release is 1.0.0; 1.1.0 is still running on 1 robot (r02)", "r02")
		v.Order.Quarantine = []manifest.Digest{clustertest.Ref("1.1.0", 1).Digest}
		require.Contains(t, fmt.Sprint(warns(model.NodeView{State: "alive", Held: true, Reports: reportsOf("1.1.0", "1.1.0", "committed", "good", "")})),
			"1.1.0 is still running on 1 robot (r02): r02 is waiting to update to 1.0.0: its update lock is locked")
		n.OperatorNode = false // a non-voter has only its own reports
		v.Electorate = nil
		stands(head + "rolled back; the active release is 1.0.0")
	})
}

func TestRunningRolloutShowsRobotsAndProgress(t *testing.T) {
	f := newFleet(order.Running, order.Canary)
	require.Equal(t, "Rollout 4 (app 1.1.0): canary, updating r01, r02 (0 of 2 updated)", f.rolloutText(f.View))
	f.View.Order.Rollout.Open = nil
	f.report(1, member.ProgramRunning, committedOn(release11))
	require.Equal(t, "Rollout 4 (app 1.1.0): canary, soaking (1 of 2 updated)", f.rolloutText(f.View))
	f.OperatorNode, f.View.Electorate = false, nil // a non-voter has only its own reports
	require.Equal(t, "Rollout 4 (app 1.1.0): canary, soaking", f.rolloutText(f.View))
}

func TestPastRolloutFollowsItsLastEvent(t *testing.T) {
	all := history.Changes(clustertest.View(1, nil), clustertest.View(2, clustertest.InStage(order.Reverted, order.Canary, "")))
	r := pastRollout(all[len(all)-1])
	require.Equal(t, uint64(4), r.ID)
	require.Equal(t, "reverted", r.Status)
	require.True(t, r.Final)
	require.Equal(t, clustertest.Ref("1.1.0", 2).Digest, r.Release.Digest)
	require.False(t, pastRollout(model.Event{Status: "held"}).Final)
	require.True(t, strings.HasPrefix(r.Text, "Rollout 4"))
}

func TestRobotWithoutAReportIsPendingAfterARollback(t *testing.T) {
	f := newFleet(order.Reverted, order.Done)
	f.Release = func(manifest.Digest) *manifest.Release {
		return &manifest.Release{Variants: []manifest.Variant{{Name: "all"}}}
	}
	f.Started, f.Members = f.Now, nil
	f.report(1, member.ProgramRunning, committedOn(release10))
	require.Nil(t, f.rolloutOf(f.View).Missing, "its first report may still arrive")

	f.Started = f.Now.Add(-firstReportGrace)
	require.Equal(t, []string{"r02"}, f.rolloutOf(f.View).Missing)

	r := f.View.Order.Rollout
	r.Stage, r.Opened, f.Started = order.Canary, member.Set(nil).With(1), f.Now
	require.Equal(t, []string{}, f.rolloutOf(f.View).Missing, "the rollout never reached it")

	for _, phase := range []member.Phase{member.Armed, member.Trial} {
		f.report(1, member.ProgramRunning, member.Health{Running: release10, Release: release11, Phase: phase})
		require.Equal(t, []string{"r01"}, f.rolloutOf(f.View).Missing, "it may have switched before it went offline")
	}

	f.report(1, member.ProgramRunning, committedOn(release10))
	f.report(2, member.ProgramRunning, committedOn(release10))
	f.Plans = map[manifest.Digest]*rollout.Plan{r.Plan: {Created: f.Started.Unix() - 60}}
	r.Stage, r.Opened = order.Done, nil
	require.Equal(t, []string{"r01", "r02"}, f.rolloutOf(f.View).Missing, "they may have caught up while this node was off")

	r.Opened = member.Set(nil).With(1).With(2)
	f.report(1, member.ProgramRunning, member.Health{Running: release10, Release: release11, Phase: member.Staged, Result: member.Deferred, Generation: 99})
	f.report(2, member.ProgramRunning, member.Health{Running: release10, Release: release11, Phase: member.Reverted, Result: member.Failed, Generation: 99})
	require.Equal(t, []string{"r01"}, f.rolloutOf(f.View).Missing, "so may a robot that its batch has deferred, unless it has failed")
}
