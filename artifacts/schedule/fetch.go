// Package schedule decides who sends which piece to whom.
//
// A Fetch is the receiving side: which piece to ask of which peer next. A piece comes
// whole from one source, the rarest first, and from a seed only what the seed offered.
// A fetch to which enough flows leaves the slots of busy peers to others (queues.go).
// Of what members of one partition lack, each fetches a share when the partition heals
// (partition.go). Offers is the seed's side: each piece once before any repeats, and
// none again that somebody else can pass on. With just these rules the seed sends the
// file about once, and the swarm's time is near the lower bound.
//
// Both are machines: no clock, no goroutine, no I/O. Equal calls in equal order
// give equal answers; ties are broken by a generator from the configuration.
package schedule

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// PerPeer is how many pieces may be asked of one peer at a time: one on its
	// way and the next, so that the link never idles. A piece that was given up
	// counts until the peer has stopped sending it.
	PerPeer = 2
	// MaxPipeline bounds how many more may be asked of a peer to cover the latency of its link; see
	// SetPipeline.
	MaxPipeline = 30
	// plenty is from how many pieces in flight on the link is busy without that: a piece then does
	// not queue behind another at one peer, but is asked of the first who is free.
	plenty = 4
	// MaxInFlightBytes bounds what is asked for and not yet here. One piece may
	// exceed it.
	MaxInFlightBytes = 16 << 20
	// Strikes is how many wrong chunks end the dealings with a peer.
	Strikes = 2
	// Starve is how long a fetch may have nothing to ask of anybody before it asks
	// a seed for what the seed did not offer, unless SetStarve says otherwise. Among
	// others who fetch it is twice that, and twice as long after each piece that it
	// had so, maxBackoff times at most.
	Starve     = time.Second
	maxBackoff = 3
	// MinPatience and MaxPatience bound how long a peer that was asked may be
	// silent before its pieces are asked of others. It doubles each time, for on a
	// slow link, or in a long queue, a healthy peer is silent too; and it is twice
	// the longest silence that ended lately, whoever's: see stallHistory.
	MinPatience = 5 * time.Second
	MaxPatience = time.Minute
	// handoverFactor is how many times over an idle peer could have sent a piece before
	// it gets the piece from the one that is still at it; minHandover is the least
	// time before that, for a chunk is sent twice then.
	handoverFactor = 4
	minHandover    = 3 * time.Second
	// minRecall is the least time before a piece that still waits in its peer's queue
	// is recalled, because an idle peer could have sent it by now.
	minRecall = 100 * time.Millisecond
)

// A Peer names the other side of a transfer; any string but the empty one will do.
type Peer string

// An Ask is the machine's wish: ask Peer for Piece. Abandon means: no longer wait
// for it from that peer, and tell it to stop. Recall means: tell the peer to stop if
// it has not begun.
type Ask struct {
	Peer            Peer
	Piece           int
	Abandon, Recall bool
}

// A Fetch chooses pieces for one image. It is not safe for concurrent use. It
// remembers every peer that ever joined, for their strikes: the caller admits
// only members of the swarm.
type Fetch struct {
	sizes         []int64 // bytes of each piece
	copies        []int   // peers that are known to hold each piece
	have          manifest.Bitmap
	missing       int
	inFlight      map[int]request // by piece
	bytes         int64           // sum of the sizes in inFlight
	peers         map[Peer]*source
	order         []Peer          // keys of peers, sorted: maps have no order
	deferred      manifest.Bitmap // left to partition peers, as of the last Next
	self          Peer            // what others call us, if known
	rank          []int           // by piece: how many partition peers come before us; nil if we have none
	rand          *rand.Rand
	fallbackAfter time.Duration
	dropped       []Ask     // abandoned between two calls of Next
	idleSince     time.Time // since when only fallback requests were possible, if any; zero while others are
	deferredSince time.Time // since when there were only deferred pieces, if it is so
	now           time.Time // of the last Next
	backoff       int       // fallback requests since others were possible; <= maxBackoff
	flowing       int       // pieces that had begun lately at the last Next; see queues.go
	flowingUntil  time.Time // when they are fewer
	stallHistory  stallHistory
}

// A request is a piece that is asked for.
type request struct {
	peer     Peer
	since    time.Time
	begun    time.Time // when its first bytes came; zero before
	recalled bool
}

