package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/own"
)

func TestLinkMeterCombinesItsSources(t *testing.T) {
	const ms = time.Millisecond
	host := func(links map[envelope.Key]p2p.Link) func(envelope.Key) (p2p.Link, bool) {
		return func(k envelope.Key) (p2p.Link, bool) {
			l, ok := links[k]
			return l, ok
		}
	}
	meter := linkMeter{
		tcp: []func(envelope.Key) (p2p.Link, bool){
			host(map[envelope.Key]p2p.Link{{1}: {RTT: 250 * ms, Packets: 100, Retransmitted: 20}, {2}: {RTT: ms, Packets: 1}}),
			host(map[envelope.Key]p2p.Link{{1}: {RTT: 400 * ms, Packets: 900, Retransmitted: 130}, {3}: {RTT: 3 * ms, Packets: 1000}}),
		},
		probe: func(i member.Index) time.Duration { return map[member.Index]time.Duration{1: 9 * ms, 4: 4 * ms}[i] },
		rates: []artifacts.Rate{{Peer: envelope.Key{1}, Up: 400_000}, {Peer: envelope.Key{3}, Down: 7}},
	}
	for peer, want := range map[byte]Link{
		1: {RoundTripMicros: 250_000, Loss: new(0.15), Up: 400_000},
		2: {RoundTripMicros: 1000},                          // too few packets to estimate loss
		3: {RoundTripMicros: 3000, Loss: new(0.0), Down: 7}, // no loss is not the same as unknown
		4: {RoundTripMicros: 4000},                          // gossip only
		5: {},
	} {
		require.Equal(t, want, viewLink("", "", meter.measure(member.Index(peer), envelope.Key{peer})), "peer %d", peer)
	}
}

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

func TestLinksSkipPeersThatAreNotInTheRoster(t *testing.T) {
	roster := &member.Roster{Members: []member.Member{{ID: "op"}, {Index: 1, ID: "r02"}, {Index: 2, ID: "r01"}}}
	links := &Links{Node: "r02"}
	links.add(roster, &own.Measurements{Peers: []own.Measurement{{Peer: 2}, {Peer: 1}, {Peer: 900}, {Peer: 0}}, Omitted: 3})
	require.Equal(t, &Links{Node: "r02", Links: []Link{{MeasuredBy: "r02", Peer: "op"}, {MeasuredBy: "r02", Peer: "r01"}}, Omitted: 3}, links)
}
