package verified

import (
	"fmt"
	"maps"
	"slices"
	"strings"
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
	var r member.Roster
	e, err := envelope.Decode(data, envelope.Roster)
	if err != nil || e.Open(member.RosterFormat, &r) != nil || r.Epoch != ref.Epoch {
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

// lostRoster describes the changes in a locally signed roster that the swarm's roster lacks.
func lostRoster(ours, swarms *member.Roster) string {
	var names []string
	for _, m := range ours.Members {
		if !slices.ContainsFunc(swarms.Members, func(o member.Member) bool {
			return o.ID == m.ID && o.Key == m.Key && maps.Equal(o.Labels, m.Labels) && o.Revoked == m.Revoked
		}) {
			names = append(names, string(m.ID))
		}
	}
	what := "a member list that was signed on this laptop"
	if len(names) > 0 {
		const more = 4 // keep the message to one line
		if n := len(names); n > more {
			names = append(names[:more], fmt.Sprintf("%d more", n-more))
		}
		what = "this laptop's change to " + strings.Join(names, ", ")
	}
	return what + " was not published, because another laptop changed the member list first; run the command again (joining robots retry automatically)"
}
