package voter

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// startedState returns a state whose rollout has opened for member 1. The fixture has all its documents.
func (b *fixture) startedState() *rollout.State {
	b.Cluster.Keeper.SetView(*b.view)
	b.keep(join.ReleaseDocument, b.rel.Encode())
	b.keep(join.TrustDocument, b.first.Bundle().Encode())
	b.keep(join.RosterDocument, b.rosters[0])
	r := b.rollout()
	r.Plan.Component, r.Status, r.Opened = "app", order.Running, member.Set{}.With(1)
	return &rollout.State{Generation: 1, Trust: b.second.Ref(), Roles: b.second.Roles(), Roster: b.refs[1], Rollout: r}
}

// A compromised leader can write any state. A voter signs only a state that the signed documents support.
func TestAVoterRefusesAForgedState(t *testing.T) {
	intruder := clustertest.Key(66)
	for name, c := range map[string]struct {
		forge   func(*fixture, *rollout.State)
		refusal string
	}{
		"honest":        {func(*fixture, *rollout.State) {}, ""},
		"date":          {func(_ *fixture, s *rollout.State) { s.OrderTime = 1 << 40 }, consensus.ErrAhead.Error()},
		"roles":         {func(_ *fixture, s *rollout.State) { s.Roles.Plan = envelope.Only(envelope.KeyOf(intruder)) }, "signing roles"},
		"trust version": {func(_ *fixture, s *rollout.State) { s.Trust.Timestamp++ }, "versions of the trust metadata"},
		"older trust":   {func(b *fixture, s *rollout.State) { s.Trust = b.first.Ref() }, "trust"},
		"member list": {func(b *fixture, s *rollout.State) {
			e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope("field"), b.roster(0)).Sign(intruder)
			b.Cluster.Docs = verified.NewDocuments(b.t.TempDir())
			b.keep(join.RosterDocument, e.Encode())
			s.Roster, s.Rollout = b.refs[0], nil
		}, "required signatures"},
		"voter": {func(_ *fixture, s *rollout.State) {
			s.Electorate = order.Electorate{Version: 1, Voters: []order.Voter{{Member: 1, Key: envelope.KeyOf(intruder)}}}
		}, "to be a voter"},
		"release": {func(b *fixture, s *rollout.State) {
			other := *b.rel
			other.Version = "6.6"
			b.keep(join.ReleaseDocument, other.Encode())
			s.Rollout.Plan.Release = other.Ref()
		}, "6.6"},
		"settings": {func(_ *fixture, s *rollout.State) { s.Rollout.Plan.Settings = clustertest.Ref("1", 1) }, "the owner has not signed"},
		"robots":   {func(_ *fixture, s *rollout.State) { s.Rollout.Extract.Keys[0]++ }, "list of robots"},
		"during a re-bootstrap": {func(b *fixture, _ *rollout.State) {
			b.Renewal.Promise(1, clustertest.Person, time.Now())
			b.Renewal.pause(time.Now(), time.Minute)
		}, errRenewing.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			next := b.startedState()
			c.forge(b, next)
			if err := b.check(&rollout.State{}, next); c.refusal == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.refusal)
			}
		})
	}
}

func TestTheStartOfAConcurrentRolloutIsCheckedOnce(t *testing.T) {
	b := newFixture(t)
	prev := b.startedState()
	old := *prev.Rollout
	old.ID, old.Extract.Trust = old.ID+1, manifest.Digest{1} // the store has evicted that metadata
	hidden, shown := prev.Clone(), prev.Clone()
	hidden.Beside, shown.Rollout = []*rollout.Rollout{&old}, &old
	require.NoError(t, b.check(hidden, shown))

	old.Extract = prev.Rollout.Extract
	old.Plan.Settings = b.rel.Ref()
	require.ErrorContains(t, b.check(prev, hidden), "has not signed")
}

func TestAVoterRefusesAStateThatOmitsAFailure(t *testing.T) {
	for name, c := range map[string]struct {
		signer byte
		logged []rollout.Record
		signs  bool
	}{
		"omitted":                 {signer: 11},
		"in the state":            {signer: 11, logged: []rollout.Record{{Robot: 1, Sequence: 1, Result: member.Failed}}, signs: true},
		"signed with another key": {signer: 12, signs: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			s := b.startedState()
			s.Rollout.Records = c.logged
			h := &member.Health{
				Format: member.HealthFormat, Robot: 1, Sequence: 1, Generation: 1, Component: "app", Release: b.rel.Digest(), Result: member.Failed,
			}
			require.True(t, b.Health.Merge(h, h.Seal("field").Sign(clustertest.Key(c.signer)).Encode()))
			if err := b.check(s, s); c.signs {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "omitted the failure of member 1")
			}
		})
	}
}

func TestAChangeOfVotersIsSignedOnceTheLogHasTheFailure(t *testing.T) {
	b := newFixture(t)
	prev := b.startedState()
	change := prev.Clone()
	change.Electorate.Version++
	later := change.Clone()
	later.Rollout.Records = []rollout.Record{{Robot: 1, Sequence: 1, Result: member.Failed}}
	h := &member.Health{
		Format: member.HealthFormat, Robot: 1, Sequence: 1, Generation: 1, Component: "app", Release: b.rel.Digest(), Result: member.Failed,
	}
	require.True(t, b.Health.Merge(h, h.Seal("field").Sign(clustertest.Key(11)).Encode()))

	require.ErrorContains(t, b.checkAt(prev, change, change), "omitted the failure")
	require.NoError(t, b.checkAt(prev, change, later))
	require.ErrorContains(t, b.checkAt(prev, prev, later), "omitted the failure", "any other order is superseded instead")
}

