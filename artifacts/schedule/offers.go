package schedule

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// MaxOffers is how many pieces may be offered to one peer at a time.
	MaxOffers = 2
	// MaxOpenOffers limits the outstanding offers to all peers together. It is enough to keep the
	// seed's link busy. With more concurrent transfers, all pieces would arrive late, and no peer
	// would have anything to forward for seconds.
	MaxOpenOffers = 16
	// freshOffers limits the outstanding offers to peers that are fewer than freshOffers pieces
	// behind the others. While all peers keep pace, more offers would only wait for the seed's send
	// slots. The limit applies until the first call to Again.
	freshOffers = 7
	// staleOfferAge is how many offers other peers must complete before the offers to a peer that
	// completes none stop counting towards MaxOpenOffers. Such a peer is offline, slow or
	// malicious, and must not block the others.
	staleOfferAge = 2 * MaxOpenOffers
)

// SafeCopies is how many members other than the seed must hold each piece before the seed may
// disconnect. If fewer members want the image, all of them must hold it.
const SafeCopies = 2

// Offers decides which pieces a seed offers to which peers. Each piece is offered once before any
// is repeated. When no new piece is left, the seed repeats pieces if members forward them too slowly;
// see repeatsAt.
//
// Offers is not safe for concurrent use. It remembers every member that ever downloaded, because
// its pieces count as copies; see Forget.
type Offers struct {
	held         manifest.Bitmap // pieces that the seed holds
	timesOffered []int           // by piece: offers made and not withdrawn
	copies       []int           // by piece: downloaders that hold it, connected or not
	outstanding  []int           // by piece: downloaders to which it is currently offered
	completed    int             // offers completed by all downloaders
	forwarded    int             // pieces that they have announced without an offer
	own          Cost            // of the seed's link
	idleRounds   int             // calls of Again since a peer last gained a piece; see repeatCost
	noRepeats    bool            // see HoldRepeats
	stalled      bool            // Again was called
	peers        map[Peer]*downloader
	order        []Peer
	rand         *rand.Rand
}

type downloader struct {
	have         manifest.Bitmap
	offered      manifest.Bitmap // outstanding; empty unless joined
	lastProgress int             // Offers.completed when it last completed an offer, or got one after having none
	joined       bool
	cost         Cost
	pipeline     int // additional offers allowed to cover the latency of its link
	peakPipeline int // highest value of pipeline so far; tests check invariants against it
}

// An Offer is an action that the caller must perform: offer Piece to Peer.
type Offer struct {
	Peer  Peer
	Piece int
}

// NewOffers returns the Offers for an image of n pieces. The seed holds none of them until Mine is
// called.
func NewOffers(n int, r *rand.Rand) *Offers {
	return &Offers{
		held: manifest.NewBitmap(n), timesOffered: make([]int, n), copies: make([]int, n), outstanding: make([]int, n),
		peers: map[Peer]*downloader{}, rand: r,
	}
}

// Mine sets the pieces that the seed holds. Offers of other pieces are withdrawn.
func (o *Offers) Mine(have manifest.Bitmap) {
	o.held = have.Clone()
	for _, p := range o.order {
		t := o.peers[p]
		for _, i := range t.offered.Minus(o.held).All() {
			o.withdraw(t, i)
		}
	}
}

// Join adds a downloader and the pieces it holds. If the peer was already connected, its offers are
// withdrawn, because they were lost with its old stream.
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

// Leave must be called when the stream to a peer ends. It withdraws the peer's outstanding offers.
// The peer's pieces still count as copies, because a member that has finished disconnects from the
// seed and keeps serving others.
func (o *Offers) Leave(p Peer) {
	if t := o.peers[p]; t != nil {
		for _, i := range t.offered.All() {
			o.withdraw(t, i)
		}
		t.joined, t.pipeline = false, 0
	}
}

// SetPipeline allows additional outstanding offers to a peer; see Fetch.SetPipeline. pieces is the
// number of additional offers. These offers do not count towards MaxOpenOffers.
func (o *Offers) SetPipeline(p Peer, pieces int) {
	if t := o.peers[p]; t != nil && t.joined {
		t.pipeline = min(max(pieces, 0), MaxPipeline)
		t.peakPipeline = max(t.peakPipeline, t.pipeline)
	}
}

// open returns the number of outstanding offers to the peer, minus the additional offers that
// SetPipeline allows. The result is negative if that allowance is not used up.
func (t *downloader) open() int { return t.offered.Count() - t.pipeline }

// Forget removes a member that has left permanently. Its pieces no longer count as copies.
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

