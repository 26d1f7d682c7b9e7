package artifacts

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/schedule"
)

// servedImage is an image that this node serves.
type servedImage struct {
	x      *Exchange
	digest manifest.Digest
	bytes  int64
	pieces []manifest.Piece
	chunks []manifest.Chunk
	gone   chan struct{} // closed when the last hold is released
	// newDownloaders carries the keys of members that have started to download the image from this
	// node, and therefore also serve it. Servers send the keys, and the running fetch, if any,
	// receives them. If the channel is full, the key is dropped and the member is tried after its
	// normal retry delay.
	newDownloaders chan envelope.Key

	mu           sync.Mutex // guards the fields below; never held while calling a Store
	held         []heldStore
	subscribers  []chan struct{} // capacity 1 each; signaled when the held pieces change; a slice for determinism
	downloaders  map[schedule.Peer]*server
	holds        map[schedule.Peer]manifest.Bitmap // see setHolds; the bitmaps are immutable
	arriving     map[int]arrival                   // by piece; <= schedule.PerPeer for each session
	offers       *schedule.Offers                  // nil unless seeding; set once
	reofferTimer *time.Timer                       // fires after the offers have been idle; created on first use
	joined       time.Time                         // when the latest downloader joined the offers
	lookups      [2]int                            // sequence numbers of snapshots of the held pieces: last started, last applied
	safe         bool
	sent         int64           // chunk bytes uploaded, before compression
	wire         int64           // chunk bytes uploaded, after compression
	recentChunks *recentChunks   // cache of the newest fetch; nil if none is running
	crossing     manifest.Bitmap // see schedule.Fetch.Crossing; immutable
	unavailable  int             // missing pieces that no connected peer has
	deferring    bool            // see Stats.Deferring
}

// heldStore is a store with its reference count.
type heldStore struct {
	store Store
	users int
}

func newServedImage(x *Exchange, s Store) *servedImage {
	m := s.Manifest()
	h := &servedImage{
		x: x, digest: s.Digest(), bytes: m.Bytes(), pieces: m.Pieces(), chunks: m.Chunks, gone: make(chan struct{}),
		newDownloaders: make(chan envelope.Key, MaxSessions),
		downloaders:    map[schedule.Peer]*server{}, holds: map[schedule.Peer]manifest.Bitmap{}, arriving: map[int]arrival{},
	}
	if x.cfg.Seed {
		h.offers = schedule.NewOffers(len(h.pieces), rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	}
	return h
}

func (h *servedImage) hold(s Store) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.held {
		if h.held[i].store == s {
			h.held[i].users++
			return
		}
	}
	h.held = append(h.held, heldStore{s, 1})
}

// release removes one reference to the store s. It reports whether the image is left without any
// store.
func (h *servedImage) release(s Store) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.held {
		if h.held[i].store == s {
			h.held[i].users--
		}
	}
	h.held = slices.DeleteFunc(h.held, func(k heldStore) bool { return k.users == 0 })
	return len(h.held) == 0
}

func (h *servedImage) stores() []Store {
	h.mu.Lock()
	defer h.mu.Unlock()
	return lists.Map(h.held, func(k heldStore) Store { return k.store })
}

// have returns the union of the pieces of all stores. The caller owns the result.
func (h *servedImage) have() manifest.Bitmap {
	var all manifest.Bitmap
	for _, s := range h.stores() {
		all = all.Union(s.Have())
	}
	return all
}

// hasChunk reports whether any store has chunk n.
func (h *servedImage) hasChunk(n int) bool {
	return slices.ContainsFunc(h.stores(), func(s Store) bool { return s.HasChunk(n) })
}

