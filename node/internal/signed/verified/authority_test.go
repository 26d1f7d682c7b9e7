package verified

import (
	"crypto/ed25519"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
)

// Each document needs its own role. A key with all other roles cannot sign it.
func TestEachDocumentNeedsItsRole(t *testing.T) {
	for _, c := range []struct {
		name  string
		role  func(*order.Roles) *envelope.Keys
		offer func(l *laptop, key ed25519.PrivateKey) error
	}{
		{"member list", func(r *order.Roles) *envelope.Keys { return &r.Roster }, func(l *laptop, key ed25519.PrivateKey) error {
			return l.Apply(&join.MetaReply{Roster: rotated(l.Keeper, key, nil)}, true)
		}},
		{"bootstrap", func(r *order.Roles) *envelope.Keys { return &r.Genesis }, func(l *laptop, key ed25519.PrivateKey) error {
			return l.Apply(&join.MetaReply{Genesis: begin(l.View(), key, 2, "again").Sealed.Encode()}, true)
		}},
		{"freeze", func(r *order.Roles) *envelope.Keys { return &r.Estop }, func(l *laptop, key ed25519.PrivateKey) error {
			return l.Apply(token(1, true, key), true)
		}},
		{"end of a freeze", func(r *order.Roles) *envelope.Keys { return &r.EstopClear }, func(l *laptop, key ed25519.PrivateKey) error {
			return l.Apply(token(1, false, key), true)
		}},
		{"rollback", func(r *order.Roles) *envelope.Keys { return &r.Plan }, func(l *laptop, key ed25519.PrivateKey) error {
			return l.receives(rollout.Withdrawal{Releases: []manifest.Ref{appRelease(2)}, To: appRelease(1)}, key)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			l, other := newLaptop(t), makeKey(t)
			change := trust.Change{Keyring: l.View().Trust.Keyring()}
			for _, role := range change.Delegated() {
				if role != c.role(&change.Roles) {
					role.Keys = append(role.Keys, envelope.KeyOf(other))
				}
			}
			l.adopts(l.changes(change))
			require.ErrorIs(t, c.offer(l, other), envelope.ErrUnsigned)
			require.NoError(t, c.offer(l, l.key))
		})
	}
}

func TestAnOrderNeedsAQuorum(t *testing.T) {
	l := newLaptop(t)
	require.Error(t, l.Apply(&join.MetaReply{Order: EncodeProofs(l.house.Certify(5, 2, nil))}, true))
	l.publish()
	require.Zero(t, l.View().Order.Index)
}

func TestConflictingOrdersSuspendUpdatesUntilABootstrap(t *testing.T) {
	l := newLaptop(t)
	l.hears(&join.MetaReply{Order: EncodeProofs(l.house.Certify(5, 3, nil))})
	other := l.house.Certify(5, 3, func(o *order.Order) { o.Time++ })
	require.ErrorIs(t, l.Apply(&join.MetaReply{Order: EncodeProofs(other)}, true), order.ErrFork)
	l.publish()
	require.True(t, l.View().Frozen())
	l.open(l.dir)
	require.True(t, l.View().Frozen(), "after a restart")
	l.hears(&join.MetaReply{Genesis: begin(l.View(), l.key, 2, "again").Sealed.Encode()})
	require.False(t, l.View().Frozen())
}

func TestPreviousVotersAreIgnored(t *testing.T) {
	l := newLaptop(t)
	l.hears(&join.MetaReply{Genesis: begin(l.View(), l.key, 2, "again").Sealed.Encode()})
	old := l.ordered(nil)
	old.Genesis = l.house.Sealed.Encode()
	l.hears(old)
	require.Equal(t, order.Pointer{Generation: 2}, l.View().Pointer())
}

// An old member list would bring a revoked member back.
func TestAnOlderMemberListIsIgnored(t *testing.T) {
	bootstrapped := newLaptop(t)
	fresh, key, _ := openTestKeeper(t)
	for k, key := range map[*Keeper]ed25519.PrivateKey{bootstrapped.Keeper: bootstrapped.key, fresh: key} {
		var lists [][]byte
		for range 2 {
			lists = append(lists, k.View().SealedRoster)
			require.NoError(t, k.Apply(&join.MetaReply{Roster: rotated(k, key, nil)}, true))
			k.publish()
		}
		for _, old := range lists {
			require.NoError(t, k.Apply(&join.MetaReply{Roster: old}, true))
			k.publish()
			require.EqualValues(t, 3, k.View().RosterRef.Epoch)
		}
	}
}

func TestOlderTrustMetadataIsRefusedEvenWithAQuorum(t *testing.T) {
	l := newLaptop(t)
	newer := l.lists(l.start, "1.0", 1)
	l.adopts(newer)
	r := l.decides(l.start)
	r.Trust = l.start.Encode()
	require.Error(t, l.Apply(r, true))
	l.publish()
	l.has(newer)
}

func TestARevokedKeyIsNoMember(t *testing.T) {
	var k Keeper
	kept, revoked := envelope.KeyOf(makeKey(t)), envelope.KeyOf(makeKey(t))
	k.SetView(View{Roster: &member.Roster{Members: []member.Member{{Key: kept}, {Index: 1, Key: revoked, Revoked: true}}}})
	require.NotNil(t, k.View().Member(kept))
	require.Nil(t, k.View().Member(revoked))
	require.Zero(t, k.View().KeyOf(1))
	kept[1]++
	require.Nil(t, k.View().Member(kept), "only the first byte matches")
}

// A robot that has lost its freeze file cannot know whether an old token was the last one.
func TestAReplayDoesNotClearALostFreeze(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, os.Remove(l.dir.Path("halt")))
	l.open(l.dir)
	l.hears(token(5, false, l.key))
	require.True(t, l.View().Frozen())
	l.hears(token(halt.CounterAt(time.Now().Add(time.Minute)), false, l.key))
	require.False(t, l.View().Frozen())
}

func TestReadVerifiesEachDocument(t *testing.T) {
	l, intruder := newLaptop(t), makeKey(t)
	read := func(change func(*join.MetaReply)) error {
		r := &join.MetaReply{Trust: l.start.Encode(), Roster: l.View().SealedRoster, Genesis: l.house.Sealed.Encode()}
		change(r)
		_, err := Read(l.View().Swarm, l.View().Root, r)
		return err
	}
	require.NoError(t, read(func(*join.MetaReply) {}))
	require.ErrorIs(t, read(func(r *join.MetaReply) { r.Trust = newLaptop(t).start.Encode() }), trust.ErrRoot)
	require.ErrorIs(t, read(func(r *join.MetaReply) { r.Roster = rotated(l.Keeper, intruder, nil) }), envelope.ErrUnsigned)
	require.ErrorIs(t, read(func(r *join.MetaReply) { r.Genesis = begin(l.View(), intruder, 1, "").Sealed.Encode() }), envelope.ErrUnsigned)
	require.ErrorIs(t, read(func(r *join.MetaReply) { r.Order = EncodeProofs(l.house.Certify(5, 2, nil)) }), order.ErrUncertified)
}
