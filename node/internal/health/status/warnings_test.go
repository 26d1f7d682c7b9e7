package status

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/model"
)

// A disk that was read-only only briefly does not cause a warning for a whole hour.
func TestRecoveredVoterIsNoWarning(t *testing.T) {
	n := snapshotOf(nil)
	warns := func() (got warned) {
		n.warnEvents(got.warn)
		return got
	}
	n.Events = []model.Event{{Time: n.Now.Add(-2 * time.Minute), Kind: "voting-ended", Text: "read-only file system"}}
	require.Len(t, warns(), 1, "it does not vote")
	n.State = &rollout.State{}
	require.Empty(t, warns())
	n.Events = append(n.Events, model.Event{Time: n.Now, Kind: "voting-ended", Text: "again"})
	require.Len(t, warns(), 1, "it may end again")
}

func TestAVoterThatSignedTwiceIsAWarningUntilItIsRevoked(t *testing.T) {
	v := clustertest.View(1, nil)
	n := snapshotOf(v)
	proof := model.Event{Kind: model.SignedTwiceEvent, Member: "r01", Text: "its key (" + v.Roster.Members[1].Key.Short() + ")"}
	require.Empty(t, n.equivocations(v))
	n.Events = []model.Event{proof, {Kind: "joined", Member: "r02"}, proof}
	require.Equal(t, []model.Event{proof}, n.equivocations(v))
	v.Roster.Members[1].Revoked = true
	require.Empty(t, n.equivocations(v))
}

func TestAUsedReserveIsAWarning(t *testing.T) {
	var got warned
	snapshotOf(nil).warnDisk(&Machine{}, got.warn)
	require.Empty(t, got)
	snapshotOf(nil).warnDisk(&Machine{Dir: "/data", ReserveUsed: true, ReserveLeft: 5 << 10}, got.warn)
	require.Equal(t, warned{"disk_full: the disk is full or was full recently: 5 KiB of the emergency reserve remain for the node's own files → free space on the disk that holds /data"}, got)
}

// The operator's node names robots that lack the disk space for a release, and gives the next step.
func TestRobotWithoutDiskSpaceIsAWarning(t *testing.T) {
	full := human.Clip((&store.SpaceError{Need: 300 << 20, Free: 24 << 20, Reserve: 64 << 20}).Error(), member.MaxReason)
	n := snapshotOf(nil)
	n.OperatorNode = true
	says := func(i member.Index, sequence uint64, result member.Result, reason string) {
		n.Health.Merge(&member.Health{Robot: i, Component: "app", Sequence: sequence, Result: result, Reason: reason}, nil)
	}
	warns := func() (got warned) {
		n.warnNoSpace(clustertest.View(2, nil), got.warn)
		return got
	}
	says(1, 1, member.Deferred, "its gate is closed")
	require.Empty(t, warns())
	says(1, 2, member.Deferred, full)
	says(2, 1, member.Deferred, full)
	require.Equal(t, warned{"robot_full: not enough disk space for a release on r01, r02" + strings.TrimPrefix(full, "store: no space") + " → " + freeSpaceHint}, warns())
	says(1, 3, member.Good, "")
	says(2, 2, member.Good, "")
	require.Empty(t, warns())
}

func TestReplacementDoesNotInheritAccusations(t *testing.T) {
	old, fresh := member.Member{ID: "r07", Key: envelope.Key{1}}, member.Member{Index: 1, ID: "r07", Key: envelope.Key{2}}
	before := &member.Roster{Members: []member.Member{old}}
	after := &member.Roster{Members: []member.Member{{ID: "r07.old", Key: old.Key, Revoked: true}, fresh}}
	for _, text := range []string{"its key", "its key (" + old.Key.Short() + ")"} {
		require.True(t, stillAccused(before, model.Event{Member: "r07", Text: text}), text)
		require.False(t, stillAccused(after, model.Event{Member: "r07", Text: text}), text)
	}
	require.True(t, stillAccused(after, model.Event{Member: "r07", Text: "its key (" + fresh.Key.Short() + ")"}))
}

// Status shows the conditions of robots, each problem once.
func TestStatusWarnsOfRobots(t *testing.T) {
	old, next := clustertest.Ref("1.0.0", 1).Digest, clustertest.Ref("1.1.0", 2).Digest
	for want, c := range map[string]struct {
		report member.Health
		state  member.ProgramState
	}{
		"":              {member.Health{Release: next, Running: next, Phase: member.Committed, Result: member.Deferred}, member.ProgramStopped},
		"program_down":  {member.Health{Release: next, Running: next, Phase: member.Committed, Result: member.Good}, member.ProgramDown},
		"keeps_ending":  {member.Health{Release: next, Running: next, Phase: member.Committed, Result: member.Failed}, member.ProgramCrashLooping},
		"ill":           {member.Health{Release: next, Running: next, Phase: member.Committed, Result: member.Failed}, member.ProgramUnhealthy},
		"failed_active": {member.Health{Release: next, Running: old, Phase: member.Reverted, Result: member.Failed}, member.ProgramRunning},
		"both_fail":     {member.Health{Release: next, Running: old, Phase: member.Reverted, Result: member.Failed}, member.ProgramDown},
	} {
		n := snapshotOf(clustertest.View(1, func(o *order.Order) { o.Components[0].Active = clustertest.Ref("1.1.0", 2) }))
		n.Level, n.LeftUnheard = 1, func(member.Index) bool { return false }
		n.Members = map[member.Index]gossip.Member{1: {Index: 1}, 2: {Index: 2}}
		c.report.Robot, c.report.Component = 1, "app"
		c.report.SetProgram(c.state)
		n.Health.Merge(&c.report, nil)
		var codes []string
		for _, w := range n.Status(&Machine{}).Warnings {
			codes = append(codes, w.Code)
			require.Contains(t, w.Text, "r01")
		}
		require.Equal(t, want, strings.Join(codes, " "))
	}
}