// read reads chunk n from the cache of recent chunks, or from the first store that can provide it.
// It may also read the following chunks, up to end-1. The returned data holds the chunks n to
// last-1.
func (h *servedImage) read(n, end int, buf []byte) (data []byte, last int, err error) {
	h.mu.Lock()
	recentChunks := h.recentChunks
	h.mu.Unlock()
	err = errNotHeld
	for _, s := range h.stores() {
		if !s.HasChunk(n) {
			continue
		}
		if recentChunks != nil {
			if data, ok := recentChunks.get(n, buf); ok {
				return data, n + 1, nil
			}
		}
		if last := h.runEnd(s, n, end); last > n+1 {
			if data, err := s.ReadRun(n, last, buf); err == nil {
				return data, last, nil
			} // on error, read chunk n alone; a later bad chunk is found in its turn
		}
		if data, err = s.ReadChunk(n, buf); err == nil {
			return data, n + 1, nil
		}
	}
	return nil, 0, err
}

// runEnd returns the exclusive end of the consecutive chunks that start at chunk n and can be read
// from s in one batch.
func (h *servedImage) runEnd(s Store, n, end int) (last int) {
	bytes := 0
	for last = n; last < end && (last == n || s.HasChunk(last)); last++ {
		if bytes += int(h.chunks[last].Bytes); bytes > batchBytes {
			break
		}
	}
	return last
}

// changed must be called when the set of held pieces changes. It wakes the subscribers and updates
// a seed's offers.
func (h *servedImage) changed() {
	h.mu.Lock()
	wake := slices.Clone(h.subscribers)
	h.lookups[0]++
	look := h.lookups[0]
	h.mu.Unlock()
	signalAll(wake)
	if h.offers == nil {
		return
	}
	have := h.have()
	h.offer(func(o *schedule.Offers) {
		if look > h.lookups[1] { // otherwise a newer snapshot was already applied
			h.lookups[1] = look
			o.Mine(have)
		}
	})
}

// setCrossing records the pieces that a fetch is downloading over an expensive path; see
// schedule.Fetch.Crossing. If the set has changed, it wakes the servers.
func (h *servedImage) setCrossing(soon manifest.Bitmap) {
	h.mu.Lock()
	same := bytes.Equal(h.crossing, soon)
	h.crossing = soon
	h.mu.Unlock()
	if !same {
		h.wakeServers()
	}
}

// wakeServers wakes all subscribers, so that they send their pending announcements.
func (h *servedImage) wakeServers() {
	h.mu.Lock()
	wake := slices.Clone(h.subscribers)
	h.mu.Unlock()
	signalAll(wake)
}

// setUnavailable records how many missing pieces no connected peer has. While the fetch is
// deferring, it records none, because the members that are not tried yet may have them.
func (h *servedImage) setUnavailable(pieces int, deferring bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.unavailable, h.deferring = pieces, deferring; deferring {
		h.unavailable = 0
	}
}

// getCrossing returns the set last passed to setCrossing.
func (h *servedImage) getCrossing() manifest.Bitmap {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.crossing
}

// subscribe registers c to be signaled when the held pieces change, until cancel is called.
func (h *servedImage) subscribe(c chan struct{}) (cancel func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.subscribers = append(h.subscribers, c)
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.subscribers = slices.DeleteFunc(h.subscribers, func(o chan struct{}) bool { return o == c })
	}
}

// forwardingTime is how long new downloaders get to find each other, before a seed judges their forwarding.
const forwardingTime = time.Second

// offer calls the function change on this seed's offers, with h.mu held. It then wakes the servers
// that have new offers to send. If this node is not a seed, offer does nothing.
func (h *servedImage) offer(change func(*schedule.Offers)) {
	if h.offers == nil {
		return
	}
	h.mu.Lock()
	change(h.offers)
	h.offers.HoldRepeats(time.Since(h.joined) < forwardingTime)
	wake := h.toWake(h.offers.Next())
	h.resetReoffer()
	was := h.safe
	h.safe = h.offers.Safe()
	now := h.safe
	h.mu.Unlock()
	signalAll(wake)
	if now && !was {
		h.x.cfg.Events(SafeToLeave{Image: h.digest})
	}
}

// signalAll wakes the servers that wait on these channels.
func signalAll(wake []chan struct{}) {
	for _, c := range wake {
		async.Signal(c)
	}
}

