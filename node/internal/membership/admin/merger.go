package admin

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// carryWaitCalls is how long a merge waits for the previous generation's state, in units of Timing.Call. The
// laptop that has it may be lost, and no rollout can start until the merge.
const carryWaitCalls = 6

// A merger signs the documents that join split histories; see ../../signed/DESIGN.md. It runs in the
// goroutine of Service.serve, before every other change.
type merger struct {
	ad *Service
	// restartAt is when this node may start the generation that the swarm needs, or zero if it needs none.
	restartAt time.Time
	// failedAt delays the next attempt after an error.
	failedAt time.Time
}

// run performs the steps that are due.
func (mg *merger) run(ctx context.Context) {
	c := mg.ad.Cluster
	if v := c.View(); v.Me() == nil || !mg.ad.KeyIsValid(v) || time.Since(mg.failedAt) < c.Timing.Call {
		return
	}
	for _, step := range []func(context.Context, *verified.View) error{mg.mergeRosters, refusalMerger{mg.ad}.run, mg.outdateRivals, mg.restart} {
		if err := step(ctx, c.View()); err != nil && ctx.Err() == nil && !errors.Is(err, verified.ErrOvertaken) {
			mg.failedAt = time.Now()
			mg.ad.Log.Warn("cannot merge the changes of another operator yet; retrying", "err", err)
		}
	}
}

// mergeRosters signs a roster with the facts of all branches. Its epoch is above theirs, so that their
// holders accept it.
func (mg *merger) mergeRosters(ctx context.Context, v *verified.View) error {
	if len(v.Split.Rosters) == 0 || v.Split.RosterUnchecked && v.Split.Ordered == nil {
		return nil
	}
	all, err := mg.ad.Cluster.Docs.Rosters()
	if err != nil {
		return err
	}
	stored := map[manifest.Digest]*member.Roster{}
	for _, r := range all {
		if _, err := v.OpenRoster(r.Sealed); err == nil { // any member can make this node store a roster
			stored[r.Ref.Digest] = r.Roster
		}
	}
	current := v.SignedRoster().Roster
	next, epoch, gossipKey, rekey := current, current.Epoch, max(v.GossipKey, current.GossipKey), false
	var events []model.Event
	var conflicts []string
	for _, b := range v.Split.Rosters {
		var base *member.Roster
		if !b.Retired {
			base = rostermerge.Base(next, b.Roster, stored)
		}
		out := rostermerge.Merge(next, b.Roster, base)
		next, epoch, gossipKey = out.Roster, max(epoch, b.Epoch), max(gossipKey, b.GossipKey)
		rekey = rekey || len(out.Revoked) > 0 || b.GossipKey >= current.GossipKey && b.GossipProof != current.GossipProof
		events, conflicts = append(events, mergeEvent(out)), append(conflicts, out.Losses(stored)...)
	}
	docs := &join.MetaReply{Format: join.MetaFormat}
	if rekey {
		if err := replaceGossipKey(v, next, gossipKey+1, docs); err != nil {
			return err
		}
	}
	e, err := mg.ad.sealRosterAt(v, next, epoch+1, rostermerge.NodeMerge)
	if err != nil {
		return err
	}
	if err := mg.ad.storeRoster(ctx, e, docs); err != nil {
		return err
	}
	for _, e := range events {
		mg.ad.History.Record(e)
	}
	if len(conflicts) == 0 {
		return nil
	}
	lost := verified.Discarded{Kind: verified.RosterDecision, Members: []member.ID{v.ID}, Detail: human.JoinFirst(conflicts, wording.MaxNamed, ", ")}
	return mg.ad.Cluster.Keeper.OfferDiscarded(ctx, mg.ad.Cluster.View().GenesisRef, []verified.Discarded{lost})
}

func mergeEvent(r *rostermerge.Result) model.Event {
	text := "merged another operator's changes to the member list"
	for i, names := range [][]member.ID{r.Revoked, r.Admitted} {
		if len(names) > 0 {
			text += fmt.Sprintf("; %s: %s", []string{"revoked", "admitted"}[i], wording.JoinIDs(names))
		}
	}
	return model.Event{Kind: "merged", Text: text}
}

// outdateRivals renews the trust metadata above the versions that have lost, if an older build is online.
// Such a build accepts only higher versions.
func (mg *merger) outdateRivals(ctx context.Context, v *verified.View) error {
	if v.Split.RivalVersion < v.Trust.Ref().Timestamp || !slices.ContainsFunc(mg.ad.Cluster.Gossip.Members(), func(m gossip.Member) bool {
		return m.State <= gossip.Suspect && m.Meta.Level < feature.TrustMerging
	}) {
		return nil
	}
	b, err := trust.RenewAbove(v.Trust.Bundle(), v.Split.RivalVersion, trust.Signers{Operator: []ed25519.PrivateKey{mg.ad.Signer()}}, time.Now())
	if err := errors.Join(err, v.CheckClock()); err != nil {
		return err
	}
	return mg.ad.Cluster.Keeper.OfferLocal(ctx, &join.MetaReply{Trust: b.Encode()})
}

// needsRestart reports whether the swarm needs a further generation. The voters cannot publish trust
// metadata that does not descend from theirs. After a tie, older builds suspend updates.
func (mg *merger) needsRestart(v *verified.View) bool {
	if v.Order == nil {
		return false
	}
	if ordered := v.Split.Ordered; ordered != nil {
		p := mg.ad.Cluster.Docs.Preference(v.Order)
		p.Named = v.Trust.Ref().Digest
		return v.Trust.Supersedes(ordered, p) && (v.Alarm == "" || v.Split.Tied == v.Generation())
	}
	return v.Split.Tied == v.Generation()
}

// restart starts a generation with the same voters and state. A quorum must confirm the state, so that
// the history does not split again. Operators' nodes take turns, because a voter confirms only to one.
func (mg *merger) restart(ctx context.Context, v *verified.View) error {
	ad, c := mg.ad, mg.ad.Cluster
	if !mg.needsRestart(v) || !ad.hasQuorum(v, c.Members()) {
		mg.restartAt = time.Time{}
		return nil
	}
	if mg.restartAt.IsZero() {
		mg.restartAt = time.Now()
		for _, k := range c.OnlineOperators(v) {
			if c.IsPerson(k) && v.Member(k).Index < v.Self {
				mg.restartAt = mg.restartAt.Add(2 * c.Timing.Call)
			}
		}
	}
	if time.Now().Before(mg.restartAt) || !isCurrent(v) {
		return nil
	}
	if time.Since(mg.restartAt) < carryWaitCalls*c.Timing.Call && ad.awaitsCarry(ctx, v) {
		return nil
	}
	v, err := ad.Voter.ConfirmNewest(ctx, v, true)
	if err != nil || !mg.needsRestart(v) {
		return err
	}
	var seats []order.Voter
	for _, seat := range v.Electorate.Voters {
		if m := v.Member(seat.Key); m != nil {
			seats = append(seats, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
		}
	}
	slices.SortFunc(seats, func(a, b order.Voter) int { return cmp.Compare(a.Member, b.Member) })
	return ad.startGeneration(ctx, v, seats, policy.Of(v.Roster).FixedVoters, ad.stateToCarry(ctx, v), "two histories were merged")
}

// isCurrent reports whether v has the documents that its order names, or documents that win over them.
func isCurrent(v *verified.View) bool {
	return v.Split.Ordered != nil || v.MayPropose() && v.RosterRef.Epoch >= v.Order.Roster.Epoch
}
