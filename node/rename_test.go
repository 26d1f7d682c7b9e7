package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/admin"
)

// A robot is renamed when its configured name changes. Other members see the new name, and it
// survives a restart. A name that is in use gets a numeric suffix, only once.
func TestRobotIsRenamedWhenItsConfiguredNameChanges(t *testing.T) {
	s := newSwarm(t, 2)
	r := s.robots[0]
	s.wait("both there", func() bool { return s.op.cluster.ReadyView().Roster.ByID("r02") != nil && r.cluster.IsReady() })
	again := func(name string) {
		r = s.reconfigure(0, func(c *Config) { c.Name, c.Named = name, true })
		s.wait("taking part as "+name, func() bool { return r.cluster.IsReady() })
	}
	again("tractor")
	s.wait("renamed", func() bool {
		return r.cluster.ReadyView().ID == "tractor" && s.op.cluster.ReadyView().Roster.ByID("tractor") != nil
	})
	require.Nil(t, s.op.cluster.ReadyView().Roster.ByID("r01"))
	require.Equal(t, member.ID("tractor"), r.Status().Self.ID)

	again("r02")
	s.wait("with a number", func() bool { return r.cluster.ReadyView().ID == "r02-2" })
	epoch := s.op.cluster.ReadyView().RosterRef.Epoch
	again("r02")
	require.NoError(t, r.joiner.KeepName(s.ctx))
	require.Equal(t, epoch, s.op.cluster.ReadyView().RosterRef.Epoch, "nothing is signed for a name that it has")
	_, err := s.op.rpc.Dispatch(s.ctx, r.cluster.Key(), admin.RenameProtocol, []byte("no name!"))
	require.ErrorIs(t, err, ErrRequest)
}

func TestMemberKeepsItsFormerName(t *testing.T) {
	s := newSwarm(t, 1)
	s.wait("joined", s.robots[0].cluster.IsReady)
	r := s.reconfigure(0, func(c *Config) { c.Name, c.Named, c.FormerName = "010", true, "r01" })
	s.wait("restarted", r.cluster.IsReady)
	require.NoError(t, r.joiner.KeepName(s.ctx))
	require.NotNil(t, s.op.cluster.ReadyView().Roster.ByID("r01"))
}
