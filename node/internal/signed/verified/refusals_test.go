package verified

import (
	"crypto/ed25519"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// replacesKey returns the succession that an owner signs with the knowledge v. It replaces the key of l, which
// is the owner and the operator, in all roles.
func (l *laptop) replacesKey(v View, stolen bool) (r *join.MetaReply, key ed25519.PrivateKey) {
	key = makeKey(l.t)
	c := trust.Change{Keyring: v.Trust.Keyring()}
	c.Holders[envelope.KeyOf(l.key)] = "ana"
	c.Replace(envelope.KeyOf(l.key), envelope.KeyOf(key))
	c.RecordRemovals(v.Trust.Keyring(), stolen)
	b := l.signsChange(v.Trust, c, key)
	roster := *v.SignedRoster().Roster
	roster.Epoch, roster.Previous = roster.Epoch+1, v.RosterRef.Digest
	e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(v.Swarm), &roster).Sign(key)
	var err error
	v.Trust, err = v.OpenTrust(b.Encode())
	require.NoError(l.t, err)
	v.RosterRef = order.RosterRef{Epoch: roster.Epoch, Digest: e.Digest()}
	g := v.NextGenesis(v.Electorate.Voters, "keys")
	g.Order.Generation += 10
	return &join.MetaReply{Format: join.MetaFormat, Trust: b.Encode(), Roster: e.Encode(), Genesis: g.Seal().Sign(l.key).Sign(key).Encode()}, key
}

func (l *laptop) signsChange(base *trust.Set, c trust.Change, key ed25519.PrivateKey) *trust.Bundle {
	b, err := trust.Draft(base.Bundle(), c, time.Now())
	require.NoError(l.t, err)
	b, err = trust.CoSign(b, trust.Signers{Owner: []ed25519.PrivateKey{l.key, key}, Operator: []ed25519.PrivateKey{key}}, time.Now())
	require.NoError(l.t, err)
	return b
}

// blocks lets l follow an order with 1.1 active, in which the given releases are blocked.
func (l *laptop) blocks(rollouts uint64, releases ...manifest.Digest) {
	require.NoError(l.t, l.pulls(l.ordered(func(o *order.Order) {
		o.Components, o.Quarantine, o.Rollouts = []order.Component{{Name: "app", Active: appRelease(1)}}, releases, rollouts
	})))
}

func (l *laptop) refuses(release manifest.Ref) bool {
	return l.View().Order.Quarantined(release.Digest)
}

func failedTries() (digests []manifest.Digest) {
	for i := range uint64(order.MaxQuarantine) {
		digests = append(digests, appRelease(100+i).Digest)
	}
	return digests
}

func TestABlockIsReportedWhileASelectionUsesItsRelease(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, l.pulls(l.activates(2)))
	bad := appRelease(2)
	l.blocks(2, bad.Digest)
	l.blocks(30, failedTries()...)
	require.NoError(t, l.pulls(&join.MetaReply{Genesis: l.rebootstrap(l.View(), func(o *order.Order) { o.Level = feature.SignedRollbacks })}))
	reported := func(selections ...rollout.Selection) bool {
		require.NoError(t, l.process(offer{reply: &join.MetaReply{}, selections: new(rollout.Selections(selections))}))
		return slices.ContainsFunc(l.View().Split.Discarded, func(d Discarded) bool { return d.Enforced && d.Release == bad })
	}
	require.False(t, reported())
	require.True(t, reported(rollout.Selection{Component: "app", Release: bad}))
	require.False(t, reported())
}

func TestABlockOutlastsTheListOfTheOrderAndItsGeneration(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, l.pulls(l.activates(2)))
	outdated, bad := l.View(), appRelease(2)
	l.blocks(2, bad.Digest)
	require.NoFileExists(t, l.dir.Path(refusalsFile), "the order has the block")
	l.blocks(30, failedTries()...)
	require.NoError(t, l.pulls(&join.MetaReply{Genesis: l.rebootstrap(outdated, func(o *order.Order) { o.Level = feature.SignedRollbacks })}))
	l.open(l.dir)
	require.True(t, l.refuses(bad))
	require.True(t, l.refuses(appRelease(100)), "although the new generation does not use it yet")
	require.Len(t, l.View().Split.Discarded, 1)
	require.Equal(t, bad, l.View().Split.Discarded[0].Release)
}

func TestOnlyAnOverrideLiftsABlockOfAnotherHistory(t *testing.T) {
	l := newLaptop(t)
	outdated, bad := l.View(), appRelease(2)
	l.blocks(9, bad.Digest)
	require.NoError(t, l.pulls(&join.MetaReply{Genesis: l.rebootstrap(outdated, func(o *order.Order) { o.Level, o.Rollouts = feature.SignedRollbacks, 3 })}))
	shipped := *l.View()
	shipped.Order = &order.Order{Level: feature.SignedRollbacks, Rollout: &order.Rollout{ID: 20, Component: "app", Release: bad}}
	require.Len(t, l.settleBlocks(&shipped), 1, "an operator who does not know of the block has shipped the release")

	for _, c := range []struct {
		rollouts uint64
		refused  bool
	}{{3, true}, {4, false}} { // the other history had more rollouts
		require.NoError(t, l.receives(rollout.Withdrawal{Releases: []manifest.Ref{bad}, Rollouts: c.rollouts, Reinstate: true}, l.key))
		require.NoError(t, l.pulls(&join.MetaReply{}))
		require.Equal(t, c.refused, l.refuses(bad))
	}
}

