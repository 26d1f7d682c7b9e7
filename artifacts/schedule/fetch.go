// Package schedule decides which peer sends which piece of an image to which other peer.
//
// Fetch is the downloading side. It chooses the next piece to request and the peer to request it
// from. Each piece is requested whole from one source, rarest first. From a seed, it requests only
// the pieces that the seed has offered. A fetch that already receives enough data does not queue at
// busy peers (queues.go). When a network partition heals, the members on one side divide the
// missing pieces among themselves (partition.go). Cheap peers are preferred, so that one copy crosses
// an expensive link (cost.go).
//
// Offers is the seed's side. It offers each piece once before it repeats any, and then keeps its
// uplink busy with repeats. The swarm's completion time is therefore close to the lower bound, whether
// the seed or the robots have the slower uplinks.
//
// Both types are deterministic state machines without a clock, goroutines or I/O. The same sequence
// of calls gives the same results. Ties are broken with a random source that the caller provides.
package schedule

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// PerPeer is how many pieces may be requested from one peer at a time: one in transfer and one
	// queued, so that the link never idles. An abandoned piece counts until the peer has stopped
	// sending it.
	PerPeer = 2
	// MaxPipeline limits the additional requests to a peer that cover the latency of its link; see
	// SetPipeline.
	MaxPipeline = 30
	// manyInFlight is the number of pieces in flight that keeps the link busy without a second
	// request per peer. From that number on, a piece is requested from the first peer that becomes
	// free, instead of being queued behind another piece.
	manyInFlight = 4
	// MaxInFlightBytes limits the total size of the outstanding requests. A single piece may exceed
	// it.
	MaxInFlightBytes = 16 << 20
	// Strikes is the number of corrupt chunks or protocol violations after which a peer is banned.
	Strikes = 2
	// Starve is how long a fetch may have nothing to request before it sends a fallback request,
	// which is a request to a seed for a piece that the seed has not offered. SetStarve overrides
	// it. While other peers are downloading, the delay is twice as long. It then doubles after each
	// fallback request, at most maxBackoff times.
	Starve     = time.Second
	maxBackoff = 3
	// MinPatience and MaxPatience are the bounds of the request timeout: how long a peer may send
	// nothing before its pieces are requested from other peers. A peer's timeout doubles each time
	// it expires, because a healthy peer is also silent on a slow link or with a long queue. The
	// base timeout is twice the longest recent stall that any peer has recovered from; see
	// stallHistory.
	MinPatience = 5 * time.Second
	MaxPatience = time.Minute
	// handoverFactor determines when a piece is reassigned from a slow peer to an idle one: after
	// the time in which the idle peer could have sent it handoverFactor times. minHandover is the
	// minimum of that time, because a handover transfers one chunk twice.
	handoverFactor = 4
	minHandover    = 3 * time.Second
	// minRecall is the minimum time before a request that is still queued at its peer is recalled
	// in favor of an idle peer.
	minRecall = 100 * time.Millisecond
)

// A Peer identifies the other side of a transfer. It may be any non-empty string.
type Peer string

// An Ask is an action that the caller must perform. By default, the caller requests Piece from
// Peer. If Abandon is set, the caller cancels the request and stops waiting for it. If Recall is
// set, the caller cancels the request only if the peer has not started to send the piece.
type Ask struct {
	Peer            Peer
	Piece           int
	Abandon, Recall bool
}

// A Fetch schedules the download of one image. It is not safe for concurrent use. It remembers
// every peer that ever joined, in order to keep its strikes, so the caller must admit only members
// of the swarm.
type Fetch struct {
	sizes         []int64 // bytes of each piece
	copies        []int   // by piece: the number of peers known to hold it
	have          manifest.Bitmap
	missing       int
	inFlight      map[int]request // by piece
	bytes         int64           // sum of the sizes in inFlight
	peers         map[Peer]*source
	order         []Peer          // sorted keys of peers, for deterministic iteration
	deferred      manifest.Bitmap // pieces left to partition peers, as of the last Next
	self          Peer            // this node's name; empty if unknown
	rank          []int           // by piece: how many partition peers outrank this node; nil if there are none
	rand          *rand.Rand
	fallbackAfter time.Duration
	dropped       []Ask     // requests abandoned since the last Next
	idleSince     time.Time // since when no request other than a fallback is possible; zero otherwise
	deferredSince time.Time // since when only deferred pieces are available; zero otherwise
	now           time.Time // time of the last Next
	backoff       int       // fallback requests since the last regular request; <= maxBackoff
	flowing       int       // recently started pieces, as of the last Next; see queues.go
	flowingUntil  time.Time // when flowing next decreases
	stallHistory  stallHistory
	costs         fetchCost
}

// A request is an outstanding request for a piece.
type request struct {
	peer     Peer
	since    time.Time
	begun    time.Time // when its first bytes arrived; zero until then
	recalled bool
}