// A source is what is known of a peer.
type source struct {
	name          Peer
	have          manifest.Bitmap
	offered       manifest.Bitmap // by a seed, to us
	abandoned     manifest.Bitmap // given up, but the peer has not stopped yet
	recalled      manifest.Bitmap // recalled before it had begun: others come first
	incoming      manifest.Bitmap // a partition peer fetches them from another partition
	seed          bool
	joined        bool // between Join and Leave
	partitionPeer bool // in our partition
	queues        bool // others were before us when it was asked last
	banned        bool // after too many strikes
	pending       int  // pieces in flight or abandoned
	pipeline      int  // requests that only cover the latency
	mostPipeline  int  // the highest that has been set, for check
	strikes       int
	stalls        int           // how often it kept silent; forgiven one by one
	rate          float64       // bytes per second, smoothed; 0 is unknown
	lastHeard     time.Time     // when bytes last came from it
	silentSince   time.Time     // since when it is silent, while it is busy
	lastPiece     time.Time     // when a piece last came from it
	leastWait     time.Duration // from asking to the first bytes; 0 is unknown
}

// NewFetch starts with the pieces that are there. sizes has the bytes of each
// piece, indexed as Manifest.Pieces.
func NewFetch(sizes []int64, have manifest.Bitmap, r *rand.Rand) *Fetch {
	f := &Fetch{
		sizes: sizes, copies: make([]int, len(sizes)), have: manifest.NewBitmap(len(sizes)),
		inFlight: map[int]request{}, peers: map[Peer]*source{}, rand: r, fallbackAfter: Starve,
	}
	for i := range sizes {
		if have.Has(i) {
			f.have = f.have.With(i)
		}
	}
	f.missing = len(sizes) - f.have.Count()
	return f
}

// SetStarve replaces Starve: on slow links pieces take longer to come round by others.
func (f *Fetch) SetStarve(d time.Duration) { f.fallbackAfter = d }

// SetSelf says what the others call this member: the members of a healed partition
// share out their work by names.
func (f *Fetch) SetSelf(p Peer) { f.self = p }

// Done reports whether no piece is missing.
func (f *Fetch) Done() bool { return f.missing == 0 }

// Missing is how many pieces are missing.
func (f *Fetch) Missing() int { return f.missing }

// Holds reports whether a piece is there.
func (f *Fetch) Holds(piece int) bool { return f.have.Has(piece) }

// Idle reports whether nothing is in flight, though pieces are missing and the
// caller has called Next for 2 * Starve: nobody who joined can help.
func (f *Fetch) Idle(now time.Time) bool {
	return len(f.inFlight) == 0 && !f.idleSince.IsZero() && now.Sub(f.idleSince) >= 2*f.fallbackAfter
}

// Next returns what to ask now, and what to stop waiting for.
func (f *Fetch) Next(now time.Time) []Ask {
	f.now = now
	f.stallHistory.decay(now)
	f.abandonStalled(now)
	f.deferred = f.deferredPieces()
	f.flowing, f.flowingUntil = f.countFlowing(now)
	asks := f.choose(now, false)
	switch {
	case len(asks) > 0 || f.Done():
		f.idleSince, f.backoff = time.Time{}, 0
	case f.idleSince.IsZero() && len(f.inFlight) == 0:
		f.idleSince = now
	}
	if f.fallbackDue(now) {
		asks = append(asks, f.fallbackRequests(now)...)
	}
	if f.exhausted(now) {
		f.formPartition()
		asks = append(asks, f.choose(now, true)...)
	}
	asks = append(asks, f.handOver(now)...)
	asks = append(asks, f.recallDuplicates()...)
	asks = append(asks, f.leaveQueues(now)...)
	asks = append(f.dropped, asks...)
	f.dropped = nil
	return asks
}

func (f *Fetch) fallbackDue(now time.Time) bool {
	return !f.idleSince.IsZero() && now.Sub(f.idleSince) >= f.fallbackDelay()
}

// fallbackDelay is how long nothing may be possible before a fallback request. Others
// who fetch will pass on what they get: if a hundred who share a radio channel did it
// at once, the seed would send everything a hundred times, and nobody else could send
// at all.
func (f *Fetch) fallbackDelay() time.Duration {
	if !f.othersFetch() {
		return f.fallbackAfter
	}
	return f.fallbackAfter << (1 + f.backoff)
}

// othersFetch reports whether somebody else is here who still fetches.
func (f *Fetch) othersFetch() bool {
	return slices.ContainsFunc(f.order, func(p Peer) bool {
		s := f.peers[p]
		return s.joined && !s.seed && s.have.Count() < len(f.sizes)
	})
}

// fallbackRequests asks seeds for what they did not offer: among others who fetch for
// one piece, and for the next one after a longer time, for now there is something to
// pass on.
func (f *Fetch) fallbackRequests(now time.Time) []Ask {
	if !f.othersFetch() {
		return f.choose(now, true)
	}
	piece := f.rarest(f.askable(true))
	if piece < 0 {
		return nil
	}
	f.idleSince, f.backoff = time.Time{}, min(f.backoff+1, maxBackoff)
	return []Ask{f.startRequest(f.source(piece, true), piece, now)}
}

