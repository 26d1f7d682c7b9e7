package verified

import (
	"bytes"
	"crypto/ed25519"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
)

// theft is a node in a swarm with two operators. Its own key stays valid, and without revokes the
// stolen key.
type theft struct {
	*laptop
	thief   ed25519.PrivateKey
	without *join.MetaReply // based on the state before the thief signed anything
}

func newTheft(t *testing.T) *theft {
	x := &theft{laptop: newLaptop(t), thief: makeKey(t)}
	operators := func(b *trust.Bundle, keys ...ed25519.PrivateKey) *trust.Bundle {
		var change trust.RootChange
		for _, k := range keys {
			change.Operator = append(change.Operator, envelope.KeyOf(k))
		}
		b, err := trust.RotateRoot(b, change, x.signers(), time.Now())
		require.NoError(t, err)
		return b
	}
	both := operators(x.start, x.key, x.thief)
	decided := x.decides(both)
	decided.Trust = both.Encode()
	x.hears(decided)

	v, b := *x.View(), operators(both, x.key)
	_, e := x.relabelled(v.Roster, v.RosterRef.Digest, "after")
	var err error
	v.Trust, err = trust.Open(v.Root, b, nil, time.Time{})
	require.NoError(t, err)
	v.RosterRef = order.RosterRef{Epoch: v.RosterRef.Epoch + 1, Digest: e.Digest()}
	g := v.NextGenesis(v.Electorate.Voters, "keys").Seal().Sign(x.key)
	x.without = &join.MetaReply{Format: join.MetaFormat, Trust: b.Encode(), Roster: e.Encode(), Genesis: g.Encode()}
	return x
}

func token(counter uint64, halted bool, by ...ed25519.PrivateKey) *join.MetaReply {
	e := (&halt.Token{Format: halt.Format, Swarm: "orchard-3", Counter: counter, Halted: halted}).Seal()
	for _, k := range by {
		e.Sign(k)
	}
	return &join.MetaReply{Halt: e.Encode()}
}

// This node has seen a thief's genesis that the operator has not. Its generation is the operator's
// next, a later one, or the highest possible.
func TestGenesisOfAStolenKeyExpiresWithTheKey(t *testing.T) {
	for _, generation := range []uint32{2, 9, math.MaxUint32} {
		x := newTheft(t)
		his := begin(x.View(), x.thief, generation, "mine")
		line := &join.MetaReply{Genesis: his.Sealed.Encode(), Order: EncodeProofs(his.Certify(5, 3, nil))}
		x.hears(line)
		require.Equal(t, order.Pointer{Generation: generation, Index: 5}, x.View().Pointer())

		x.hears(x.without)
		require.ErrorIs(t, x.Apply(line, true), envelope.ErrUnsigned, "a robot that has not heard yet hands his on")
		for range 2 {
			x.publish()
			x.goesBy(x.without)
			require.Equal(t, order.Pointer{Generation: 2}, x.View().Pointer())
			require.False(t, x.View().Frozen(), generation)
			x.open(x.dir)
		}
	}
}

func TestKeyRotationDoesNotRestoreAnEarlierGenesis(t *testing.T) {
	x := newTheft(t)
	first := x.View().SealedGenesis
	x.hears(&join.MetaReply{Genesis: begin(x.View(), x.thief, 9, "mine").Sealed.Encode()})
	x.hears(&join.MetaReply{Trust: x.without.Trust, Roster: x.without.Roster, Genesis: first})
	require.EqualValues(t, 9, x.View().Generation())
	x.hears(x.without)
	x.goesBy(x.without)
}

func TestFreezeOfAStolenKeyCanBeClearedAfterRotation(t *testing.T) {
	for _, counter := range []uint64{math.MaxUint64, 1 << 62} {
		x := newTheft(t)
		earlier := token(halt.CounterAt(time.Now().Add(-time.Hour)), false, x.key, x.thief)
		x.hears(token(counter, true, x.thief))
		next := token(halt.CounterAt(time.Now().Add(time.Minute)), false, x.key, x.thief)
		x.hears(next)
		require.True(t, x.View().Halted, "while his key counts")

		x.hears(x.without)
		x.hears(earlier)
		x.open(x.dir)
		require.True(t, x.View().Halted, "neither the change of keys nor a word from before it ends a freeze")
		require.Error(t, x.Apply(token(counter, true, x.thief), true))
		x.hears(next)
		require.False(t, x.View().Halted)
	}
}

func TestStolenKeyCannotPreventLaterFreezes(t *testing.T) {
	x := newTheft(t)
	x.hears(token(math.MaxUint64, false, x.thief, x.key))
	key := makeKey(t)
	b, err := trust.RotateRoot(x.View().Trust.Bundle(), trust.RootChange{Operator: []envelope.Key{envelope.KeyOf(key)}},
		trust.Signers{Owner: x.signers().Owner, Operator: []ed25519.PrivateKey{key}}, time.Now())
	require.NoError(t, err)
	freeze := token(halt.CounterAt(time.Now().Add(time.Minute)), true, key)

	// The node stays offline until the metadata has been renewed, long after that freeze.
	b, err = trust.Publish(b, nil, trust.Signers{Owner: x.signers().Owner, Operator: []ed25519.PrivateKey{key}}, time.Now().Add(20*24*time.Hour))
	require.NoError(t, err)
	freeze.Trust = b.Encode()
	x.signs(freeze)
	require.True(t, x.View().Halted)
}

func TestRosterAndGossipKeyOfAStolenKeyExpireWithIt(t *testing.T) {
	x := newTheft(t)
	honest, key := x.View().GossipKeys[0], bytes.Repeat([]byte{6}, gossip.KeyBytes)
	his := *x.View().Roster
	his.Epoch, his.GossipKey, his.GossipProof = math.MaxUint64, math.MaxUint32, manifest.Sum(key)
	sealed := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(his.Swarm), &his).Sign(x.thief).Encode()
	x.hears(&join.MetaReply{Roster: sealed, GossipKeys: [][]byte{key}, GossipKey: his.GossipKey})
	require.Equal(t, key, x.View().GossipKeys[0])

	x.hears(x.without)
	for range 2 {
		x.goesBy(x.without)
		require.Equal(t, honest, x.View().GossipKeys[0])
		require.EqualValues(t, 1, x.View().GossipKey, "or it would not ask for the next")
		x.open(x.dir)
	}
}
