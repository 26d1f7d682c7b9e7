package verified

import (
	"crypto/ed25519"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/order/ordertest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/join"
)

// laptop is an operator's Keeper in a bootstrapped swarm, with the owner's key.
type laptop struct {
	*Keeper
	t        *testing.T
	key      ed25519.PrivateKey
	house    *ordertest.Voters
	start    *trust.Bundle // the trust metadata that the genesis refers to
	indexes  uint64
	lostHere []string
}

func newLaptop(t *testing.T) *laptop {
	l := &laptop{t: t, key: makeKey(t), indexes: 1}
	keys := []envelope.Key{envelope.KeyOf(l.key)}
	var err error
	l.start, err = trust.Init(keys, 1, keys, l.signers(), time.Now())
	require.NoError(t, err)
	path := t.TempDir()
	require.NoError(t, InitSwarm(path, "orchard-3", "op", l.start, l.key))
	l.open(statedir.Dir(path))
	l.house = begin(l.Keeper.View(), l.key, 1, "start")
	l.hears(&join.MetaReply{Genesis: l.house.Sealed.Encode()})
	return l
}

// open reloads the state, as after a restart.
func (l *laptop) open(d statedir.Dir) {
	m, err := d.Membership()
	require.NoError(l.t, err)
	l.Keeper, err = Open(d, m, envelope.KeyOf(l.key), slog.New(slog.DiscardHandler))
	require.NoError(l.t, err)
	l.OnSuperseded = func(_ member.ID, what string) { l.lostHere = append(l.lostHere, what) }
}

func (l *laptop) signers() trust.Signers {
	return trust.Signers{Owner: []ed25519.PrivateKey{l.key}, Operator: []ed25519.PrivateKey{l.key}}
}

// lists returns the successor of trust metadata b, with one more release.
func (l *laptop) lists(b *trust.Bundle, version string, counter uint64) *trust.Bundle {
	next, err := trust.Publish(b, []*manifest.Release{{Format: manifest.ReleaseFormat, Component: "app", Version: version, Counter: counter, Variants: []manifest.Variant{
		{Name: "all", Manifest: manifest.Sum([]byte(version)), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
	}}}, l.signers(), time.Now())
	require.NoError(l.t, err)
	return next
}

// signs applies locally created documents. hears applies documents from other members.
func (l *laptop) signs(r *join.MetaReply) {
	l.own = true
	require.NoError(l.t, l.Apply(r, true))
	l.publish()
}

func (l *laptop) hears(r *join.MetaReply) {
	l.own = false
	require.NoError(l.t, l.Apply(r, true))
	l.publish()
}

// ordered certifies the next order.
func (l *laptop) ordered(change func(*order.Order)) *join.MetaReply {
	l.indexes++
	return &join.MetaReply{Order: EncodeProofs(l.house.Certify(l.indexes, 3, change))}
}

func (l *laptop) ref(b *trust.Bundle) order.TrustRef {
	s, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(l.t, err)
	return s.Ref()
}

// decides returns an order that refers to b.
func (l *laptop) decides(b *trust.Bundle) *join.MetaReply {
	return l.ordered(func(o *order.Order) { o.Trust = l.ref(b) })
}

func (l *laptop) has(b *trust.Bundle) {
	l.t.Helper()
	require.Equal(l.t, b.Digest(), l.View().Trust.Ref().Digest)
}

func metadata(b *trust.Bundle) *join.MetaReply { return &join.MetaReply{Trust: b.Encode()} }

// If two laptops publish at once, the second adopts the first's metadata, reports what was lost,
// and can publish it again. This also holds if it is two versions ahead, and after a restart.
func TestDecidedTrustSupersedesUnpublishedTrust(t *testing.T) {
	for _, c := range []struct {
		name    string
		ours    func(l *laptop) *trust.Bundle
		restart bool
		says    string
	}{
		{name: "one each", ours: func(l *laptop) *trust.Bundle { return l.lists(l.start, "1.2", 2) }, says: "app 1.2 was not published: another laptop published another change first; run the command again"},
		{name: "after a restart", restart: true, ours: func(l *laptop) *trust.Bundle { return l.lists(l.start, "1.2", 2) }, says: "app 1.2 was not published: another laptop published another change first; run the command again"},
		{name: "two here", ours: func(l *laptop) *trust.Bundle {
			first := l.lists(l.start, "1.2", 2)
			l.signs(metadata(first))
			return l.lists(first, "1.3", 3)
		}, says: "app 1.2, app 1.3 were not published: another laptop published another change first; run the command again"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newLaptop(t)
			theirs := l.lists(l.start, "1.1", 1)
			ours := c.ours(l)
			l.signs(metadata(ours))
			l.has(ours)
			require.True(t, l.View().MayPropose(), "made from what the order names")
			if c.restart {
				l.open(l.dir)
				l.has(ours)
				require.True(t, l.View().MayPropose())
			}

			l.hears(l.decides(theirs))
			l.has(ours)
			require.False(t, l.View().MayPropose(), "the order names what is not here yet")
			l.hears(metadata(theirs))
			l.has(theirs)
			require.Len(t, l.lostHere, 1)
			require.Equal(t, c.says, l.lostHere[0])
			require.NoFileExists(t, l.dir.Path("trust-base"))

			again := l.lists(theirs, "1.2", 2)
			l.signs(metadata(again))
			require.True(t, l.View().MayPropose())
			l.hears(l.decides(again))
			l.has(again)
			require.False(t, l.View().undecided)
			l.open(l.dir)
			l.has(again)
			require.Len(t, l.lostHere, 1)
		})
	}
}

