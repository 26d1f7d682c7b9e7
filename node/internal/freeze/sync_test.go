package freeze

import (
	"testing"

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
		tried[s.syncPeer()] = true
		require.Equal(t, base, s.syncPeer())
	}
	require.Greater(t, len(tried), 1, "the other members are still tried")
}
