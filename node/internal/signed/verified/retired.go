package verified

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
)

// retiredKeyLifetime is how long after its removal a member accepts a retired key's revocations from other
// members. It limits the harm of an old key that is found in a backup.
const retiredKeyLifetime = 366 * 24 * time.Hour

// maxNamedAdmissions keeps the notice of lost admissions to one line.
const maxNamedAdmissions = 5

// openRetired verifies a roster that a retired operator has signed, and returns the time of the removal.
func (v *View) openRetired(sealed []byte) (r SignedRoster, removed time.Time, ok bool) {
	keys := v.Roles().Roster
	keys.Keys = slices.Concat(keys.Keys, v.Trust.RetiredOperators())
	roster, e, err := member.OpenRoster(sealed, v.Swarm, keys)
	if err != nil {
		return r, removed, false
	}
	_, removed = v.Trust.TakenOut(e)
	return SignedRoster{Roster: roster, Ref: order.RosterRef{Epoch: roster.Epoch, Digest: e.Digest()}, Sealed: sealed}, removed, true
}

// lastingFacts returns the facts of a losing roster that outlast the removal of its key, and reports the others.
// The facts are the revocations if the key is retired, and none if it is stolen.
func (t *splitTable) lastingFacts(v *View, r SignedRoster, winner *member.Roster) SignedRoster {
	facts := SignedRoster{Roster: winner, Ref: r.Ref, Sealed: r.Sealed, Retired: true}
	if signed, _, ok := v.openRetired(r.Sealed); ok {
		facts.Roster = rostermerge.RevocationsOf(winner, signed.Roster)
	}
	kept := facts.Roster
	for _, b := range t.Rosters {
		if _, err := v.OpenRoster(b.Sealed); err == nil { // another operator has signed some of the facts
			kept = rostermerge.Merge(kept, b.Roster, nil).Roster
		}
	}
	t.discard(v, lostFacts(v, r.Roster, kept)...)
	return facts
}

// lostFacts returns the revocations and admissions of a roster whose key was removed, as far as current lacks them.
func lostFacts(v *View, lost, current *member.Roster) (all []Discarded) {
	merged := rostermerge.Merge(current, lost, nil)
	if len(merged.Revoked) > 0 {
		all = append(all, Discarded{Kind: RevocationDecision, Members: merged.Revoked})
	}
	if len(merged.Admitted) > 0 {
		names := human.JoinFirst(lists.Map(merged.Admitted, func(id member.ID) string { return string(id) }), maxNamedAdmissions, ", ")
		all = append(all, Discarded{Kind: RosterDecision, Members: []member.ID{v.name()}, Detail: "the admission of " + names + ", because its operator key was removed"})
	}
	return all
}

// acceptRetiredRoster examines a roster that the current keys reject with the given error.
func (k *Keeper) acceptRetiredRoster(sealed []byte, rejection error) error {
	r, removed, ok := k.state.openRetired(sealed)
	switch {
	case !ok || k.own || k.state.Roster == nil:
		return rejection
	case r.Ref == k.state.RosterRef:
		return nil
	case k.state.Now().Sub(removed) > retiredKeyLifetime:
		k.split.discard(&k.state, lostFacts(&k.state, r.Roster, k.state.Roster)...)
		return rejection
	}
	return k.split.keepRoster(k.split.lastingFacts(&k.state, r, k.state.Roster), k.state.Roster)
}
