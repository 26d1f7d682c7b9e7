package schedule

import (
	"fmt"
	"slices"
)

// check verifies the invariants. Tests call it after each step.
func (f *Fetch) check() error {
	var bytes int64
	busy := map[Peer]int{}
	for piece, req := range f.inFlight {
		if f.have.Has(piece) {
			return fmt.Errorf("piece %d is asked for and there", piece)
		}
		if s := f.peers[req.peer]; !s.have.Has(piece) || s.abandoned.Has(piece) {
			return fmt.Errorf("piece %d is asked of %s, who lacks it or still sends it from before", piece, req.peer)
		}
		bytes += f.sizes[piece]
		busy[req.peer]++
	}
	if bytes != f.bytes || (bytes > MaxInFlightBytes && len(f.inFlight) > 1) {
		return fmt.Errorf("%d bytes in flight, counted %d", bytes, f.bytes)
	}
	copies := make([]int, len(f.sizes))
	for p, s := range f.peers {
		if s.incoming.Count() > 0 && !s.joined {
			return fmt.Errorf("peer %s fetches, but has left", p)
		}
		if n := busy[p] + s.abandoned.Count(); n != s.pending || n > PerPeer+s.peakPipeline || (s.banned && (n > 0 || s.have.Count() > 0)) {
			return fmt.Errorf("peer %s is busy with %d pieces, counted %d, out %v", p, n, s.pending, s.banned)
		}
		for _, i := range s.have.All() {
			copies[i]++
		}
	}
	if !slices.Equal(copies, f.copies) {
		return fmt.Errorf("copies are %v, counted %v", copies, f.copies)
	}
	if len(f.order) != len(f.peers) || !slices.IsSorted(f.order) {
		return fmt.Errorf("the order of %d peers lists %d, or is off", len(f.peers), len(f.order))
	}
	if f.missing != len(f.sizes)-f.have.Count() {
		return fmt.Errorf("%d missing, counted %d", len(f.sizes)-f.have.Count(), f.missing)
	}
	return nil
}

// check verifies the invariants. Tests call it after each step.
func (o *Offers) check() error {
	copies, open := make([]int, len(o.timesOffered)), make([]int, len(o.timesOffered))
	for p, t := range o.peers {
		if n := t.offered.Count(); n > MaxOffers+t.peakPipeline || (!t.joined && n > 0) {
			return fmt.Errorf("peer %s has %d offers, here %v", p, n, t.joined)
		}
		for _, i := range t.offered.All() {
			if t.have.Has(i) || !o.held.Has(i) || o.timesOffered[i] < 1 {
				return fmt.Errorf("piece %d is offered to %s, who has it, or is not ours, or was sent %d times", i, p, o.timesOffered[i])
			}
			open[i]++
		}
		for _, i := range t.have.All() {
			copies[i]++
		}
	}
	if !slices.Equal(copies, o.copies) || !slices.Equal(open, o.outstanding) {
		return fmt.Errorf("copies %v, open %v; counted %v and %v", copies, open, o.copies, o.outstanding)
	}
	if len(o.order) != len(o.peers) || !slices.IsSorted(o.order) {
		return fmt.Errorf("the order of %d peers lists %d, or is off", len(o.peers), len(o.order))
	}
	return nil
}
