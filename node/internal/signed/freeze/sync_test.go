package freeze

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// Among many members behind NAT, at least every second sync goes to the one that responds.
func TestSyncReturnsToAMemberThatResponds(t *testing.T) {
	s := &Service{swarm: &Swarm{}}
	for i := range 100 {
		s.swarm.peers = append(s.swarm.peers, peer{key: envelope.KeyOf(keyOf(i))})
	}
	base := s.swarm.peers[42]
	s.acked = map[envelope.Key]bool{base.key: true}
	tried := map[peer]bool{}
	for range 50 {
		tried[s.syncPeer(s.swarm.peers)] = true
		require.Equal(t, base, s.syncPeer(s.swarm.peers))
	}
	require.Greater(t, len(tried), 1, "the other members are still tried")
}

func TestSyncsSpareMeteredLinks(t *testing.T) {
	self, other := envelope.KeyOf(keyOf(0)), envelope.KeyOf(keyOf(1))
	for name, c := range map[string]struct {
		metered []envelope.Key
		since   time.Duration
		sends   bool
	}{
		"no metered link":             {nil, 2 * frozenSyncInterval, true},
		"the peer's link":             {[]envelope.Key{other}, 2 * syncInterval, false},
		"its own link":                {[]envelope.Key{self}, 2 * frozenSyncInterval, false},
		"its own link, after a while": {[]envelope.Key{self}, 2 * syncInterval, true},
		"all links":                   {[]envelope.Key{self, other}, 2 * syncInterval, true},
	} {
		robots := row(t, 2)
		s := robots[0].open(t)
		require.NoError(t, SaveMetered(robots[0].dir, c.metered))
		require.NoError(t, s.reload())
		s.token.Halted, s.queue, s.lastSent = true, nil, time.Now().Add(-c.since)
		s.sendRound()

		// The marker follows the sync on the same socket, so the first datagram shows the result.
		const marker = "marker"
		_, err := s.conn.WriteTo([]byte(marker), robots[1].held.LocalAddr())
		require.NoError(t, errors.Join(err, robots[1].held.SetReadDeadline(time.Now().Add(patience))))
		buf := make([]byte, maxDatagram)
		n, err := robots[1].held.Read(buf)
		require.NoError(t, errors.Join(err, s.Close()))
		require.Equal(t, c.sends, string(buf[:n]) != marker, name)
	}
}
