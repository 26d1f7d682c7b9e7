package verified

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// recoverFromStore restores lost trust metadata and a lost roster from the document store. This is
// needed because there may be no other member to provide them, for example on a laptop before the
// first robot joins. r holds the other stored documents.
func (k *Keeper) recoverFromStore(r *join.MetaReply) error {
	if k.state.Trust == nil {
		r.Trust = newestOf(k.docs, join.TrustDocument, func(data []byte) uint64 {
			if b, err := trust.DecodeBundle(data); err == nil {
				if s, err := trust.Open(k.state.Root, b, nil, time.Time{}); err == nil {
					return s.Ref().Timestamp
				}
			}
			return 0
		})
		if err := k.Apply(r, false); err != nil || k.state.Trust == nil {
			return err
		}
	}
	if k.state.Roster == nil {
		r.Roster = newestOf(k.docs, join.RosterDocument, func(data []byte) uint64 {
			roster, _, err := member.OpenRoster(data, k.state.Swarm, k.state.Trust.Roles().Roster)
			if err != nil {
				return 0
			}
			return roster.Epoch
		})
		return k.Apply(r, false)
	}
	return nil
}

// newestOf returns the stored document of the given kind that has the highest version. The given
// function extracts a document's version, and returns 0 for an invalid document.
func newestOf(d Documents, kind join.DocumentKind, version func([]byte) uint64) (best []byte) {
	all, err := d.All(kind)
	if err != nil {
		return nil // the node then requests the document from other members
	}
	var newest uint64
	for _, g := range all {
		if data, err := d.Get(kind, g); err == nil {
			if n := version(data); n > newest {
				best, newest = data, n
			}
		}
	}
	return best
}
