package status

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func snapshotWithOnlineRobots() *Snapshot {
	sn := snapshotOf(clustertest.View(1, func(*order.Order) {}))
	sn.Level, sn.LeftUnheard = 1, func(member.Index) bool { return false }
	sn.Members = map[member.Index]gossip.Member{1: {Index: 1}, 2: {Index: 2}}
	return sn
}

func TestReportsOfAnEarlierBootAreNotCurrent(t *testing.T) {
	shutdown := &member.Health{Robot: 1, Boot: 7, Sequence: 1, Component: "arm", Leaving: true, Held: true}
	powerCut := &member.Health{Robot: 1, Boot: 7, Sequence: 1, Component: "arm", Phase: member.Trial}
	current := &member.Health{Robot: 1, Boot: 3, Sequence: 2, Component: "app"}
	for name, arrivals := range map[string][]*member.Health{
		"shutdown": {shutdown, current}, "power cut": {powerCut, current}, "delayed report": {current, shutdown},
	} {
		sn := snapshotWithOnlineRobots()
		for _, h := range arrivals {
			sn.Health.Merge(h, nil)
		}
		w, err := sn.NodeByID("r01")
		require.NoError(t, err)
		require.False(t, w.Leaving || w.Held, name)
		require.Len(t, w.Reports, 1, name)
		require.Equal(t, "app", w.Reports[0].Component, name)
	}
}

func TestEachFormerComponentOfARobotIsOneWarning(t *testing.T) {
	sn := snapshotWithOnlineRobots()
	for _, component := range []string{"app", "maps"} {
		sn.Health.Merge(&member.Health{Robot: 1, Component: component, Reason: "a former component still runs: arm, lidar, cam..."}, nil)
	}
	var texts []string
	for _, w := range sn.Status(&Machine{}).Warnings {
		if w.Code == "robot_former_component" {
			texts = append(texts, w.Text)
		}
	}
	require.Equal(t, []string{"r01 still runs the program of the removed or reconfigured component arm", "r01 still runs the program of the removed or reconfigured component lidar"}, texts)
}

func TestReportsAreAwaitedForAMinuteAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(order.Running, order.Wave)
		report := func(boot uint64, components ...string) []string {
			for _, c := range components {
				f.sequence++
				f.Health.Merge(&member.Health{Robot: 1, Boot: boot, Sequence: f.sequence, Component: c}, nil)
			}
			w, err := f.NodeByID("r01")
			require.NoError(t, err)
			return w.AwaitedReports
		}
		require.Empty(t, report(1, reports.LevelComponent))
		require.Empty(t, report(2, "app", "maps", "system"))
		time.Sleep(time.Hour)
		require.Equal(t, []string{"app", "maps"}, report(3, "system"))
		require.Equal(t, []string{"maps"}, report(3, "app"))
		time.Sleep(time.Minute)
		require.Empty(t, report(3, "app"), "the robot no longer has maps")
	})
}
