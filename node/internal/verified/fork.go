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

// Forked reports whether the roster r, which ref names, was certainly not made from the
// one that from names: the chain of what it was made from leads to another of the same epoch. It
// is false too if documents of that chain are not here.
func (d Documents) Forked(r *member.Roster, ref, from order.RosterRef) bool {
	at, ok := d.ancestor(r, ref, from.Epoch)
	return ok && at.Epoch == from.Epoch && at.Digest != from.Digest
}

// MadeFrom reports whether the roster r, which ref names, is newer than the one that from names, and
// certainly made from it: the whole chain between them is here.
func (d Documents) MadeFrom(r *member.Roster, ref, from order.RosterRef) bool {
	at, ok := d.ancestor(r, ref, from.Epoch)
	return ok && ref != from && at == from
}

// ancestor follows the chain of what r was made from back to an epoch; ok is false if a link is not here.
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

// readPrevious is what the roster that ref names was made from; ok is false if it is not here.
func (d Documents) readPrevious(ref order.RosterRef) (previous manifest.Digest, ok bool) {
	data, err := d.Get(join.RosterDocument, ref.Digest)
	if err != nil {
		return previous, false
	}
	// Not verified: a roster that was names it by its digest.
	var r member.Roster
	e, err := envelope.Decode(data, envelope.Roster)
	if err != nil || e.Open(member.RosterFormat, &r) != nil || r.Epoch != ref.Epoch {
		return previous, false
	}
	d.lineage.add(ref, r.Previous)
	return r.Previous, true
}

// maxLineage bounds what is remembered of rosters: that of a swarm in which all have joined
// since the last decision.
const maxLineage = 2 * member.MaxMembers

// A lineage remembers what each roster was made from. When hundreds join one after the other, the
// way back to the one that the voters know is as long, and each step would read and parse a
// document. It is safe for concurrent use.
type lineage struct {
	mu       sync.Mutex // guards previous
	previous map[order.RosterRef]manifest.Digest
}

func (l *lineage) add(ref order.RosterRef, previous manifest.Digest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.previous == nil || len(l.previous) >= maxLineage {
		l.previous = map[order.RosterRef]manifest.Digest{} // it is read again
	}
	l.previous[ref] = previous
}

func (l *lineage) of(ref order.RosterRef) (previous manifest.Digest, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	previous, ok = l.previous[ref]
	return previous, ok
}

// lostRoster says what a roster that was signed here has and the swarm's has not.
func lostRoster(ours, swarms *member.Roster) string {
	var names []string
	for _, m := range ours.Members {
		if !slices.ContainsFunc(swarms.Members, func(o member.Member) bool {
			return o.ID == m.ID && o.Key == m.Key && maps.Equal(o.Labels, m.Labels) && o.Revoked == m.Revoked
		}) {
			names = append(names, string(m.ID))
		}
	}
	what := "a list of members that was signed here"
	if len(names) > 0 {
		const more = 4 // a line for people
		if n := len(names); n > more {
			names = append(names[:more], fmt.Sprintf("%d more", n-more))
		}
		what = "what was signed here of " + strings.Join(names, ", ")
	}
	return what + " was not published: another laptop published a list of members first; do it again (robots that join ask again by themselves)"
}
