package schedule

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// MaxOffers is how many pieces are offered to one peer at a time.
	MaxOffers = 2
	// MaxOpenOffers is how many are offered to all of them together before somebody has one:
	// enough to keep the seed's link busy. Were more asked for at once, all of them would
	// arrive late, and nobody would have anything to pass on for seconds.
	MaxOpenOffers = 16
	// freshOffers is how many of these may be with peers that others have not overtaken by as many
	// pieces: while all keep pace, more would only wait for the seed's send slots. It holds until
	// the first Again.
	freshOffers = 7
	// offerPatience is how many pieces others take before what is offered to a peer that takes
	// none counts no more: it is off, slow or hostile, and holds nobody up.
	offerPatience = 2 * MaxOpenOffers
)

// SafeCopies is how many members besides the seed must hold each piece before
// the seed may leave; fewer if fewer want the image.
const SafeCopies = 2

// Offers is a seed's choice of what to offer to whom. Each piece is offered once
// before any is offered again; a piece that somebody else holds by now, or is
// about to, is not offered again, for they can pass it on, unless Again is called.
// It is not safe for concurrent use. It remembers every member that ever fetched,
// for what they hold counts; see Forget.
type Offers struct {
	mine         manifest.Bitmap // what the seed itself holds
	timesOffered []int           // how often each piece was offered and not taken back
	copies       []int           // downloaders that hold each piece, joined or not
	outstanding  []int           // downloaders that each piece is offered to now
	taken        int             // offers that were taken, by all
	stalled      bool            // Again was called
	peers        map[Peer]*downloader
	order        []Peer
	rand         *rand.Rand
}

type downloader struct {
	have         manifest.Bitmap
	offered      manifest.Bitmap // outstanding; empty unless joined
	waiting      int             // Offers.taken when it took one last, or had none before these
	joined       bool
	pipeline     int // offers that only cover the latency of its link
	mostPipeline int // the highest that has been set, for check
}

// An Offer is the machine's wish: offer Piece to Peer.
type Offer struct {
	Peer  Peer
	Piece int
}

// NewOffers is for an image of n pieces, none of which the seed holds yet; see Mine.
func NewOffers(n int, r *rand.Rand) *Offers {
	return &Offers{
		mine: manifest.NewBitmap(n), timesOffered: make([]int, n), copies: make([]int, n), outstanding: make([]int, n),
		peers: map[Peer]*downloader{}, rand: r,
	}
}

// Mine says what the seed itself holds now. Offers of anything else are taken back.
func (o *Offers) Mine(have manifest.Bitmap) {
	o.mine = have.Clone()
	for _, p := range o.order {
		t := o.peers[p]
		for _, i := range t.offered.Minus(o.mine).All() {
			o.withdraw(t, i)
		}
	}
}

// Join adds a peer that fetches, with what it has. If it was here already, its
// offers are taken back: they went with its old stream.
func (o *Offers) Join(p Peer, have manifest.Bitmap) {
	o.Leave(p)
	t := o.peers[p]
	if t == nil {
		t = &downloader{}
		o.peers[p] = t
		i, _ := slices.BinarySearch(o.order, p)
		o.order = slices.Insert(o.order, i, p)
	}
	t.joined = true
	for _, i := range t.have.Minus(have).All() {
		o.removePiece(t, i)
	}
	for _, i := range have.All() {
		o.addPiece(t, i)
	}
}

// Leave is called when the stream to a peer ends. What it was offered and did not
// take is taken back; what it has still counts as copies, for a member that has
// all it wants leaves the seed and serves others.
func (o *Offers) Leave(p Peer) {
	if t := o.peers[p]; t != nil {
		for _, i := range t.offered.All() {
			o.withdraw(t, i)
		}
		t.joined, t.pipeline = false, 0
	}
}

// SetPipeline lets a peer have that many more offers at a time; see Fetch.SetPipeline. They do not
// count towards MaxOpenOffers.
func (o *Offers) SetPipeline(p Peer, pieces int) {
	if t := o.peers[p]; t != nil && t.joined {
		t.pipeline = min(max(pieces, 0), MaxPipeline)
		t.mostPipeline = max(t.mostPipeline, t.pipeline)
	}
}

// open is how many offers the peer has besides its pipeline. It is negative if that is not full.
func (t *downloader) open() int { return t.offered.Count() - t.pipeline }

// Forget is called when a member is gone for good: its copies count no more.
func (o *Offers) Forget(p Peer) {
	o.Leave(p)
	if i, ok := slices.BinarySearch(o.order, p); ok {
		for _, piece := range o.peers[p].have.All() {
			o.copies[piece]--
		}
		o.order = slices.Delete(o.order, i, i+1)
		delete(o.peers, p)
	}
}

// Has records pieces that a peer has now, from whomever.
func (o *Offers) Has(p Peer, pieces []uint32) {
	if t := o.peers[p]; t != nil {
		for _, i := range pieces {
			o.addPiece(t, int(i))
		}
	}
}

// Lacks records that a peer no longer holds these pieces.
func (o *Offers) Lacks(p Peer, pieces []uint32) {
	if t := o.peers[p]; t != nil {
		for _, i := range pieces {
			o.removePiece(t, int(i))
		}
	}
}

// Asked records that a piece was asked for, maybe without having been offered.
func (o *Offers) Asked(p Peer, piece int) {
	if t := o.peers[p]; t != nil && piece >= 0 && piece < len(o.timesOffered) && !t.offered.Has(piece) {
		o.timesOffered[piece]++
	}
}

// Outstanding is what a peer is offered now and has not taken.
func (o *Offers) Outstanding(p Peer) manifest.Bitmap {
	if t := o.peers[p]; t != nil {
		return t.offered.Clone()
	}
	return nil
}

