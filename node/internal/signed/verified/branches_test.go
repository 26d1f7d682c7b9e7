package verified

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/join"
)

// pulls processes the response of a robot, as Run does.
func (l *laptop) pulls(r *join.MetaReply) error {
	return l.process(offer{reply: r, decided: true})
}

// successor signs a changed copy of the roster r.
func (l *laptop) successor(r SignedRoster, change func(*member.Roster)) SignedRoster {
	next := *r.Roster
	next.Members, next.Epoch, next.Previous = slices.Clone(r.Members), r.Epoch+1, r.Ref.Digest
	change(&next)
	out, err := decodeRoster(envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(r.Swarm), &next).Sign(l.key).Encode())
	require.NoError(l.t, err)
	return out
}

// rebootstrap returns a genesis that an operator signs with the knowledge v.
func (l *laptop) rebootstrap(v *View, change func(*order.Order)) []byte {
	g := v.NextGenesis(v.Electorate.Voters, "voters set")
	change(&g.Order)
	return g.Seal().Sign(l.key).Encode()
}

// forkRoster lets l follow the revocation of r1, and then a generation whose roster lacks it.
func (l *laptop) forkRoster() (winner SignedRoster) {
	base := l.successor(l.View().SignedRoster(), func(r *member.Roster) {
		r.Members = append(r.Members, member.Member{Index: 1, ID: "r1", Key: envelope.Key{1}, JoinedAt: r.Epoch})
	})
	revoked := l.successor(l.successor(base, func(*member.Roster) {}), func(r *member.Roster) { r.Members[1].Revoked = true })
	require.NoError(l.t, l.pulls(&join.MetaReply{Roster: revoked.Sealed}))
	winner = l.successor(base, func(r *member.Roster) { rostermerge.Stamp(r, base.Roster, 0, false) })
	require.NoError(l.t, l.pulls(&join.MetaReply{Roster: winner.Sealed, Genesis: l.rebootstrap(l.View(), func(o *order.Order) { o.Roster = winner.Ref })}))
	return winner
}

func TestARevocationOutlastsItsRoster(t *testing.T) {
	l := newLaptop(t)
	winner := l.forkRoster()
	require.NoError(t, os.RemoveAll(l.dir.Path("docs")))
	for range 2 {
		require.Equal(t, winner.Ref, l.View().RosterRef)
		require.Nil(t, l.View().Member(envelope.Key{1}))
		require.NotNil(t, l.View().SignedRoster().ByID("r1"), "voters check the signed roster")
		l.open(l.dir)
	}
	require.NoError(t, l.pulls(&join.MetaReply{Roster: l.successor(winner, func(r *member.Roster) { r.Members[1].Revoked = true }).Sealed}))
	require.Empty(t, l.View().Split.Rosters)
	require.NoFileExists(t, l.dir.Path(branchesFile))
}

func TestARevocationThatAnOlderBuildDroppedIsRecovered(t *testing.T) {
	l := newLaptop(t)
	l.forkRoster()
	require.NoError(t, os.Remove(l.dir.Path(branchesFile)))
	l.open(l.dir)
	require.Nil(t, l.View().Member(envelope.Key{1}))
}

func TestARevocationByARemovedKeyIsReportedButNotEnforced(t *testing.T) {
	l := newLaptop(t)
	winner := l.forkRoster()
	unaware := *l.View()
	unaware.Roster = winner.Roster
	l.SetView(unaware)
	require.NoError(t, l.pulls(l.succession(1)))
	require.NotNil(t, l.View().Member(envelope.Key{1}))
	require.Len(t, l.View().Split.Discarded, 1)
	require.Equal(t, []member.ID{"r1"}, l.View().Split.Discarded[0].Members)
}

func TestTheLaterOfTwoGenesesWinsInEitherOrder(t *testing.T) {
	for _, sequence := range [][2]int{{0, 1}, {1, 0}} {
		l := newLaptop(t)
		geneses := [][]byte{l.rebootstrap(l.View(), func(*order.Order) {}), l.rebootstrap(l.View(), func(o *order.Order) { o.Time += 60 })}
		for _, i := range sequence {
			require.NoError(t, l.pulls(&join.MetaReply{Genesis: geneses[i]}))
		}
		require.EqualValues(t, 2, l.View().Split.Tied)
		l.open(l.dir)
		require.Equal(t, geneses[1], l.View().SealedGenesis)
		require.Empty(t, l.View().Alarm)
	}
}

