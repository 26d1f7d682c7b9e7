package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

// A robot whose configuration gives it another name gets it, also in the eyes of others and
// after another restart; a name that is taken gets a number, once.
func TestRenamed(t *testing.T) {
	s := newSwarm(t, 2)
	r := s.robots[0]
	s.wait("both there", func() bool { return s.op.view().Roster.ByID("r02") != nil && r.taking() })
	again := func(name string) {
		r = s.again(0, func(c *Config) { c.Name, c.Named = name, true })
		s.wait("taking part as "+name, func() bool { return r.taking() })
	}
	again("tractor")
	s.wait("renamed", func() bool { return r.view().ID == "tractor" && s.op.view().Roster.ByID("tractor") != nil })
	require.Nil(t, s.op.view().Roster.ByID("r01"))
	require.Equal(t, member.ID("tractor"), r.Status().Self.ID)

	again("r02")
	s.wait("with a number", func() bool { return r.view().ID == "r02-2" })
	epoch := s.op.view().RosterRef.Epoch
	again("r02")
	require.NoError(t, r.keepName(s.ctx))
	require.Equal(t, epoch, s.op.view().RosterRef.Epoch, "nothing is signed for a name that it has")
	_, err := s.op.rename(s.ctx, r.key(), "no name!")
	require.ErrorIs(t, err, ErrRequest)
}

func TestMemberKeepsItsFormerName(t *testing.T) {
	s := newSwarm(t, 1)
	s.wait("joined", s.robots[0].taking)
	r := s.again(0, func(c *Config) { c.Name, c.Named, c.FormerName = "010", true, "r01" })
	s.wait("restarted", r.taking)
	require.NoError(t, r.keepName(s.ctx))
	require.NotNil(t, s.op.view().Roster.ByID("r01"))
}