func (o *Offers) addPiece(t *downloader, piece int) {
	if piece >= len(o.timesOffered) || t.have.Has(piece) {
		return
	}
	t.have = t.have.With(piece)
	o.copies[piece]++
	if t.offered.Has(piece) {
		t.offered = t.offered.Without(piece)
		o.outstanding[piece]--
		o.taken++
		t.waiting = o.taken
	}
}

func (o *Offers) removePiece(t *downloader, piece int) {
	if t.have.Has(piece) {
		t.have = t.have.Without(piece)
		o.copies[piece]--
	}
}

func (o *Offers) withdraw(t *downloader, piece int) {
	t.offered = t.offered.Without(piece)
	o.outstanding[piece]--
	o.timesOffered[piece]--
}

// Next returns what to offer now.
func (o *Offers) Next() []Offer { return o.offer(o.due) }

// Again returns what to offer when nobody has said anything for a while, though some
// who are here lack pieces. Those that have offers may be slow, or gone, and count no more. If
// there is nothing left for others, whoever holds the missing pieces does not pass them on: the
// others may have left it out for its lies, or cannot reach it.
func (o *Offers) Again() []Offer {
	o.stalled = true
	for _, t := range o.peers {
		t.waiting = o.taken - offerPatience
	}
	if out := o.Next(); len(out) > 0 {
		return out
	}
	return o.offer(o.lacking)
}

// open is how many offers are outstanding with those whom others have overtaken by fewer pieces than patience.
func (o *Offers) open(patience int) (n int) {
	for _, t := range o.peers {
		if o.taken-t.waiting < patience {
			n += t.open()
		}
	}
	return n
}

// Lacking reports whether somebody who is here lacks anything.
func (o *Offers) Lacking() bool {
	return slices.ContainsFunc(o.order, func(p Peer) bool {
		t := o.peers[p]
		return t.joined && o.mine.Minus(t.have).Count() > 0
	})
}

// offer offers pieces out of those that make sense, one after the other.
func (o *Offers) offer(sense func() manifest.Bitmap) []Offer {
	var out []Offer
	for o.open(offerPatience) < MaxOpenOffers && (o.stalled || o.open(freshOffers) < freshOffers) {
		of, ok := o.choose(sense())
		if !ok {
			break
		}
		t := o.peers[of.Peer]
		if t.offered.Count() == 0 {
			t.waiting = o.taken
		}
		t.offered = t.offered.With(of.Piece)
		o.outstanding[of.Piece]++
		o.timesOffered[of.Piece]++
		out = append(out, of)
	}
	return out
}

// choose takes the peer with the fewest outstanding offers and, for it, the piece of
// those due that was offered least, then is held least.
func (o *Offers) choose(due manifest.Bitmap) (best Offer, ok bool) {
	if due.Count() == 0 {
		return Offer{}, false
	}
	least, ties := MaxOffers, 0
	for _, p := range o.order {
		t := o.peers[p]
		n := t.open()
		if !t.joined || n > least || n >= MaxOffers {
			continue
		}
		piece := o.rarest(due.Minus(t.have).Minus(t.offered))
		if piece < 0 {
			continue
		}
		if n < least {
			least, ties = n, 0
		}
		if ties++; o.rand.IntN(ties) == 0 {
			best, ok = Offer{p, piece}, true
		}
	}
	return best, ok
}

// due is the set of pieces that it makes sense to offer to somebody: never sent, or
// with nobody who holds them or will.
func (o *Offers) due() manifest.Bitmap {
	due := manifest.NewBitmap(len(o.timesOffered))
	for i := range o.timesOffered {
		if o.mine.Has(i) && (o.timesOffered[i] == 0 || o.copies[i]+o.outstanding[i] == 0) {
			due = due.With(i)
		}
	}
	return due
}

// lacking is the set of pieces that are on their way to nobody from here. Whoever has
// one of them is not offered it.
func (o *Offers) lacking() manifest.Bitmap {
	due := o.mine.Clone()
	for i, n := range o.outstanding {
		if n > 0 {
			due = due.Without(i)
		}
	}
	return due
}

// rarest picks one of the pieces offered least, then held least; -1 if there is none.
func (o *Offers) rarest(pieces manifest.Bitmap) int {
	best, ties := -1, 0
	for _, i := range pieces.All() {
		order := -1
		if best >= 0 {
			order = cmp.Or(cmp.Compare(o.timesOffered[i], o.timesOffered[best]), cmp.Compare(o.copies[i], o.copies[best]))
		}
		switch {
		case order < 0:
			best, ties = i, 1
		case order == 0:
			if ties++; o.rand.IntN(ties) == 0 {
				best = i
			}
		}
	}
	return best
}

// Copies counts the members besides the seed that hold the piece.
func (o *Offers) Copies(piece int) int { return o.copies[piece] }

// Safe reports whether the seed may leave: some member fetched, and each piece is
// held by SafeCopies of them, or by all that there are.
func (o *Offers) Safe() bool {
	need := min(SafeCopies, len(o.order))
	if need == 0 {
		return false
	}
	return !slices.ContainsFunc(o.copies, func(n int) bool { return n < need })
}

// check states what must always hold; tests call it after each step.
func (o *Offers) check() error {
	copies, open := make([]int, len(o.timesOffered)), make([]int, len(o.timesOffered))
	for p, t := range o.peers {
		if n := t.offered.Count(); n > MaxOffers+t.mostPipeline || (!t.joined && n > 0) {
			return fmt.Errorf("peer %s has %d offers, here %v", p, n, t.joined)
		}
		for _, i := range t.offered.All() {
			if t.have.Has(i) || !o.mine.Has(i) || o.timesOffered[i] < 1 {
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