func TestAWithdrawalOutlastsItsTrustMetadata(t *testing.T) {
	l := newLaptop(t)
	base := l.lists(l.start, "1.0", 1)
	l.adopts(base)
	bad := l.View().Trust.Releases()
	l.adopts(l.changes(l.View().Trust.Withdrawal(bad, false)))
	unaware := l.lists(l.lists(base, "1.1", 2), "1.2", 3)
	require.NoError(t, l.pulls(metadata(unaware)))
	for range 2 {
		l.has(unaware)
		require.True(t, l.View().Withdrawn(bad[0].Ref.Digest))
		require.True(t, l.View().Order.Quarantined(bad[0].Ref.Digest))
		l.open(l.dir)
	}
}

func TestARolledBackReleaseStaysRefusedUnderAnOutdatedGenesis(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, l.pulls(l.activates(2)))
	outdated, bad := l.View(), appRelease(2)
	require.NoError(t, l.pulls(l.ordered(func(o *order.Order) {
		o.Components, o.Quarantine, o.Rollouts = []order.Component{{Name: "app", Active: appRelease(1)}}, []manifest.Digest{bad.Digest}, 2
	})))
	require.NoError(t, l.pulls(&join.MetaReply{Genesis: l.rebootstrap(outdated, func(*order.Order) {})}))
	l.open(l.dir)
	require.Equal(t, rollout.Stay, rollout.TargetFor(l.View().Order, 0, "app", appRelease(1)).Cause)
	require.Len(t, l.View().Split.Discarded, 1)

	require.NoError(t, l.receives(rollout.Withdrawal{Releases: []manifest.Ref{bad}, Rollouts: 4, Reinstate: true}, l.key))
	require.NoError(t, l.pulls(&join.MetaReply{}))
	require.False(t, l.View().Order.Quarantined(bad.Digest), "the operator has overridden the block")
}

func TestAReportOfADiscardedRollbackBlocksNothing(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, l.pulls(l.activates(2)))
	go l.Run(t.Context()) //nolint:errcheck // it returns nil
	d := Discarded{Kind: RollbackDecision, Component: "app", Release: appRelease(2), Enforced: true}
	require.NoError(t, l.OfferDiscarded(t.Context(), l.View().GenesisRef, []Discarded{d}))
	require.Len(t, l.View().Split.Discarded, 1)
	require.False(t, l.View().Order.Quarantined(d.Release.Digest))
	d.Component = "app; reboot"
	require.ErrorIs(t, l.OfferDiscarded(t.Context(), l.View().GenesisRef, []Discarded{d}), canonical.ErrMalformed)
}

func TestOnlyALaterDecisionOnItsReleaseOverrulesADiscardedRollback(t *testing.T) {
	d := Discarded{Kind: RollbackDecision, Component: "app", Release: appRelease(2), Rollouts: 5}
	for name, c := range map[string]struct {
		release  manifest.Ref
		id       uint64
		overrule bool
	}{
		"later":           {appRelease(2), 6, true},
		"earlier":         {appRelease(2), 5, false},
		"another release": {appRelease(3), 6, false},
	} {
		shipped := &View{Order: &order.Order{Rollout: &order.Rollout{ID: c.id, Component: "app", Release: c.release}}}
		require.Equal(t, c.overrule, d.isRepeated(shipped), "rollout: %s", name)

		reinstated := &View{Order: &order.Order{}}
		reinstated.SignedRollbacks.all = []SignedRollback{{Withdrawal: &rollout.Withdrawal{Reinstate: true, Releases: []manifest.Ref{c.release}, Rollouts: c.id}}}
		require.Equal(t, c.overrule, d.isRepeated(reinstated), "reinstatement: %s", name)
	}
}

func TestOnlyAPauseOfTheSameReleaseRepeatsADiscardedPause(t *testing.T) {
	d := Discarded{Kind: PauseDecision, Component: "app", Release: appRelease(2)}
	showing := func(release manifest.Ref, status order.Status) *View {
		return &View{Order: &order.Order{Rollout: &order.Rollout{Component: "app", Release: release, Status: status}}}
	}
	require.True(t, d.isRepeated(showing(appRelease(2), order.Held)))
	require.False(t, d.isRepeated(showing(appRelease(2), order.Running)))
	require.False(t, d.isRepeated(showing(appRelease(3), order.Held)))
}

func TestAReportOfDiscardedDecisionsWaitsForItsGenesis(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, l.pulls(l.activates(2)))
	go l.Run(t.Context()) //nolint:errcheck // it returns nil
	d := Discarded{Kind: RolloutDecision, Component: "app", Release: appRelease(2)}
	require.ErrorIs(t, l.OfferDiscarded(t.Context(), manifest.Digest{1}, []Discarded{d}), ErrOtherGenesis)
}