// Has records that a peer has received these pieces, from any source.
func (o *Offers) Has(p Peer, pieces []uint32) {
	if t := o.peers[p]; t != nil {
		for _, i := range pieces {
			o.forwarded += toInt(!t.have.Has(int(i)) && !t.offered.Has(int(i)))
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

// Asked records that a peer has requested a piece, whether or not it was offered.
func (o *Offers) Asked(p Peer, piece int) {
	if t := o.peers[p]; t != nil && piece >= 0 && piece < len(o.timesOffered) && !t.offered.Has(piece) {
		o.timesOffered[piece]++
	}
}

// Outstanding returns the pieces that are offered to a peer and that it has not received yet.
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
	if o.idleRounds < remoteIdleRounds {
		o.idleRounds = 0
	}
	if t.offered.Has(piece) {
		t.offered = t.offered.Without(piece)
		o.outstanding[piece]--
		o.completed++
		t.lastProgress = o.completed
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

// Next returns the offers to send now.
func (o *Offers) Next() []Offer {
	lowest := o.lowestCost()
	out := o.offer(lowest, func() manifest.Bitmap { return o.dueAt(lowest) })
	return append(out, o.offer(lowest, func() manifest.Bitmap { return o.repeatsAt(lowest) })...)
}

// Again returns the offers to send after a period without activity in which connected peers still
// lack pieces. Peers with outstanding offers may be slow or offline, so those offers no longer
// count towards the limits. If there is still no new piece to offer, Again offers pieces that other
// members already hold. Those members are evidently not forwarding the pieces, perhaps because they
// are banned or unreachable.
func (o *Offers) Again() []Offer {
	o.stalled = true
	for _, t := range o.peers {
		t.lastProgress = o.completed - staleOfferAge
	}
	if out := o.Next(); len(out) > 0 {
		return out
	}
	return o.offer(o.repeatCost(), o.lacking)
}

// open returns the number of outstanding offers to peers that are making progress. A peer counts as
// stalled, and is left out, if other peers have received at least maxLag offered pieces since its
// own last progress.
func (o *Offers) open(maxLag int) (n int) {
	for _, t := range o.peers {
		if o.completed-t.lastProgress < maxLag {
			n += t.open()
		}
	}
	return n
}

// Lacking reports whether any connected peer lacks a piece that the seed holds.
func (o *Offers) Lacking() bool {
	return slices.ContainsFunc(o.order, func(p Peer) bool {
		t := o.peers[p]
		return t.joined && o.held.Minus(t.have).Count() > 0
	})
}

// offer makes offers until a limit is reached or no offer is possible. The function candidates
// returns the pieces that may be offered. Peers that cost more than maxCost get no offers.
func (o *Offers) offer(maxCost Cost, candidates func() manifest.Bitmap) []Offer {
	var out []Offer
	for o.open(staleOfferAge) < MaxOpenOffers && (o.stalled || o.open(freshOffers) < freshOffers) {
		of, ok := o.choose(maxCost, candidates())
		if !ok {
			break
		}
		t := o.peers[of.Peer]
		if t.offered.Count() == 0 {
			t.lastProgress = o.completed
		}
		t.offered = t.offered.With(of.Piece)
		o.outstanding[of.Piece]++
		o.timesOffered[of.Piece]++
		out = append(out, of)
	}
	return out
}

// choose selects the next offer. It picks the peer with the fewest outstanding offers. From the
// bitmap due, it then picks the piece that was offered least often. A tie between pieces goes to
// the piece with the fewest copies.
func (o *Offers) choose(maxCost Cost, due manifest.Bitmap) (best Offer, ok bool) {
	if due.Count() == 0 {
		return Offer{}, false
	}
	least, ties := MaxOffers, 0
	for _, p := range o.order {
		t := o.peers[p]
		n := t.open()
		if !t.joined || t.cost > maxCost || n > least || n >= MaxOffers {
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

// due returns the pieces that are worth offering: those never offered, and those that no peer holds
// or is about to receive.
func (o *Offers) due() manifest.Bitmap {
	due := manifest.NewBitmap(len(o.timesOffered))
	for i := range o.timesOffered {
		if o.held.Has(i) && (o.timesOffered[i] == 0 || o.copies[i]+o.outstanding[i] == 0) {
			due = due.With(i)
		}
	}
	return due
}

// lacking returns the pieces that have no outstanding offer. choose excludes the pieces that a
// given peer already holds.
func (o *Offers) lacking() manifest.Bitmap {
	due := o.held.Clone()
	for i, n := range o.outstanding {
		if n > 0 {
			due = due.Without(i)
		}
	}
	return due
}

// rarest returns the piece that was offered least often, preferring pieces with fewer copies. It
// breaks ties at random and returns -1 for an empty set.
func (o *Offers) rarest(pieces manifest.Bitmap) int {
	c := choice[int]{best: -1, rand: o.rand}
	for _, i := range pieces.All() {
		c.consider(i, func(best int) int {
			return cmp.Or(cmp.Compare(o.timesOffered[i], o.timesOffered[best]), cmp.Compare(o.copies[i], o.copies[best]))
		})
	}
	return c.best
}

// Copies returns how many members other than the seed hold the piece.
func (o *Offers) Copies(piece int) int { return o.copies[piece] }

// Safe reports whether the seed may disconnect. There must be at least one downloader, and each
// piece must be held by SafeCopies downloaders. If there are fewer downloaders than that, each
// piece must be held by all of them.
func (o *Offers) Safe() bool {
	need := min(SafeCopies, len(o.order))
	if need == 0 {
		return false
	}
	return !slices.ContainsFunc(o.copies, func(n int) bool { return n < need })
}