// A source holds the state of one peer.
type source struct {
	sourceCost
	name          Peer
	have          manifest.Bitmap
	offered       manifest.Bitmap // offered to this node, if the peer is a seed
	abandoned     manifest.Bitmap // abandoned, but the peer has not stopped sending yet
	recalled      manifest.Bitmap // recalled before they started; other peers are preferred for them
	incoming      manifest.Bitmap // being downloaded by the peer over an expensive path; see Soon
	seed          bool
	joined        bool // between Join and Leave
	partitionPeer bool // on this node's side of a network partition
	hasQueue      bool // the last request had to wait in the peer's queue
	banned        bool // after too many strikes
	pending       int  // pieces in flight or abandoned
	pipeline      int  // additional requests allowed to cover the latency
	peakPipeline  int  // highest value of pipeline so far; tests check invariants against it
	strikes       int
	stalls        int           // timeouts; each delivered piece subtracts one
	rate          float64       // bytes per second, smoothed; 0 is unknown
	lastReceived  time.Time     // when bytes last arrived from the peer
	silentSince   time.Time     // start of the current silence, while requests are pending
	lastPiece     time.Time     // when the peer last completed a piece
	minLatency    time.Duration // shortest time from a request to its first bytes; 0 is unknown
}

// NewFetch returns a Fetch for an image. The bitmap have marks the pieces that this node already
// holds. sizes holds the size of each piece in bytes, indexed like Manifest.Pieces.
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

// SetStarve sets how long the fetch must be idle before it sends a fallback request. A fallback
// request is a request to a seed for a piece that the seed has not offered. The default is Starve.
// Slow links need a longer time, because pieces take longer to arrive through other peers. No
// request times out in less than half of it.
func (f *Fetch) SetStarve(d time.Duration) { f.fallbackAfter = d }

// SetSelf sets the name by which other peers know this node. After a network partition heals, the
// nodes on one side use their names to divide the missing pieces among themselves.
func (f *Fetch) SetSelf(p Peer) { f.self = p }

// Done reports whether no piece is missing.
func (f *Fetch) Done() bool { return f.missing == 0 }

// Missing returns the number of missing pieces.
func (f *Fetch) Missing() int { return f.missing }

// Holds reports whether this node has the piece.
func (f *Fetch) Holds(piece int) bool { return f.have.Has(piece) }

// Idle reports whether the connected peers appear unable to provide any of the missing pieces. It
// is true if pieces are missing, no request is outstanding, and Next has found nothing to request
// for twice the duration set by SetStarve.
func (f *Fetch) Idle(now time.Time) bool {
	return len(f.inFlight) == 0 && !f.idleSince.IsZero() && now.Sub(f.idleSince) >= 2*f.fallbackAfter
}

// Next returns the requests to send and to cancel now.
func (f *Fetch) Next(now time.Time) []Ask {
	f.now = now
	f.stallHistory.decay(now)
	f.abandonStalled(now)
	f.applyCosts(now)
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
	asks = append(asks, f.recallExpensive()...)
	asks = append(asks, f.recallQueued(now)...)
	asks = append(f.dropped, asks...)
	f.dropped = nil
	return asks
}

func (f *Fetch) fallbackDue(now time.Time) bool {
	return !f.idleSince.IsZero() && now.Sub(f.idleSince) >= f.fallbackDelay()
}

// fallbackDelay returns how long the fetch must be idle before it sends a fallback request. A
// fallback request is a request to a seed for a piece that the seed has not offered. The delay is
// longer while other peers are downloading, because they will forward what they receive. If a
// hundred robots on one radio channel sent fallback requests together, the seed would send
// everything a hundred times and leave no airtime for the robots to forward pieces.
func (f *Fetch) fallbackDelay() time.Duration {
	if !f.othersFetch() {
		return f.fallbackAfter
	}
	return f.fallbackAfter << (1 + f.backoff)
}

// othersFetch reports whether any connected peer is still downloading.
func (f *Fetch) othersFetch() bool {
	return slices.ContainsFunc(f.order, func(p Peer) bool {
		s := f.peers[p]
		return s.joined && !s.seed && s.have.Count() < len(f.sizes)
	})
}

// fallbackRequests requests pieces from seeds that have not offered them. While other peers are
// downloading, it requests only one piece and lengthens the delay before the next fallback request.
// One piece is enough, because it gives the peers something new to forward to each other.
func (f *Fetch) fallbackRequests(now time.Time) []Ask {
	if !f.othersFetch() {
		return f.choose(now, true)
	}
	piece := f.rarest(f.requestable(true))
	if piece < 0 {
		return nil
	}
	f.idleSince, f.backoff = time.Time{}, min(f.backoff+1, maxBackoff)
	return []Ask{f.startRequest(f.source(piece, true), piece, now)}
}