// Local metadata is kept if it extends what another laptop published. It is not reported as lost if
// another laptop published on top of it.
func TestTrustThatExtendsTheDecidedVersionIsKept(t *testing.T) {
	l := newLaptop(t)
	theirs := l.lists(l.start, "1.1", 1)
	ours := l.lists(theirs, "1.2", 2) // obtained from a USB stick, for example; this laptop has not received theirs
	l.signs(metadata(ours))
	l.hears(l.decides(theirs))
	require.False(t, l.View().MayPropose())
	l.hears(metadata(theirs))
	l.has(ours)
	require.True(t, l.View().MayPropose(), "made from what the order names")
	l.open(l.dir)
	l.has(ours)

	next := l.lists(ours, "1.3", 3)
	l.hears(l.decides(next)) // ours was decided while this laptop was offline
	l.hears(metadata(next))
	l.has(next)
	require.Empty(t, l.lostHere)
}

// Decided metadata is never replaced by an older version, even if an order refers to one.
func TestDecidedTrustIsNeverReplacedByAnOlderVersion(t *testing.T) {
	l := newLaptop(t)
	first, other := l.lists(l.lists(l.start, "1.1", 1), "1.2", 2), l.lists(l.start, "6.6", 1)
	l.signs(metadata(first))
	l.hears(l.decides(first))
	l.hears(l.decides(other))
	l.own = false
	require.ErrorIs(t, l.Apply(metadata(other), true), trust.ErrRollback)
	require.ErrorIs(t, l.Apply(metadata(l.start), true), nil, "not named: kept to be looked at")
	l.publish()
	l.has(first)
}

func TestALostChangeOfRolesIsReported(t *testing.T) {
	l := newLaptop(t)
	c := trust.Change{Keyring: l.View().Trust.Keyring()}
	c.Roles.Estop.Keys = append(c.Roles.Estop.Keys, envelope.KeyOf(makeKey(t)))
	l.signs(metadata(l.changes(c)))
	l.adopts(l.lists(l.lists(l.start, "1.1", 1), "1.2", 2))
	require.Len(t, l.lostHere, 1)
	require.Contains(t, l.lostHere[0], "a change of roles was not published")
}

// A robot could otherwise never verify the active release.
func TestRefusedTrustIsAdoptedOnceItsReleaseIsInUse(t *testing.T) {
	l := newLaptop(t)
	ours, err := trust.Renew(l.lists(l.start, "1.1", 1), l.signers(), time.Now())
	require.NoError(t, err)
	l.adopts(ours)
	theirs := l.lists(l.start, "1.2", 2)
	l.hears(l.decides(theirs))
	require.ErrorIs(t, l.pulls(metadata(theirs)), trust.ErrRollback)
	require.NoError(t, l.pulls(metadata(theirs)), "the refusal is reported only once")
	l.has(ours)

	refused := l.View().Split.Ordered
	l.hears(l.ordered(func(o *order.Order) {
		o.Trust, o.Components = refused.Ref(), []order.Component{{Name: "app", Active: refused.Releases()[0].Ref}}
	}))
	require.NoError(t, l.pulls(metadata(theirs)))
	l.has(theirs)
}

// relabelled signs the successor of a roster, with a member's label changed.
func (l *laptop) relabelled(r *member.Roster, previous manifest.Digest, label string) (*member.Roster, *envelope.Envelope) {
	next := *r
	next.Members = slices.Clone(r.Members)
	next.Epoch, next.Previous = r.Epoch+1, previous
	next.Members[0].Labels = map[string]string{"site": label}
	rostermerge.Stamp(&next, r, 0, false)
	return &next, envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(r.Swarm), &next).Sign(l.key)
}

// An unpublished roster is superseded too, even if its epoch is higher. It is not accepted again
// from a member that has it.
func TestDecidedRosterSupersedesAnUnpublishedRoster(t *testing.T) {
	l := newLaptop(t)
	v := l.View()
	theirs, sealed := l.relabelled(v.Roster, v.RosterRef.Digest, "north")
	first, e1 := l.relabelled(v.Roster, v.RosterRef.Digest, "south")
	_, e2 := l.relabelled(first, e1.Digest(), "far south")
	l.signs(&join.MetaReply{Roster: e1.Encode()})
	l.signs(&join.MetaReply{Roster: e2.Encode()})
	require.Equal(t, e2.Digest(), l.View().RosterRef.Digest)

	ref := order.RosterRef{Epoch: theirs.Epoch, Digest: sealed.Digest()}
	l.hears(l.ordered(func(o *order.Order) { o.Roster = ref }))
	l.hears(&join.MetaReply{Roster: sealed.Encode()})
	require.Equal(t, ref, l.View().RosterRef)
	require.Equal(t, e2.Digest(), l.View().Split.Rosters[0].Ref.Digest, "it waits for a merge")
	l.hears(&join.MetaReply{Roster: e2.Encode()})
	require.Equal(t, ref, l.View().RosterRef)

	_, e3 := l.relabelled(theirs, ref.Digest, "south")
	l.signs(&join.MetaReply{Roster: e3.Encode()})
	require.Equal(t, e3.Digest(), l.View().RosterRef.Digest)
	l.hears(&join.MetaReply{Roster: sealed.Encode()})
	require.Equal(t, e3.Digest(), l.View().RosterRef.Digest, "ours was made from the one that the order names")
}
