package verified

import (
	"crypto/ed25519"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/order/ordertest"
	"github.com/starling-swarm/starling/node/join"
)

// begin starts a generation of the swarm in v.
func begin(v *View, operator ed25519.PrivateKey, generation uint32, reason string) *ordertest.Voters {
	return ordertest.Begin(operator, v.Trust.Roles(), order.Order{Swarm: v.Swarm, Generation: generation, Roster: v.RosterRef, Trust: v.Trust.Ref()}, reason)
}

// The valid orders before a rejected one are kept across a restart. A robot must never forget an
// order that it has acted on.
func TestOrdersBeforeARefusedOneAreKept(t *testing.T) {
	k, operator, reopen := openTestKeeper(t)
	h := begin(k.View(), operator, 1, "start")
	good, lies := h.Certify(5, 3, nil), h.Certify(9, 2, nil)
	err := k.Apply(&join.MetaReply{Genesis: h.Sealed.Encode(), Order: EncodeProofs(good, lies)}, true)
	require.ErrorIs(t, err, order.ErrUncertified)
	k.publish()
	require.Equal(t, uint64(5), k.View().Pointer().Index)
	require.Equal(t, uint64(5), reopen().View().Pointer().Index, "after a restart")
}

// An order that could not be written is written with the next offer, even if that offer has nothing
// new.
func TestOrdersThatCouldNotBeWrittenAreWrittenLater(t *testing.T) {
	k, operator, reopen := openTestKeeper(t)
	h := begin(k.View(), operator, 1, "start")
	require.NoError(t, k.Apply(&join.MetaReply{Genesis: h.Sealed.Encode()}, true))
	path := k.dir.Path("orders")
	require.NoFileExists(t, path, "nothing is certified yet")
	require.NoError(t, os.Mkdir(path, 0o700), "a directory stands where the file should go")
	require.Error(t, k.Apply(&join.MetaReply{Order: EncodeProofs(h.Certify(5, 3, nil))}, true))
	require.NoError(t, os.Remove(path))
	require.NoError(t, k.Apply(&join.MetaReply{}, true))
	require.Equal(t, uint64(5), reopen().View().Pointer().Index)
}

// Two certified orders for one index raise an alarm that survives a restart. The next generation
// clears it, even if power is lost right after its genesis is stored.
func TestANewerGenerationEndsTheAlarm(t *testing.T) {
	other := func(o *order.Order) { o.Halt = 7 }
	for _, c := range []struct {
		name string
		fork func(k *Keeper, operator ed25519.PrivateKey, h *ordertest.Voters) *join.MetaReply
	}{
		{"two orders", func(_ *Keeper, _ ed25519.PrivateKey, h *ordertest.Voters) *join.MetaReply {
			return &join.MetaReply{Order: EncodeProofs(h.Certify(5, 3, other))}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			k, operator, reopen := openTestKeeper(t)
			h := begin(k.View(), operator, 1, "start")
			require.NoError(t, k.Apply(&join.MetaReply{Genesis: h.Sealed.Encode(), Order: EncodeProofs(h.Certify(5, 3, nil))}, true))
			require.ErrorIs(t, k.Apply(c.fork(k, operator, h), true), order.ErrFork)
			k.publish()
			require.NotEmpty(t, k.View().Alarm)

			k = reopen()
			require.NotEmpty(t, k.View().Alarm, "after a restart")
			require.Equal(t, uint64(5), k.View().Pointer().Index, "what came first stays")
			require.NoError(t, k.Apply(&join.MetaReply{Order: EncodeProofs(h.Certify(6, 3, nil))}, true))
			k.publish()
			require.NotEmpty(t, k.View().Alarm, "the same generation goes on, and nothing is explained")

			next := begin(k.View(), operator, 2, "the operator has looked")
			require.NoError(t, writeNew(k.dir.Path("cut"), next.Sealed.Encode()))
			require.NoError(t, os.Rename(k.dir.Path("cut"), k.dir.Path("genesis")), "power is lost before the alarm's file is removed")
			k = reopen()
			require.Empty(t, k.View().Alarm)
			require.Equal(t, order.Pointer{Generation: 2}, k.View().Pointer())
			require.NoFileExists(t, k.dir.Path("alarm"))
			require.Empty(t, reopen().View().Alarm)
		})
		t.Run(c.name+", while it runs", func(t *testing.T) {
			k, operator, reopen := openTestKeeper(t)
			h := begin(k.View(), operator, 1, "start")
			require.NoError(t, k.Apply(&join.MetaReply{Genesis: h.Sealed.Encode(), Order: EncodeProofs(h.Certify(5, 3, nil))}, true))
			require.ErrorIs(t, k.Apply(c.fork(k, operator, h), true), order.ErrFork)
			require.NoError(t, k.Apply(&join.MetaReply{Genesis: begin(k.View(), operator, 2, "again").Sealed.Encode()}, true))
			k.publish()
			require.Empty(t, k.View().Alarm)
			require.NoFileExists(t, k.dir.Path("alarm"))
			require.Empty(t, reopen().View().Alarm)
		})
	}
}

// A robot must also start on a full disk.
func TestAStartDoesNotRewriteTheOrders(t *testing.T) {
	l := newLaptop(t)
	l.hears(l.ordered(nil))
	before, err := os.Stat(l.dir.Path("orders"))
	require.NoError(t, err)
	l.open(l.dir)
	after, err := os.Stat(l.dir.Path("orders"))
	require.NoError(t, err)
	require.True(t, os.SameFile(before, after))
}