// toWake returns the wake channels of the servers that must send these offers. The caller holds mu.
func (h *servedImage) toWake(offers []schedule.Offer) (wake []chan struct{}) {
	for _, o := range offers {
		if v := h.downloaders[o.Peer]; v != nil {
			wake = append(wake, v.wake)
		}
	}
	return wake
}

// resetReoffer restarts the timer that calls h.reoffer. If no connected downloader lacks a piece,
// it does nothing. The caller holds mu.
func (h *servedImage) resetReoffer() {
	switch {
	case !h.offers.Lacking():
	case h.reofferTimer == nil:
		h.reofferTimer = time.AfterFunc(h.x.reofferAfter(), h.reoffer)
	default:
		h.reofferTimer.Reset(h.x.reofferAfter())
	}
}

// reofferAfter returns how long a seed waits without activity before it offers pieces again. It is
// shorter than the time after which downloaders request pieces that the seed has not offered
// (fallback requests). Otherwise those requests would keep resetting the seed's timer.
func (x *Exchange) reofferAfter() time.Duration {
	if x.cfg.Retry > DefaultRetry {
		return x.cfg.Retry
	}
	return min(x.cfg.Retry, schedule.Starve)
}

// reoffer runs when a seed has seen no activity for reofferAfter; see schedule.Offers.Again.
func (h *servedImage) reoffer() {
	if async.IsClosed(h.gone) {
		return
	}
	h.mu.Lock()
	wake := h.toWake(h.offers.Again())
	h.resetReoffer()
	h.mu.Unlock()
	signalAll(wake)
}

// outstanding returns the pieces that a seed currently offers to p.
func (h *servedImage) outstanding(p schedule.Peer) manifest.Bitmap {
	if h.offers == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.offers.Outstanding(p)
}

// addServer registers v as the server for its peer. It ends any older stream of that peer, which
// the peer must have abandoned or lost.
func (h *servedImage) addServer(v *server, have manifest.Bitmap) {
	p := peerOf(v.peer)
	h.mu.Lock()
	old := h.downloaders[p]
	h.downloaders[p] = v
	h.mu.Unlock()
	if old != nil {
		close(old.replaced)
	}
	select {
	case h.newDownloaders <- v.peer:
	default:
	}
	h.offerAtCost(v.peer, func(o *schedule.Offers) {
		if h.downloaders[p] == v {
			o.Join(p, have)
			h.joined = time.Now()
		}
	})
}

// removeServer unregisters v when its stream ends.
func (h *servedImage) removeServer(v *server) {
	p := peerOf(v.peer)
	h.mu.Lock()
	mine := h.downloaders[p] == v
	if mine {
		delete(h.downloaders, p)
	}
	h.mu.Unlock()
	if mine {
		h.offer(func(o *schedule.Offers) {
			if h.downloaders[p] == nil {
				o.Leave(p)
			}
		})
	}
}

// cacheRecent sets the cache from which recently downloaded chunks are served. Nil disables it.
func (h *servedImage) cacheRecent(r *recentChunks) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recentChunks = r
}

// hasDownloaders reports whether any member is downloading the image from this node.
func (h *servedImage) hasDownloaders() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.downloaders) > 0
}

func (h *servedImage) stats() Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	return Stats{SentBytes: h.sent, WireBytes: h.wire, Bytes: h.bytes, Safe: h.safe, Takers: len(h.downloaders), Pieces: len(h.pieces), Nowhere: h.unavailable, Deferring: h.deferring}
}

// count adds the size of an uploaded chunk, before and after compression, to the statistics.
func (h *servedImage) count(bytes, wire int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sent += int64(bytes)
	h.wire += int64(wire)
}

// pieceOf returns the index of the piece that contains chunk n, or -1.
func (h *servedImage) pieceOf(n int) int {
	i, ok := slices.BinarySearchFunc(h.pieces, n, func(p manifest.Piece, n int) int {
		switch {
		case n < p.First:
			return 1
		case n >= p.First+p.Count:
			return -1
		}
		return 0
	})
	if !ok {
		return -1
	}
	return i
}
