package verified

import (
	"bytes"
	"crypto/ed25519"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/join"
)

func makeKey(t *testing.T) ed25519.PrivateKey {
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	return key
}

// openTestKeeper creates a swarm in a directory and opens its Keeper.
func openTestKeeper(t *testing.T) (*Keeper, ed25519.PrivateKey, func() *Keeper) {
	return openTestKeeperAt(t, t.TempDir())
}

func openTestKeeperAt(t *testing.T, path string) (*Keeper, ed25519.PrivateKey, func() *Keeper) {
	owner, operator := makeKey(t), makeKey(t)
	b, err := trust.Init([]envelope.Key{envelope.KeyOf(owner)}, 1, []envelope.Key{envelope.KeyOf(operator)},
		trust.Signers{Owner: []ed25519.PrivateKey{owner}, Operator: []ed25519.PrivateKey{operator}}, time.Now())
	require.NoError(t, err)
	require.NoError(t, InitSwarm(path, "orchard-3", "op", b, operator))
	open := func() *Keeper {
		m, err := statedir.Dir(path).Membership()
		require.NoError(t, err)
		key, err := statedir.Dir(path).Key()
		require.NoError(t, err)
		k, err := Open(statedir.Dir(path), m, envelope.KeyOf(key), slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		return k
	}
	return open(), operator, open
}

// rotated returns the successor of k's roster, with a new gossip key.
func rotated(k *Keeper, operator ed25519.PrivateKey, key []byte) []byte {
	next := *k.View().Roster
	next.Epoch, next.Previous = next.Epoch+1, k.View().RosterRef.Digest
	next.GossipKey, next.GossipProof = next.GossipKey+1, manifest.Sum(key)
	return envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(next.Swarm), &next).Sign(operator).Encode()
}

// Only the gossip key that the roster authenticates is accepted. Extra keys in a member's response
// are neither used nor stored.
func TestGossipKeyNeedsTheRostersProof(t *testing.T) {
	k, operator, reopen := openTestKeeper(t)
	old := k.View().GossipKeys[0]
	fresh := bytes.Repeat([]byte{7}, gossip.KeyBytes)
	roster := rotated(k, operator, fresh)

	require.NoError(t, k.Apply(&join.MetaReply{Roster: roster, GossipKeys: [][]byte{bytes.Repeat([]byte{8}, gossip.KeyBytes)}, GossipKey: 2}, true))
	require.Equal(t, [][]byte{old}, k.state.GossipKeys, "a key that the roster does not name")
	require.NoError(t, k.Apply(&join.MetaReply{GossipKeys: [][]byte{fresh, {0}, {1}}, GossipKey: 2}, true))
	require.Equal(t, [][]byte{fresh, old}, k.state.GossipKeys, "the proven one, and the one before")

	again := reopen()
	require.Equal(t, [][]byte{fresh, old}, again.View().GossipKeys)
	require.Equal(t, uint32(2), again.View().GossipKey)
}

// A stored key is dropped if power was lost before its roster was stored.
func TestGossipKeyWithoutItsRosterIsDropped(t *testing.T) {
	k, _, reopen := openTestKeeper(t)
	m, err := k.dir.Membership()
	require.NoError(t, err)
	old := m.GossipKeys[0]
	m.GossipKeys, m.GossipKey = [][]byte{bytes.Repeat([]byte{7}, gossip.KeyBytes), old}, 2
	require.NoError(t, statedir.Save(k.dir.Path("membership"), m))
	again := reopen()
	require.Equal(t, [][]byte{old}, again.View().GossipKeys)
	require.Equal(t, uint32(1), again.View().GossipKey)
}

// An alarm survives a restart, and an unreadable alarm file also suspends updates.
func TestAlarmOutlivesARestart(t *testing.T) {
	k, _, reopen := openTestKeeper(t)
	require.Empty(t, k.View().Alarm)
	require.NoError(t, statedir.Save(k.dir.Path("alarm"), alarm{Generation: 1, Text: "two orders for g1/7"}))
	require.Equal(t, "two orders for g1/7", reopen().View().Alarm)
	require.NoError(t, statedir.Remove(k.dir.Path("alarm")))
	require.NoError(t, writeNew(k.dir.Path("alarm"), []byte("{")))
	require.NotEmpty(t, reopen().View().Alarm)
}

func TestANodeFromAnotherHistoryAdoptsTheKeysInUse(t *testing.T) {
	k, operator, _ := openTestKeeper(t)
	own := k.View().GossipKeys[0]
	k.rotation.useNewest(time.Now(), k.state.GossipKeys)
	merged, theirs := bytes.Repeat([]byte{7}, gossip.KeyBytes), bytes.Repeat([]byte{8}, gossip.KeyBytes)
	require.NoError(t, k.process(offer{reply: &join.MetaReply{Roster: rotated(k, operator, merged), GossipKeys: [][]byte{merged, theirs}, GossipKey: 2}}))
	require.Equal(t, [][]byte{theirs, merged, own}, k.View().KeysInUse)
}

func TestANodeWithoutItsRosterStillStarts(t *testing.T) {
	k, _, reopen := openTestKeeper(t)
	require.NoError(t, os.Remove(k.dir.Path("roster")))
	require.NoError(t, os.RemoveAll(k.dir.Path("docs")))
	v := reopen().View()
	require.Nil(t, v.Roster)
	require.Equal(t, k.View().GossipKeys, v.GossipKeys)
}

func TestAMemberCannotInitializeAnotherSwarm(t *testing.T) {
	k, operator, _ := openTestKeeper(t)
	require.ErrorContains(t, InitSwarm(string(k.dir), "vineyard", "op", k.View().Trust.Bundle(), operator), "already belongs to a swarm")
}

func TestLostDocumentsAreRecoveredFromTheStore(t *testing.T) {
	for _, c := range []struct {
		lost      []string
		recovered bool
	}{
		{[]string{"trust"}, true},
		{[]string{"roster"}, true},
		{[]string{"trust", "roster"}, true},
		{[]string{"trust", "docs/trust"}, false},
	} {
		l := newLaptop(t)
		b := l.lists(l.start, "1.0", 1)
		l.adopts(b)
		roster := l.successor(l.View().SignedRoster(), func(*member.Roster) {})
		l.hears(&join.MetaReply{Roster: roster.Sealed})
		for _, name := range c.lost {
			require.NoError(t, os.RemoveAll(l.dir.Path(name)))
		}
		l.open(l.dir)
		require.Equal(t, c.recovered, l.View().Trust != nil, c.lost)
		require.Equal(t, c.recovered, l.View().RosterRef == roster.Ref, c.lost)
	}
}

// A node serves status requests before it has any documents.
func TestAViewWithoutDocumentsCanBeQueried(t *testing.T) {
	v := &View{}
	require.Nil(t, v.Me())
	require.Nil(t, v.Member(envelope.Key{1}))
	require.Zero(t, v.KeyOf(1))
	require.Equal(t, "#1", v.NameOf(1))
	require.False(t, v.IsVoter())
	require.Empty(t, v.OtherVoters())
	require.Nil(t, v.ReleaseName(manifest.Digest{}))
	require.Equal(t, manifest.Digest{1}, v.ReleaseName(manifest.Digest{1}).Digest)
}
