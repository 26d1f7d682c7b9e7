package verified

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// turning is a keyRotation with its keys and a manual clock.
type turning struct {
	keyRotation
	at   time.Time
	keys [][]byte
}

// after advances the clock and runs the due steps. It returns the encryption key and the number of
// decryption keys.
func (t *turning) after(d time.Duration) (sends byte, hears int) {
	for end := t.at.Add(d); ; {
		if t.due.IsZero() || t.due.After(end) {
			t.at = end
			ring := t.ring(t.keys)
			return ring[0][0], len(ring)
		}
		t.at = t.due
		t.keys = t.step(t.at, t.keys)
	}
}

func (t *turning) hear(key byte, used bool) {
	t.keys = append([][]byte{{key}}, t.keys...)
	t.learn(t.at, t.keys, used)
}

func newTurning(keys ...byte) *turning {
	t := &turning{keyRotation: keyRotation{propagation: time.Minute}, at: time.Unix(1e9, 0)}
	for _, k := range keys {
		t.keys = append(t.keys, []byte{k})
	}
	t.useNewest(t.at, t.keys)
	return t
}

func TestGossipKeyRotationTiming(t *testing.T) {
	is := func(x *turning, after time.Duration, sends byte, hears int) {
		t.Helper()
		gotSends, gotHears := x.after(after)
		require.Equal(t, [2]int{int(sends), hears}, [2]int{int(gotSends), gotHears})
	}
	x := newTurning(1)
	is(x, time.Hour, 1, 1)
	x.hear(2, false)
	is(x, 59*time.Second, 1, 2)
	is(x, time.Second, 2, 2)
	is(x, 119*time.Second, 2, 2)
	is(x, time.Second, 2, 1) // a revoked member's key is rejected from here on
	is(x, time.Hour, 2, 1)

	x.hear(3, true) // late: the other members already encrypt with it
	is(x, 0, 3, 2)
	is(x, 2*time.Minute, 3, 1)

	// Consecutive revocations postpone the switch until the last key has propagated.
	x.hear(4, false)
	is(x, 50*time.Second, 3, 2)
	x.hear(5, false)
	is(x, 50*time.Second, 3, 3)
	x.hear(6, false)
	is(x, time.Minute, 6, 4) // other members may have switched to an intermediate key
	x = newTurning(1)
	for k := byte(2); k < 12; k++ {
		x.hear(k, false)
		x.after(30 * time.Second)
	}
	is(x, 29*time.Second, 1, 11)
	is(x, time.Second, 11, 11)
	is(x, 2*time.Minute, 11, 1)

	x = newTurning(2, 1) // a starting node does not know how old its newest key is
	is(x, 0, 2, 2)
	is(x, 2*time.Minute, 2, 1)
}

// The keys that a late member receives determine whether it waits before it switches.
func TestGossipKeysOfALateMember(t *testing.T) {
	old, fresh := []byte{1}, []byte{2}
	goesRound := View{GossipKeys: [][]byte{fresh, old}, KeysInUse: [][]byte{old, fresh}}
	inUse := View{GossipKeys: [][]byte{fresh, old}, KeysInUse: [][]byte{fresh, old}}
	require.Len(t, goesRound.KeysFor(1), 2)
	require.Equal(t, [][]byte{fresh}, inUse.KeysFor(1))
	require.Len(t, inUse.KeysFor(0), 2, "it joins")

	k, operator, _ := openTestKeeper(t)
	k.rotation.propagation = time.Hour
	first := k.View().GossipKeys[0]
	k.rotation.useNewest(time.Now(), k.state.GossipKeys)
	second, third := bytes.Repeat([]byte{7}, gossip.KeyBytes), bytes.Repeat([]byte{8}, gossip.KeyBytes)
	require.NoError(t, k.Apply(&join.MetaReply{Roster: rotated(k, operator, second), GossipKeys: [][]byte{second, first}, GossipKey: 2}, true))
	k.publish()
	require.Equal(t, first, k.View().KeysInUse[0])
	require.NoError(t, k.Apply(&join.MetaReply{Roster: rotated(k, operator, third), GossipKeys: [][]byte{third}, GossipKey: 3}, true))
	k.publish()
	require.Equal(t, third, k.View().KeysInUse[0])
}

func TestGossipKeysAfterASplit(t *testing.T) {
	key := func(b byte) []byte { return bytes.Repeat([]byte{b}, gossip.KeyBytes) }
	common, ours, theirs, merged := key(1), key(2), key(3), key(4)
	for name, c := range map[string]struct{ held, want [][]byte }{
		"it decrypts with a key that it has missed":    {[][]byte{common}, [][]byte{common, merged, theirs}},
		"it encrypts with a key that the sender knows": {[][]byte{ours, common}, [][]byte{theirs, merged, common, ours}},
	} {
		t.Run(name, func(t *testing.T) {
			k, operator, _ := openTestKeeper(t)
			k.state.GossipKeys, k.rotation.propagation = c.held, time.Hour
			k.rotation.useNewest(time.Now(), c.held)
			require.NoError(t, k.Apply(&join.MetaReply{Roster: rotated(k, operator, merged), GossipKeys: [][]byte{merged, theirs, common}, GossipKey: 2}, true))
			k.publish()
			require.Equal(t, c.want, k.View().KeysInUse)
		})
	}
}

// By the time a roster wins again, all members may have dropped its key.
func TestADroppedGossipKeyReturnsWithItsRoster(t *testing.T) {
	k, operator, reopen := openTestKeeper(t)
	first, own := k.state.Roster.GossipProof, bytes.Repeat([]byte{7}, gossip.KeyBytes)
	require.NoError(t, k.Apply(&join.MetaReply{Roster: rotated(k, operator, own), GossipKeys: [][]byte{own}, GossipKey: 2}, true))
	k.publish()
	follow := func(number uint32, proof manifest.Digest) {
		next := *k.state.Roster
		next.Epoch, next.Previous, next.GossipKey, next.GossipProof = next.Epoch+1, k.state.RosterRef.Digest, number, proof
		require.NoError(t, k.Apply(&join.MetaReply{Roster: envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(next.Swarm), &next).Sign(operator).Encode()}, true))
		k.publish()
	}
	follow(1, first)
	require.NotContains(t, k.View().GossipKeys, own)
	follow(2, manifest.Sum(own))
	require.Equal(t, own, k.View().GossipKeys[0])
	require.Equal(t, uint32(2), reopen().View().GossipKey)
}

// A node does not fall back to an older key just because the roster's key has not arrived yet.
func TestRestartBeforeTheNewGossipKeyArrives(t *testing.T) {
	k, operator, reopen := openTestKeeper(t)
	second, third := bytes.Repeat([]byte{7}, gossip.KeyBytes), bytes.Repeat([]byte{8}, gossip.KeyBytes)
	require.NoError(t, k.Apply(&join.MetaReply{Roster: rotated(k, operator, second), GossipKeys: [][]byte{second}, GossipKey: 2}, true))
	k.publish()
	require.NoError(t, k.Apply(&join.MetaReply{Roster: rotated(k, operator, third)}, true))
	again := reopen()
	require.Equal(t, uint32(3), again.View().Roster.GossipKey)
	require.Equal(t, uint32(2), again.View().GossipKey)
	require.Equal(t, second, again.View().KeysInUse[0])
}