// choose asks for the rarest piece that somebody can be asked for, of the best of
// those who can, again and again until there is none.
func (f *Fetch) choose(now time.Time, fallback bool) []Ask {
	var out []Ask
	for {
		piece := f.rarest(f.askable(fallback))
		if piece < 0 {
			return out
		}
		out = append(out, f.startRequest(f.source(piece, fallback), piece, now))
	}
}

// startRequest notes that a piece is asked of a peer.
func (f *Fetch) startRequest(p Peer, piece int, now time.Time) Ask {
	f.inFlight[piece] = request{peer: p, since: now}
	f.bytes += f.sizes[piece]
	s := f.peers[p]
	if s.pending == 0 {
		s.silentSince = now
	}
	s.pending++
	return Ask{Peer: p, Piece: piece}
}

// mayAsk reports whether a peer may be asked for one more piece. What a seed offers nobody else has.
func (f *Fetch) mayAsk(s *source) bool {
	if s.pending > 0 && s.pending <= s.pipeline {
		return true
	}
	busy := s.pending - s.pipeline
	return f.mayQueue(s) && (busy <= 0 || busy < PerPeer && (s.seed || len(f.inFlight) < plenty))
}

// askable is the set of missing pieces that somebody can be asked for.
func (f *Fetch) askable(fallback bool) manifest.Bitmap {
	var all manifest.Bitmap
	for _, p := range f.order {
		if s := f.peers[p]; f.mayAsk(s) && len(s.have) > 0 {
			all = all.Union(f.allowedPieces(s, fallback))
		}
	}
	all = all.Minus(f.have)
	for piece := range f.inFlight {
		all = all.Without(piece)
	}
	return all
}

// allowedPieces is the set of pieces that the peer may be asked for.
func (f *Fetch) allowedPieces(s *source, fallback bool) manifest.Bitmap {
	b := s.have.Minus(s.abandoned)
	if s.seed && !fallback {
		b = b.Minus(b.Minus(s.offered))
	}
	if !s.partitionPeer && len(f.deferred) > 0 {
		b = b.Minus(f.deferred.Minus(s.offered))
	}
	return b
}

// allowed reports whether allowedPieces has the piece.
func (f *Fetch) allowed(s *source, piece int, fallback bool) bool {
	return s.available(piece) && (!s.seed || fallback || s.offered.Has(piece)) &&
		(s.partitionPeer || !f.deferred.Has(piece) || s.offered.Has(piece))
}

// available reports whether the peer holds the piece, and is not still at it from before.
func (s *source) available(piece int) bool { return s.have.Has(piece) && !s.abandoned.Has(piece) }

// rarest picks one of the pieces with the fewest copies, our own share first, or -1 if
// none may be asked for.
func (f *Fetch) rarest(pieces manifest.Bitmap) int {
	best, ties := -1, 0
	for _, i := range pieces.All() {
		order := -1
		if best >= 0 {
			order = cmp.Or(cmp.Compare(f.copies[i], f.copies[best]), f.compareRank(i, best))
		}
		switch {
		case f.bytes > 0 && f.bytes+f.sizes[i] > MaxInFlightBytes:
		case order < 0:
			best, ties = i, 1
		case order == 0:
			if ties++; f.rand.IntN(ties) == 0 {
				best = i
			}
		}
	}
	return best
}

// source is the peer to ask for the piece: not a seed if others can, one that
// answers, the least busy, the fastest.
func (f *Fetch) source(piece int, fallback bool) Peer {
	var best Peer
	ties := 0
	for _, p := range f.order {
		s := f.peers[p]
		if !f.mayAsk(s) || !f.allowed(s, piece, fallback) {
			continue
		}
		order := -1
		if best != "" {
			order = s.compare(f.peers[best], piece)
		}
		switch {
		case order < 0:
			best, ties = p, 1
		case order == 0:
			if ties++; f.rand.IntN(ties) == 0 {
				best = p
			}
		}
	}
	return best
}

// compare is negative if s is the better source of the two for a piece, zero if both
// are as good.
func (s *source) compare(t *source, piece int) int {
	switch {
	case s.seed != t.seed:
		return toInt(s.seed) - toInt(t.seed)
	case s.stalls != t.stalls:
		return s.stalls - t.stalls
	case s.recalled.Has(piece) != t.recalled.Has(piece):
		return toInt(s.recalled.Has(piece)) - toInt(t.recalled.Has(piece))
	case s.pending != t.pending:
		return s.pending - t.pending
	case s.rate != t.rate:
		return toInt(s.rate < t.rate) - toInt(s.rate > t.rate)
	}
	return 0
}

func toInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
