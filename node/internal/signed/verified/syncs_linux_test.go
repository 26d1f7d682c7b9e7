package verified

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/join"
)

// A robot that loses a document in a power cut would accept revoked keys and old orders again.
func TestAcceptedDocumentsAreSynced(t *testing.T) {
	l := newLaptop(t)
	syncs := func(r *join.MetaReply) []string {
		defer l.publish()
		return durabletest.Syncs(t, string(l.dir), func() error { return l.Apply(r, true) })
	}
	b := l.lists(l.start, "1.0", 1)
	decided := l.decides(b)
	decided.Trust = b.Encode()
	require.Subset(t, syncs(decided), []string{"orders", "trust"})

	key := make([]byte, gossip.KeyBytes)
	require.Subset(t, syncs(&join.MetaReply{Roster: rotated(l.Keeper, l.key, key), GossipKeys: [][]byte{key}, GossipKey: 2}), []string{"roster", "membership"})
	require.Contains(t, syncs(token(uint64(time.Now().Unix()), true, l.key)), "halt")

	l.hears(l.activates(1))
	require.Contains(t, durabletest.Syncs(t, string(l.dir), func() error {
		return l.receives(rollout.Withdrawal{Releases: []manifest.Ref{appRelease(2)}, To: appRelease(1), Rollouts: 1}, l.key)
	}), "withdrawals")

	require.Contains(t, syncs(&join.MetaReply{Genesis: begin(l.View(), l.key, 2, "again").Sealed.Encode()}), "genesis")

	l.own = true
	require.Subset(t, syncs(metadata(l.lists(b, "1.1", 2))), []string{"trust-base", "trust"})
}
