package node

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

func TestLinksAreMeasuredFromBothSides(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 2, "1.0.0")
	_, err := s.op.Links(s.ctx, "nobody")
	require.ErrorIs(t, err, ErrNoMember)

	var links *Links
	s.wait("r01 reports its link to the operator", func() bool {
		links, err = s.op.Links(s.ctx, "r01")
		return err == nil && slices.ContainsFunc(links.Links, func(l Link) bool { return l.MeasuredBy == "r01" && l.Peer == "op" && l.RoundTripMicros > 0 })
	})
	require.Equal(t, []member.ID{"op", "r01"}, []member.ID{links.Links[0].MeasuredBy, links.Links[0].Peer})
	require.Empty(t, links.Unavailable)
	withoutNull(t, links)

	links, err = s.op.Links(s.ctx, "op")
	require.NoError(t, err)
	require.NotEmpty(t, links.Links)
	for _, l := range links.Links {
		require.True(t, l.MeasuredBy == "op" && l.Peer != "op", "%+v", l)
	}

	s.robots[0].stop()
	<-s.robots[0].gone
	links, err = s.op.Links(s.ctx, "r01")
	require.NoError(t, err)
	require.Len(t, links.Links, 1, "this machine's measurement remains")
	require.NotEmpty(t, links.Unavailable)
}