func TestAnUpToDateGenesisDiscardsNothing(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, l.pulls(l.activates(2)))
	require.NoError(t, l.pulls(&join.MetaReply{Genesis: l.rebootstrap(l.View(), func(*order.Order) {})}))
	require.Zero(t, l.View().Split.Digest)
}

func TestOnlyAValidRosterIntroducesAStranger(t *testing.T) {
	l := newLaptop(t)
	stranger, stolen := envelope.Key{7}, envelope.Key{8}
	admit := func(base SignedRoster, by member.Index, m member.Member) SignedRoster {
		return l.successor(base, func(r *member.Roster) {
			m.Index, m.ID, m.JoinedAt = member.Index(len(r.Members)), member.ID(m.Key.Short()), r.Epoch
			r.Members = append(r.Members, m)
			rostermerge.Stamp(r, base.Roster, by, false)
		})
	}
	base := admit(l.View().SignedRoster(), 0, member.Member{Key: stolen, Role: member.Operator})
	require.NoError(t, l.pulls(&join.MetaReply{Roster: l.successor(base, func(r *member.Roster) { r.Members[1].Revoked = true }).Sealed}))
	admits := func(key envelope.Key, r SignedRoster) bool {
		return l.View().IsAdmittedBy(key, &join.MetaReply{Trust: l.start.Encode(), Roster: r.Sealed})
	}
	valid := admit(base, 0, member.Member{Key: stranger})
	require.True(t, admits(stranger, valid))
	require.False(t, admits(envelope.Key{9}, valid), "it is not listed")
	require.False(t, admits(stolen, valid), "it is revoked")
	require.False(t, admits(stranger, admit(base, 1, member.Member{Key: stranger})), "a revoked laptop has admitted it")
	require.False(t, admits(stranger, admit(base, 0, member.Member{Key: stranger, Labels: map[string]string{"spare": "ci"}})), "a job would bypass the leader")
	require.NoError(t, l.pulls(l.succession(1)))
	require.False(t, admits(stranger, valid), "only older trust metadata lists the signer")
}

func TestFalseReportsOfDiscardedDecisionsHaveNoLastingEffect(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, l.pulls(l.activates(2)))
	report := func(kind DecisionKind, component string, counter uint64) {
		require.NoError(t, l.process(offer{reply: &join.MetaReply{}, discarded: []Discarded{{Kind: kind, Component: component, Release: appRelease(counter)}}}))
	}
	passADay := func() {
		for i := range l.split.Discarded {
			l.split.Discarded[i].Noticed -= int64(DiscardedShownFor.Seconds())
		}
		require.NoError(t, l.pulls(&join.MetaReply{}))
	}
	report(RollbackDecision, "invented", 2)
	report(RollbackDecision, "app", 1000)
	report(RollbackDecision, "app", 2)
	passADay()
	require.Len(t, l.split.Discarded, 1, "only the rollback of the active release still matters")
	require.Equal(t, "app", l.split.Discarded[0].Component)

	for i := range uint64(MaxDiscarded) {
		report(RolloutDecision, "invented", 100+i)
	}
	passADay()
	report(RolloutDecision, "app", 3)
	require.Len(t, l.split.Discarded, MaxDiscarded)
	require.Equal(t, appRelease(2), l.split.Discarded[0].Release)
	require.Equal(t, appRelease(3), l.split.Discarded[MaxDiscarded-1].Release, "old reports make room")
}

func TestTheSwitchToARivalGenesisSurvivesAPowerCut(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, l.pulls(l.activates(2)))
	rival := *l.View().Genesis
	rival.Order.Time += 60
	sealed, path := rival.Seal().Sign(l.key).Encode(), l.dir.Path("genesis")

	require.NoError(t, os.Rename(path, path+".saved"))
	require.NoError(t, os.Mkdir(path, 0o700))
	require.Error(t, l.pulls(&join.MetaReply{Format: join.MetaFormat, Genesis: sealed}), "the orders are removed, but the genesis is not written")
	require.NoError(t, os.Remove(path))
	require.NoError(t, os.Rename(path+".saved", path))

	l.open(l.dir)
	require.Equal(t, rival.Order.Time, l.View().Genesis.Order.Time, "the node is back at the start of the losing history")
	require.NoFileExists(t, l.dir.Path(successionFile))
}

