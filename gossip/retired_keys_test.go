package gossip

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

var newKey = []byte("fedcba9876543210fedcba9876543210")

// revokeLast starts four members, revokes the last one, and switches the first two to a new key. The third
// has that key, but still encrypts with the old one.
func revokeLast(t *testing.T, s *swarm) []*node {
	var revoked atomic.Bool
	nodes := s.startAll(4, func(c *Config) {
		c.Admit = func(i member.Index, _ string) bool { return i != 3 || c.Self == 3 || !revoked.Load() }
	})
	s.within(settle, "four members", func() bool { return allAlive(nodes) })
	revoked.Store(true)
	for _, n := range nodes[:3] {
		require.NoError(t, n.SetKeys([][]byte{testKey, newKey}))
	}
	for _, n := range nodes[:2] {
		require.NoError(t, n.SetKeys([][]byte{newKey, testKey}))
		n.RetireKeys(true)
	}
	return nodes
}

// neverSuspected fails if one of the nodes suspects another or refutes a suspicion within settle.
func neverSuspected(t *testing.T, nodes []*node) {
	for range settle / (100 * time.Millisecond) {
		time.Sleep(100 * time.Millisecond)
		for _, n := range nodes {
			require.Zero(t, n.Stats().Health, "member %d has had to refute a suspicion", n.cfg.Self)
			for _, other := range nodes {
				require.True(t, n.sees(int(other.cfg.Self), Alive))
			}
		}
	}
}

func TestRevokedMemberCannotAccuseWithARetiredKey(t *testing.T) {
	// Probes are random. Without the guard, about one swarm in eight shows no suspicion.
	for range 6 {
		inBubble(t, func(t *testing.T, s *swarm) {
			nodes := revokeLast(t, s)
			require.NoError(t, nodes[2].SetKeys([][]byte{newKey, testKey}))
			nodes[2].RetireKeys(true)
			neverSuspected(t, nodes[:3])
			require.True(t, nodes[3].sees(0, Dead), "the revoked member has had something to report")
		})
	}
}

func TestMemberMayStillUseARetiredKey(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes := revokeLast(t, s)
		s.halt(nodes[3])
		neverSuspected(t, nodes[:3])
	})
}

// A restored laptop often has the address of the member that it replaces.
func TestNewMemberJoinsAtARevokedMembersAddress(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes := revokeLast(t, s)
		s.halt(nodes[3])
		restored := s.startAt(4, addrOf(3), func(c *Config) { c.Keys = [][]byte{newKey, testKey} })
		s.within(5*time.Second, "the new member", func() bool { return restored.sees(0, Alive) && nodes[0].sees(4, Alive) })
	})
}

func TestStreamKeyChecksAMessageThatArrivesByteByByte(t *testing.T) {
	stream := append([]byte("\xf4\x05field"), sealed(t, cipherV1, []byte("state"))...)
	for key, want := range map[string]error{string(testKey): nil, string(newKey): errRetiredKey} {
		k := streamKey{required: []byte(key)}
		for i := range len(stream) - 1 {
			require.NoError(t, k.read(stream[i:i+1]))
		}
		require.Equal(t, want, k.read(stream[len(stream)-1:]))
	}
}