func TestAnEarlierOverrideDoesNotLiftABlock(t *testing.T) {
	l := newLaptop(t)
	outdated, bad := l.View(), appRelease(2)
	require.NoError(t, l.receives(rollout.Withdrawal{Releases: []manifest.Ref{bad}, Rollouts: 8, Reinstate: true}, l.key))
	l.blocks(8, bad.Digest)
	require.NoError(t, l.pulls(&join.MetaReply{Genesis: l.rebootstrap(outdated, func(*order.Order) {})}))
	require.True(t, l.refuses(bad))
}

func TestTheVotersOfABlockMayLiftIt(t *testing.T) {
	for name, meanwhile := range map[string][]manifest.Digest{"listed": nil, "out of space": failedTries()} {
		l := newLaptop(t)
		l.blocks(2, appRelease(2).Digest)
		l.blocks(30, meanwhile...)
		require.Equal(t, meanwhile != nil, l.refuses(appRelease(2)), name)
		require.NoError(t, l.pulls(l.activates(31)))
		require.False(t, l.refuses(appRelease(2)), name)
	}
}

func TestOnlyATheftOfItsKeyEndsABlock(t *testing.T) {
	for name, rollsBack := range map[string]func(*laptop){
		"by the voters":    func(l *laptop) { l.blocks(2, appRelease(2).Digest) },
		"without a quorum": func(l *laptop) { require.NoError(t, l.receives(secondWithdrawn, l.key)) },
	} {
		for _, stolen := range []bool{false, true} {
			l := newLaptop(t)
			require.NoError(t, l.pulls(l.activates(1)))
			r, _ := l.replacesKey(*l.View(), stolen)
			rollsBack(l)
			require.NoError(t, l.pulls(r))
			l.open(l.dir)
			require.Equal(t, !stolen, l.refuses(appRelease(2)), "%s, stolen: %v", name, stolen)
			require.Equal(t, RollbackDecision, l.View().Split.Discarded[0].Kind, name)
		}
	}
}

func TestTheBlocksOfAnOlderBuildAreKept(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, l.pulls(l.activates(2)))
	l.split.discard(&l.state, Discarded{Kind: RollbackDecision, Component: "app", Release: appRelease(2), Rollouts: 2, Enforced: true})
	require.NoError(t, l.split.save())
	for range 2 {
		l.open(l.dir)
		require.True(t, l.refuses(appRelease(2)))
		require.Len(t, l.View().Split.Discarded, 1)
	}
}

func TestABlockFromTheStateNeedsTheNewestOrder(t *testing.T) {
	l := newLaptop(t)
	l.blocks(1)
	earlier := l.View()
	l.blocks(2)
	go l.Run(t.Context()) //nolint:errcheck // it returns nil
	require.ErrorIs(t, l.OfferBlock(t.Context(), earlier, appRelease(2).Digest), ErrOvertaken)
	require.False(t, l.refuses(appRelease(2)))
	require.NoError(t, l.OfferBlock(t.Context(), l.View(), appRelease(2).Digest))
	require.True(t, l.refuses(appRelease(2)))
}

// stores puts a release into the document store, as a robot does before it installs the release.
func (l *laptop) stores(version string, counter uint64) manifest.Ref {
	rel := &manifest.Release{Format: manifest.ReleaseFormat, Component: "app", Version: version, Counter: counter, Variants: []manifest.Variant{
		{Name: "all", Manifest: manifest.Sum([]byte(version)), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
	}}
	_, err := l.docs.Put(join.ReleaseDocument, rel.Encode())
	require.NoError(l.t, err)
	return rel.Ref()
}

func TestARobotLeavesAReleaseThatOnlyAStolenKeyHasSigned(t *testing.T) {
	for _, stolen := range []bool{false, true} {
		l := newLaptop(t)
		l.adopts(l.lists(l.start, "5.0", 100))
		active := l.stores("5.0", 100)
		owner := *l.View()
		owner.Order = &order.Order{Generation: 1, Level: feature.KeptReleases, Components: []order.Component{{Name: "app", Active: active}}}
		r, _ := l.replacesKey(owner, stolen)
		newer, older, forgotten := l.stores("6.0", 1<<63), l.stores("4.9", 99), l.stores("1.0", 100-trust.RecentReleases)
		require.NoError(t, l.pulls(r))
		for i := range 3 {
			causes := map[manifest.Ref]rollout.Cause{active: rollout.Stay, newer: rollout.Stay, older: rollout.CatchingUp, forgotten: rollout.CatchingUp}
			if stolen {
				causes[newer], causes[older] = rollout.GoingBack, rollout.GoingBack
			}
			for release, want := range causes {
				require.Equal(t, want, rollout.TargetFor(l.View().Order, 0, "app", release).Cause, release.Version)
				require.Equal(t, stolen && release != active, l.View().Withdrawn(release.Digest), release.Version)
			}
			require.Equal(t, causes[newer], rollout.TargetFor(l.View().Order, 0, "first release of a component", newer).Cause)
			if i == 1 { // an older build has learnt of the theft
				require.NoError(t, os.RemoveAll(l.dir.Path(refusalsFile)))
			}
			l.open(l.dir)
		}
	}
}

func TestAReleaseThatTheOwnersSignAfterATheftIsNotDisowned(t *testing.T) {
	l := newLaptop(t)
	built := l.stores("1.0", 1)
	r, key := l.replacesKey(*l.View(), true)
	require.NoError(t, l.pulls(r))
	require.True(t, l.View().Withdrawn(built.Digest))
	l.key = key
	require.NoError(t, l.process(offer{own: true, reply: &join.MetaReply{Trust: l.lists(l.View().Trust.Bundle(), "1.0", 1).Encode()}}))
	require.False(t, l.View().Withdrawn(built.Digest))
	require.False(t, l.refuses(built))
}