// choose repeatedly requests the rarest requestable piece from its best source, until no more
// requests are possible.
func (f *Fetch) choose(now time.Time, fallback bool) []Ask {
	var out []Ask
	for {
		piece := f.rarest(f.requestable(fallback))
		if piece < 0 {
			return out
		}
		out = append(out, f.startRequest(f.source(piece, fallback), piece, now))
	}
}

// startRequest records a request for a piece from peer p.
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

// canRequest reports whether one more piece may be requested from the peer s. Once the total number
// of pieces in flight reaches manyInFlight, a busy peer normally gets no further request. Seeds are
// exempt from that rule, because no other peer has the pieces they offer.
func (f *Fetch) canRequest(s *source) bool {
	if s.pending > 0 && s.pending <= s.pipeline {
		return true
	}
	busy := s.pending - s.pipeline
	return f.mayQueue(s) && (busy <= 0 || busy < PerPeer && (s.seed || len(f.inFlight) < manyInFlight))
}

// requestable returns the missing pieces that can be requested from some peer now.
func (f *Fetch) requestable(fallback bool) manifest.Bitmap {
	var all manifest.Bitmap
	for _, p := range f.order {
		if s := f.peers[p]; f.canRequest(s) && len(s.have) > 0 {
			all = all.Union(f.allowedPieces(s, fallback))
		}
	}
	all = all.Minus(f.have)
	for piece := range f.inFlight {
		all = all.Without(piece)
	}
	return all
}

// allowedPieces returns the pieces that may be requested from the peer.
func (f *Fetch) allowedPieces(s *source, fallback bool) manifest.Bitmap {
	b := s.have.Minus(s.abandoned)
	if len(s.barred) > 0 {
		b = b.Minus(s.barred)
	}
	if s.seed && !fallback {
		b = b.Minus(b.Minus(s.offered))
	}
	if !s.partitionPeer && len(f.deferred) > 0 {
		b = b.Minus(f.deferred)
	}
	return b
}

// allowed reports whether the piece is in allowedPieces.
func (f *Fetch) allowed(s *source, piece int, fallback bool) bool {
	return s.available(piece) && !s.barred.Has(piece) && (!s.seed || fallback || s.offered.Has(piece)) &&
		(s.partitionPeer || !f.deferred.Has(piece))
}

// available reports whether the piece can be downloaded from the peer. The peer must hold the
// piece, and must have stopped sending it for any abandoned request.
func (s *source) available(piece int) bool { return s.have.Has(piece) && !s.abandoned.Has(piece) }

// rarest returns a random piece among those with the fewest copies. After a network partition, it
// prefers the pieces that this node is responsible for downloading from the other side; see
// formPartition. It returns -1 if no piece may be requested.
func (f *Fetch) rarest(pieces manifest.Bitmap) int {
	c := choice[int]{best: -1, rand: f.rand}
	for _, i := range pieces.All() {
		if f.bytes <= 0 || f.bytes+f.sizes[i] <= MaxInFlightBytes {
			c.consider(i, func(best int) int { return cmp.Or(cmp.Compare(f.copies[i], f.copies[best]), f.compareRank(i, best)) })
		}
	}
	return c.best
}

// source returns the best peer to request the piece from. It applies these preferences in order: a
// peer that is not a seed, fewer timeouts, no earlier request for this piece canceled in the peer's
// queue, fewer pending requests, and a higher rate.
func (f *Fetch) source(piece int, fallback bool) Peer {
	c := choice[Peer]{rand: f.rand}
	for _, p := range f.order {
		if s := f.peers[p]; f.canRequest(s) && f.allowed(s, piece, fallback) {
			c.consider(p, func(best Peer) int { return s.compare(f.peers[best], piece) })
		}
	}
	return c.best
}

// A choice selects the best of several candidates, and breaks ties at random.
type choice[T any] struct {
	best T
	ties int // the candidates that are as good as best, including best
	rand *rand.Rand
}

// consider adds a candidate. compare returns a negative number if it is better than best.
func (c *choice[T]) consider(candidate T, compare func(best T) int) {
	order := -1
	if c.ties > 0 {
		order = compare(c.best)
	}
	switch {
	case order < 0:
		c.best, c.ties = candidate, 1
	case order == 0:
		if c.ties++; c.rand.IntN(c.ties) == 0 {
			c.best = candidate
		}
	}
}

// compare returns a negative number if s is a better source for the piece than t, and zero if they
// are equally good.
func (s *source) compare(t *source, piece int) int {
	return cmp.Or(
		toInt(s.seed)-toInt(t.seed),
		s.stalls-t.stalls,
		toInt(s.recalled.Has(piece))-toInt(t.recalled.Has(piece)),
		s.pending-t.pending,
		cmp.Compare(t.rate, s.rate),
	)
}

func toInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
