package verified

import (
	"cmp"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// Forked reports whether roster r, identified by ref, is known not to be a descendant of the roster
// given as from. That is the case if r has a different ancestor at that roster's epoch. If rosters
// in the chain are missing, Forked returns false.
func (d Documents) Forked(r *member.Roster, ref, from order.RosterRef) bool {
	at, ok := d.ancestor(r, ref, from.Epoch)
	return ok && at.Epoch == from.Epoch && at.Digest != from.Digest
}

// DescendsFrom reports whether roster r, identified by ref, is known to be a descendant of the
// older roster given as from. The whole chain between the two rosters must be available.
func (d Documents) DescendsFrom(r *member.Roster, ref, from order.RosterRef) bool {
	at, ok := d.ancestor(r, ref, from.Epoch)
	return ok && ref != from && at == from
}

// ancestor returns r's ancestor at the given epoch. ok is false if a roster in the chain is
// missing.
func (d Documents) ancestor(r *member.Roster, ref order.RosterRef, epoch uint64) (_ order.RosterRef, ok bool) {
	for ref.Epoch > epoch {
		previous, ok := manifest.Digest{}, false
		if r != nil {
			previous, ok = r.Previous, true
			d.lineage.add(ref, previous)
		} else if previous, ok = d.lineage.of(ref); !ok {
			previous, ok = d.readPrevious(ref)
		}
		if !ok {
			return ref, false
		}
		ref, r = order.RosterRef{Epoch: ref.Epoch - 1, Digest: previous}, nil
	}
	return ref, true
}

// readPrevious returns the digest of the roster that precedes the given roster. ok is false if the
// given roster is not stored.
func (d Documents) readPrevious(ref order.RosterRef) (previous manifest.Digest, ok bool) {
	data, err := d.Get(join.RosterDocument, ref.Digest)
	if err != nil {
		return previous, false
	}
	// The signature need not be checked, because a verified roster refers to this one by digest.
	r, err := decodeRoster(data)
	if err != nil || r.Epoch != ref.Epoch {
		return previous, false
	}
	d.lineage.add(ref, r.Previous)
	return r.Previous, true
}

// maxLineage limits the cached roster parents. It is enough for a swarm whose members have all
// joined since the last decision.
const maxLineage = 2 * member.MaxMembers

// A lineage caches the parent of each roster. When hundreds of robots join in sequence, the chain
// back to the voters' roster is equally long, and each step would otherwise read and parse a
// document. It is safe for concurrent use.
type lineage struct {
	mu       sync.Mutex // guards previous
	previous map[order.RosterRef]manifest.Digest
}

func (l *lineage) add(ref order.RosterRef, previous manifest.Digest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.previous == nil || len(l.previous) >= maxLineage {
		l.previous = map[order.RosterRef]manifest.Digest{} // entries are reloaded on demand
	}
	l.previous[ref] = previous
}

func (l *lineage) of(ref order.RosterRef) (previous manifest.Digest, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	previous, ok = l.previous[ref]
	return previous, ok
}

// decodeRoster parses a roster without verifying its signature.
func decodeRoster(sealed []byte) (SignedRoster, error) {
	var r member.Roster
	e, err := envelope.Decode(sealed, envelope.Roster)
	if err == nil {
		err = e.Open(member.RosterFormat, &r)
	}
	if err != nil {
		return SignedRoster{}, err
	}
	return SignedRoster{Roster: &r, Ref: order.RosterRef{Epoch: r.Epoch, Digest: e.Digest()}, Sealed: sealed}, nil
}

// Rosters returns the readable rosters in the store, newest first. Their signatures are not verified.
func (d Documents) Rosters() (all []SignedRoster, err error) {
	digests, err := d.All(join.RosterDocument)
	for _, g := range digests {
		if data, err := d.read(join.RosterDocument, g); err == nil {
			if r, err := decodeRoster(data); err == nil {
				all = append(all, r)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b SignedRoster) int { return cmp.Compare(b.Epoch, a.Epoch) })
	return all, err
}