// A merge keeps the releases in use, even if the other history has reused their counters.
func TestTheReleasesOfARolloutAreInUse(t *testing.T) {
	d, plan := NewDocuments(t.TempDir()), rollout.DefaultPlan()
	plan.Settings = appRelease(4)
	o := &order.Order{Components: []order.Component{{Name: "app", Active: appRelease(2), Previous: appRelease(1)}}}
	inUse := func(counters ...uint64) {
		t.Helper()
		require.ElementsMatch(t, lists.Map(counters, func(n uint64) manifest.Digest { return appRelease(n).Digest }), d.Preference(o).InUse)
	}
	inUse(1, 2)
	o.Rollout = &order.Rollout{Release: appRelease(3)}
	inUse(1, 2, 3)
	o.Rollout.Plan = mustPut(t, d, join.PlanDocument, signedBody(t, envelope.Plan, "not a plan"))
	inUse(1, 2, 3)
	o.Rollout.Plan = mustPut(t, d, join.PlanDocument, signedBody(t, envelope.Plan, plan))
	inUse(1, 2, 3, 4)
	o.Quarantine = []manifest.Digest{appRelease(3).Digest}
	inUse(1, 2)
	require.Zero(t, d.Preference(nil))
}

func TestRefusedTrustMetadataIsKeptOnlyWhileTheOrderNamesIt(t *testing.T) {
	refused, other := newLaptop(t).View().Trust, newLaptop(t).View().Trust
	keeps := func(current *trust.Set, o *order.Order) bool {
		table := splitTable{Split: Split{Ordered: refused}}
		table.prune(&View{Trust: current}, o, NewDocuments(t.TempDir()))
		return table.Ordered != nil
	}
	require.True(t, keeps(other, &order.Order{Trust: refused.Ref()}))
	require.False(t, keeps(refused, &order.Order{Trust: refused.Ref()}), "the node has adopted it")
	require.False(t, keeps(other, &order.Order{}))
	require.False(t, keeps(other, nil))
}

func TestDiscardedDecisionsThatCouldNotBeWrittenAreWrittenLater(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, l.pulls(l.activates(2)))
	require.NoError(t, os.Mkdir(l.dir.Path(branchesFile), 0o700))
	require.Error(t, l.process(offer{reply: &join.MetaReply{}, discarded: []Discarded{{Kind: RolloutDecision, Component: "app", Release: appRelease(3)}}}))
	require.NoError(t, os.Remove(l.dir.Path(branchesFile)))
	require.NoError(t, l.pulls(&join.MetaReply{}))
	l.open(l.dir)
	require.Len(t, l.View().Split.Discarded, 1)
}

func TestWhatAGenesisDiscardsOfARollout(t *testing.T) {
	of := func(id uint64, plan byte, s order.Status) *order.Rollout {
		return &order.Rollout{ID: id, Component: "app", Release: appRelease(uint64(plan)), Plan: manifest.Digest{plan}, Status: s}
	}
	for name, tt := range map[string]struct {
		status   order.Status   // of rollout 2, at index 5
		known    uint64         // the last index that the signer of the genesis has seen
		rollouts uint64         // in the genesis
		shown    *order.Rollout // in the genesis
		want     DecisionKind
	}{
		"continued":            {order.Running, 4, 2, of(2, 1, order.Running), ""},
		"unknown pause":        {order.Held, 4, 2, of(2, 1, order.Running), PauseDecision},
		"known pause":          {order.Held, 5, 2, of(2, 1, order.Running), ""},
		"same ID, other plan":  {order.Running, 5, 2, of(2, 2, order.Running), RolloutDecision},
		"unknown rollout":      {order.Running, 4, 1, nil, RolloutDecision},
		"ended unknowingly":    {order.Running, 4, 2, nil, RolloutDecision},
		"ended knowingly":      {order.Running, 5, 2, nil, ""},
		"older rollout shown":  {order.Running, 4, 2, of(1, 2, order.Running), ""},
		"later rollouts":       {order.Running, 4, 3, nil, ""},
		"already rolling back": {order.RollingOff, 4, 1, nil, ""},
		"already rolled back":  {order.Reverted, 4, 1, nil, ""},
	} {
		was := &order.Order{Generation: 1, Index: 5, Rollouts: 2, Rollout: of(2, 1, tt.status)}
		g := &order.Genesis{After: order.Pointer{Generation: 1, Index: tt.known}, Order: order.Order{Generation: 2, Rollouts: tt.rollouts, Rollout: tt.shown}}
		var got DecisionKind
		for _, d := range discardedBy(g, &View{}, was, true) {
			got += d.Kind
		}
		require.Equal(t, tt.want, got, name)
	}
}
