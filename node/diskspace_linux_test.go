package node

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A robot's disk space check before a rollout matches what it finds during the rollout. The check
// counts the space of the image that will be overwritten.
func TestDiskSpaceCheckMatchesTheRollout(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("a whole rollout")
	}
	t.Parallel()
	disk, fill := durabletest.Disk(t, "16m")
	s := newSteadySwarm(t, 3, "1.0.0")
	s.noCanary = true // the canary might be the robot without space
	require.NoError(t, os.Symlink(disk, filepath.Join(s.dir, "small")))
	small := s.addRobot("small")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	s.wait("the operator hears all", func() bool { return s.op.Status().Members.Alive == 5 })
	leave := func(bytes int64) {
		fill()
		filler := filepath.Join(disk, "filler")
		info, err := os.Stat(filler)
		require.NoError(t, err)
		require.NoError(t, os.Truncate(filler, info.Size()-bytes))
	}
	lacks := func(rel *manifest.Release) map[member.ID]int64 {
		room, err := s.op.Room(s.ctx, rel)
		require.NoError(t, err)
		out := map[member.ID]int64{}
		for _, r := range room.Robots {
			out[r.ID] = r.LackBytes
		}
		return out
	}
	free := func() int64 {
		var st unix.Statfs_t
		require.NoError(t, unix.Statfs(disk, &st))
		return int64(st.Bavail) * int64(st.Bsize) //nolint:unconvert // its type differs by machine
	}
	// The robot's own state files also grow on that disk.
	needs := func(rel *manifest.Release) (need int64) {
		s.wait("it answers while it writes nothing", func() bool {
			before := free()
			lack := lacks(rel)["small"]
			need = before + lack
			return lack > 0 && free() == before
		})
		return need
	}

	star := filepath.Join(s.dir, "1.1.0.star")
	next := s.build("1.1.0", star)
	// On a busy machine, any robot may miss the deadline of one request.
	reports := func(what string, want map[member.ID]int64) {
		s.wait(what, func() bool { return maps.Equal(want, lacks(next)) })
	}
	reports("all robots respond for an unsigned release", map[member.ID]int64{"r01": 0, "r02": 0, "r03": 0, "small": 0})
	busy, err := s.robots[0].rpc.Inspections.Acquire(s.ctx, s.op.cluster.Key())
	require.NoError(t, err)
	reports("all robots but the busy r01 respond", map[member.ID]int64{"r02": 0, "r03": 0, "small": 0})
	busy()
	leave(300 << 10)
	said := needs(next)
	require.InDelta(t, 630<<10, said, 10<<10, "600 KiB and 5 % do not fit into 300")

	s.publish(next, star)
	s.rollOut(next)
	var reported string
	s.wait("it has no room", func() bool {
		st := small.programs.Components()[0].Status()
		reported = st.Reason
		return st.Result == member.Deferred && reported != ""
	})
	require.Equal(t, (&store.SpaceError{Need: said, Free: 300 << 10}).Error(), reported)
	require.InDelta(t, said, needs(next), 10<<10, "the slot is open for the image now")
	s.wait("the others have it", func() bool { return s.status() == order.Finished })

	require.NoError(t, os.Remove(filepath.Join(disk, "filler")))
	small.stop() // restart instead of waiting for its next retry
	<-small.gone
	s.robots[3] = s.restart(small)
	s.wait("all on 1.1.0", s.all("1.1.0"))
	leave(200 << 10)
	third := s.build("1.3.0", filepath.Join(s.dir, "1.3.0.star"))
	require.Zero(t, lacks(third)["small"], "1.0.0 gives way")
	require.Zero(t, lacks(next)["small"], "it runs there already")
	third.Component = "maps"
	require.Empty(t, lacks(third), "who has no such component says nothing")
}