func TestTheLeaderChecksAPublication(t *testing.T) {
	b := newFixture(t)
	b.view.Trust = b.first
	s := b.startedState()
	s.Trust, s.Components = b.first.Ref(), []order.Component{{Name: "app", Active: b.rel.Ref()}}
	op, at := []ed25519.PrivateKey{clustertest.Key(1)}, b.second.SignedAt()
	signers := trust.Signers{Owner: op, Operator: op}
	publish := func(next *trust.Bundle, change func(*rollout.Publish)) error {
		set, err := trust.Open(b.view.Root, next, nil, at)
		require.NoError(t, err)
		b.keep(join.TrustDocument, next.Encode())
		p := rollout.Publish{
			Format: rollout.PublishFormat, Swarm: "field", ExpectTrust: s.Trust.Digest, ExpectRoster: s.Roster.Digest,
			Trust: set.Ref(), Roster: s.Roster, Roles: set.Roles(),
		}
		if change != nil {
			change(&p)
		}
		return b.checkPublished(s, envelope.New(envelope.Publish, rollout.PublishFormat, envelope.SwarmScope("field"), p).Encode())
	}
	renewed := b.second.Bundle()
	require.NoError(t, publish(renewed, nil))
	require.ErrorContains(t, publish(renewed, func(p *rollout.Publish) { p.Roles.Roster = envelope.Only(clustertest.Job) }), "signing roles")
	require.ErrorContains(t, publish(renewed, func(p *rollout.Publish) { p.Trust.Timestamp++ }), "versions")
	require.ErrorContains(t, publish(renewed, func(p *rollout.Publish) { p.Roster.Epoch++ }), "member list rejected")

	other := *b.rel
	other.Version, other.Counter = "1.1.0", 2
	removed, err := trust.Replace(b.first.Bundle(), b.first.Releases(), []*manifest.Release{&other}, signers, at)
	require.NoError(t, err)
	require.ErrorContains(t, publish(removed, nil), "the active release")

	change := func(c trust.Change) *trust.Bundle {
		next, err := trust.Draft(b.view.Trust.Bundle(), c, at)
		require.NoError(t, err)
		next, err = trust.CoSign(next, signers, at)
		require.NoError(t, err)
		return next
	}
	c := trust.Change{Keyring: b.first.Keyring()}
	c.Release = []envelope.Key{clustertest.Job}
	b.view.Trust, err = trust.Open(b.view.Root, change(c), nil, at)
	require.NoError(t, err)
	b.Cluster.Keeper.SetView(*b.view)
	s.Trust = b.view.Trust.Ref()
	c.Owner.Keys, c.Release = append(c.Owner.Keys, c.Release...), nil
	require.ErrorIs(t, publish(change(c), nil), trust.ErrForbidden, "a release key becomes an owner")
}

func TestProposalsNeedASignature(t *testing.T) {
	b := newFixture(t)
	b.view.Trust = b.first
	operator, intruder := clustertest.Key(1), clustertest.Key(66)
	sealed := func(kind envelope.Kind, key ed25519.PrivateKey) []byte {
		scope := envelope.SwarmScope("field")
		if kind == envelope.Report {
			scope = envelope.TrustScope(b.view.Root)
		}
		return envelope.New(kind, 1, scope, 0).Sign(key).Encode()
	}
	for key, valid := range map[*ed25519.PrivateKey]bool{&operator: true, &intruder: false} {
		for _, d := range []*rollout.Decision{
			{Kind: rollout.KindStart, Start: &rollout.Start{Release: b.rel.Encode(), Plan: sealed(envelope.Plan, *key), Intent: sealed(envelope.Intent, operator)}},
			{Kind: rollout.KindStart, Start: &rollout.Start{Release: b.rel.Encode(), Plan: sealed(envelope.Plan, operator), Intent: sealed(envelope.Intent, *key)}},
			{Kind: rollout.KindIntent, Intent: sealed(envelope.Intent, *key)},
			{Kind: rollout.KindWithdraw, Withdrawal: sealed(envelope.Withdrawal, *key)},
			{Kind: rollout.KindPublish, Publish: sealed(envelope.Publish, *key)},
			{Kind: rollout.KindCarry, Carry: sealed(envelope.Carry, *key)},
			{Kind: rollout.KindReport, Report: sealed(envelope.Report, *key)},
		} {
			require.Equal(t, valid, verifierFor(d.Kind)(b.view, d) == nil, d.Kind)
		}
	}
	b.rel.Version = "6.6"
	unsigned := &rollout.Start{Release: b.rel.Encode(), Plan: sealed(envelope.Plan, operator), Intent: sealed(envelope.Intent, operator)}
	require.Error(t, verifierFor(rollout.KindStart)(b.view, &rollout.Decision{Start: unsigned}))
	require.Equal(t, Refused, b.acceptProposal(t.Context(), clustertest.Robot, &rollout.Decision{Kind: rollout.KindAdvance}).Code, "only the leader may propose it")
}
