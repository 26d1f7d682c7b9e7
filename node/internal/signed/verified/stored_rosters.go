package verified

import (
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
)

// keepValidPredecessors runs before next replaces the roster was. If the key of was has been removed, the
// changes that was has inherited from other operators still count, so their rosters become branches.
func (k *Keeper) keepValidPredecessors(was, next SignedRoster) error {
	if was.Roster == nil || next.Previous == was.Ref.Digest || k.rosterValid() {
		return nil
	}
	stored, err := k.docs.Rosters()
	if err != nil { // it must not delay the removal of a stolen key
		k.log.Error("cannot check the stored member lists for lost changes", "err", err)
	}
	for _, r := range stored {
		if !rostermerge.Lacks(next.Roster, r.Roster) || rostermerge.Lacks(was.Roster, r.Roster) {
			continue
		}
		if _, invalid := k.state.OpenRoster(r.Sealed); invalid == nil {
			if err := k.split.keepRoster(r, next.Roster); err != nil {
				return err
			}
		}
	}
	return nil
}
