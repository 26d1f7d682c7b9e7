package verified

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/join"
)

// changes returns the successor of the laptop's trust metadata, signed by the owner.
func (l *laptop) changes(c trust.Change) *trust.Bundle {
	b, err := trust.Draft(l.View().Trust.Bundle(), c, time.Now())
	require.NoError(l.t, err)
	b, err = trust.CoSign(b, l.signers(), time.Now())
	require.NoError(l.t, err)
	return b
}

func (l *laptop) adopts(b *trust.Bundle) {
	r := l.decides(b)
	r.Trust = b.Encode()
	l.hears(r)
	l.has(b)
}

func TestARootThatPromotesAReleaseKey(t *testing.T) {
	l := newLaptop(t)
	c := trust.Change{Keyring: l.View().Trust.Keyring()}
	c.Release = []envelope.Key{envelope.KeyOf(makeKey(t))}
	l.adopts(l.changes(c))
	c.Owner.Keys, c.Release = append(c.Owner.Keys, c.Release...), nil
	promoted := l.changes(c)

	g := l.View().NextGenesis(l.View().Electorate.Voters, "keys")
	g.Order.Trust = l.ref(promoted)
	require.ErrorIs(t, l.Apply(&join.MetaReply{Trust: promoted.Encode(), Genesis: g.Seal().Sign(l.key).Encode()}, true), trust.ErrForbidden)
	l.own = true
	require.ErrorIs(t, l.Apply(metadata(promoted), true), trust.ErrForbidden)
	l.adopts(promoted) // older voters have certified it

	c.Owner.Keys = []envelope.Key{envelope.KeyOf(l.key)}
	l.adopts(l.changes(c))
	outdated := token(1, true, l.key)
	outdated.Trust, outdated.Genesis = promoted.Encode(), l.house.Sealed.Encode()
	l.hears(outdated)
	require.True(t, l.View().Halted, "a member that has missed the removal of the key can still deliver a freeze")
}

func TestRobotsRollBackOnlyNewerWithdrawnReleases(t *testing.T) {
	l := newLaptop(t)
	l.adopts(l.changes(l.View().Trust.Withdrawal([]trust.Listed{{Component: "app", Ref: appRelease(1)}, {Component: "app", Ref: appRelease(3)}}, false)))
	l.hears(l.ordered(func(o *order.Order) {
		o.Level, o.Components, o.Trust = order.Level, []order.Component{{Name: "app", Active: appRelease(2)}}, l.View().Trust.Ref()
	}))
	v := l.View()
	require.Equal(t, rollout.CatchingUp, rollout.TargetFor(v.Order, 1, "app", appRelease(1)).Cause)
	require.Equal(t, rollout.GoingBack, rollout.TargetFor(v.Order, 1, "app", appRelease(3)).Cause)
	require.Equal(t, v.Proven.Order.Digest(), v.Certified().Digest())
}
