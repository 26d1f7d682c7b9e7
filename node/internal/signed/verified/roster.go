package verified

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/join"
)

// OpenRoster verifies a signed roster against the current keys.
func (v *View) OpenRoster(sealed []byte) (SignedRoster, error) {
	r, e, err := member.OpenRoster(sealed, v.Swarm, v.Roles().Roster)
	if err != nil {
		return SignedRoster{}, fmt.Errorf("member list rejected: %w", err)
	}
	return SignedRoster{Roster: r, Ref: order.RosterRef{Epoch: r.Epoch, Digest: e.Digest()}, Sealed: sealed}, nil
}

// SignedRoster returns the current roster as it was signed, without the revocations of branches.
func (v *View) SignedRoster() SignedRoster {
	return SignedRoster{Roster: cmp.Or(v.signedRoster, v.Roster), Ref: v.RosterRef, Sealed: v.SealedRoster}
}

// IsAdmittedBy reports whether the documents in r prove that a key belongs to a member, other than a CI job.
// The roster may be signed by an operator whom only newer trust metadata lists. It may have no changes from
// a revoked laptop, because that laptop's invites must stop working.
func (v *View) IsAdmittedBy(key envelope.Key, r *join.MetaReply) bool {
	roster, err := v.OpenRoster(r.Roster)
	if err != nil {
		newer := *v
		if newer.Trust, err = v.OpenTrust(r.Trust); err != nil || !newer.Trust.Supersedes(v.Trust, trust.Preference{}) {
			return false
		}
		roster, err = newer.OpenRoster(r.Roster)
	}
	if err != nil || rostermerge.ChangedByRevoked(v.Roster, roster.Roster) {
		return false
	}
	m := rostermerge.Merge(v.Roster, roster.Roster, nil).Roster.ByKey(key)
	return m != nil && m.Labels[policy.SpareLabel] != policy.SpareCI
}

// acceptRoster accepts a roster that wins over the current one, and the gossip key that it authenticates.
// The losing roster may become a branch.
func (k *Keeper) acceptRoster(r *join.MetaReply, keep bool) error {
	if len(r.Roster) == 0 || k.state.Trust == nil {
		return nil
	}
	next, err := k.state.OpenRoster(r.Roster)
	was := k.state.SignedRoster()
	switch {
	case err != nil:
		return k.acceptRetiredRoster(r.Roster, err)
	case next.Ref == was.Ref:
		return nil
	case k.wantsRoster(next, was):
	case k.own:
		return nil // the signer repeats its change
	default:
		return k.split.keepRoster(next, was.Roster)
	}
	if keep {
		if err := k.keepValidPredecessors(was, next); err != nil {
			return err
		}
		if err := k.saveRoster(r, next, was); err != nil {
			return err
		}
	}
	k.state.Roster, k.state.RosterRef, k.state.SealedRoster = next.Roster, next.Ref, next.Sealed
	if was.Roster != nil && was.GossipProof != next.GossipProof || next.GossipKey < k.state.GossipKey {
		k.dropUnprovenKey() // only the superseded roster may have authenticated the newest key
	}
	return errors.Join(k.restoreShelvedKey(keep), k.followIndex())
}

func (k *Keeper) saveRoster(r *join.MetaReply, next, was SignedRoster) error {
	if was.Roster != nil && next.Previous != was.Ref.Digest {
		if !k.rosterValid() {
			was = k.split.lastingFacts(&k.state, was, next.Roster)
		}
		if err := k.split.keepRoster(was, next.Roster); err != nil {
			return err
		}
	}
	// Store the key before the roster that refers to it, because this node may have the only copy.
	if err := k.acceptKeys(r, next.Roster, true); err != nil {
		return err
	}
	if _, err := k.docs.Put(join.RosterDocument, next.Sealed); err != nil {
		return err
	}
	return durable.WriteFile(k.dir.Path("roster"), next.Sealed, 0o600)
}

// followIndex updates this node's index. A merge moves a member if both sides have assigned its slot.
func (k *Keeper) followIndex() error {
	me := k.state.Roster.ByKey(k.state.Key)
	if me == nil || me.Index == k.state.Self {
		return nil
	}
	k.state.Self = me.Index
	m, err := k.dir.Membership()
	if err != nil {
		return err
	}
	m.Index = me.Index
	return k.dir.SaveMembership(m)
}

// wantsRoster reports whether next should replace the current roster was.
//
// The roster that the order names wins, even over a higher epoch on another branch. Otherwise a higher
// epoch wins, unless it is known not to descend from the order's roster and the current one. A node that
// only the losing roster lists keeps that roster until the merge.
func (k *Keeper) wantsRoster(next, was SignedRoster) bool {
	if was.Roster == nil {
		return true
	}
	listsMe := func(r SignedRoster) bool { return rostermerge.Entry(r.Roster, k.state.Key) != nil }
	switch o := k.newestOrder(); {
	case listsMe(next) && !listsMe(was) && rostermerge.Lacks(was.Roster, next.Roster):
		return true
	case listsMe(was) && !listsMe(next) && k.rosterValid():
		return false
	case o == nil:
		return next.Epoch > was.Epoch
	case next.Ref == o.Roster:
		return next.Epoch >= was.Epoch || k.docs.Forked(was.Roster, was.Ref, next.Ref) || !k.rosterValid() ||
			rostermerge.Diverges(was.Roster, next.Roster) || rostermerge.Renumbers(was.Roster, next.Roster)
	case !k.rosterValid(): // the order may name it nevertheless
		return next.Epoch > was.Epoch || !rostermerge.Lacks(next.Roster, was.Roster)
	case next.Epoch <= was.Epoch || k.docs.Forked(next.Roster, next.Ref, o.Roster) && k.split.Ordered == nil:
		return false
	default:
		return next.Previous == was.Ref.Digest ||
			!rostermerge.Diverges(next.Roster, was.Roster) && (was.Ref != o.Roster || !rostermerge.Renumbers(next.Roster, was.Roster))
	}
}

// checkOrderedRoster compares the current roster with the one that the order names, once that is stored.
func (k *Keeper) checkOrderedRoster() error {
	o := k.newestOrder()
	if k.split.RosterUnchecked = false; o == nil || o.Roster == k.checkedRoster {
		return nil
	}
	if o.Roster != k.state.RosterRef && !k.docs.DescendsFrom(k.state.Roster, k.state.RosterRef, o.Roster) {
		sealed, err := k.docs.Get(join.RosterDocument, o.Roster.Digest)
		if err == nil {
			_, err = k.state.OpenRoster(sealed)
		}
		if k.split.RosterUnchecked = err != nil; err != nil {
			return nil // it is requested, or its key is not valid under this node's trust metadata
		}
		if err := k.acceptRoster(&join.MetaReply{Roster: sealed}, true); err != nil {
			return err
		}
	}
	k.checkedRoster = o.Roster
	return nil
}
