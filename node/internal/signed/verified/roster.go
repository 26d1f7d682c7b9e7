package verified

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// acceptRoster accepts a newer roster and the gossip key that it authenticates.
func (k *Keeper) acceptRoster(r *join.MetaReply, keep bool) error {
	if len(r.Roster) == 0 || k.state.Trust == nil {
		return nil
	}
	roster, e, err := member.OpenRoster(r.Roster, k.state.Swarm, k.state.Trust.Roles().Roster)
	if err != nil {
		return fmt.Errorf("member list rejected: %w", err)
	}
	ref := order.RosterRef{Epoch: roster.Epoch, Digest: e.Digest()}
	if !k.wantsRoster(roster, ref) {
		return nil
	}
	if keep {
		// Store the key before the roster that refers to it, because this node may have the only
		// copy.
		if err := k.acceptKeys(r, roster, keep); err != nil {
			return err
		}
		if _, err := k.docs.Put(join.RosterDocument, r.Roster); err != nil {
			return err
		}
		if err := durable.WriteFile(k.dir.Path("roster"), r.Roster, 0o600); err != nil {
			return err
		}
	}
	was, own := k.state, k.ownRoster
	forked := was.Roster != nil && (ref.Epoch < was.RosterRef.Epoch || k.docs.Forked(roster, ref, was.RosterRef))
	k.state.Roster, k.state.RosterRef, k.state.SealedRoster, k.ownRoster = roster, ref, r.Roster, k.own
	if forked && roster.GossipKey == k.state.GossipKey || roster.GossipKey < k.state.GossipKey {
		k.dropUnprovenKey() // only the superseded roster may have authenticated the newest key
	}
	if forked && own && k.OnSuperseded != nil {
		k.OnSuperseded(k.state.ID, lostRoster(was.Roster, roster))
	}
	return nil
}

// wantsRoster reports whether the given roster should replace the current roster.
//
// The history of rosters branches when two laptops sign at the same time. The roster that the order
// refers to wins, even over a higher epoch on another branch. A roster that is not on the branch of
// the order's roster is rejected. If the branch cannot be determined because rosters in between are
// missing, the higher epoch wins, and the next order resolves the conflict.
func (k *Keeper) wantsRoster(roster *member.Roster, ref order.RosterRef) bool {
	known := k.state.RosterRef
	switch {
	case k.state.Roster == nil:
		return true
	case ref == known:
		return false
	case k.ledger == nil:
		return ref.Epoch > known.Epoch
	}
	named := k.ledger.Newest().Order.Roster
	if ref == named {
		return ref.Epoch >= known.Epoch || k.docs.Forked(k.state.Roster, known, named) || !k.rosterValid()
	}
	return ref.Epoch > known.Epoch && !k.docs.Forked(roster, ref, named)
}
