package artifacts

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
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
	gone   chan struct{} // closed when nobody holds the image any more
	// callers are members that have begun to fetch it from here, and so serve it: from servers to
	// the fetch, if there is one. A full one drops, and they are tried at their time.
	callers chan envelope.Key

	mu           sync.Mutex // guards the fields below; never held across a call of a Store
	held         []heldStore
	subscribers  []chan struct{} // each of depth 1: what is here has changed; in the order of sessions, so that runs replay
	downloaders  map[schedule.Peer]*server
	holds        map[schedule.Peer]manifest.Bitmap // see setHolds; replaced, never changed
	arriving     map[int]arrival                   // by piece; <= schedule.PerPeer for each session
	offers       *schedule.Offers                  // nil unless seeding; set once
	reofferTimer *time.Timer                       // fires when offers have not changed for a while; nil before the first
	lookups      [2]int                            // how often what is here was looked up: begun, newest applied
	safe         bool
	sent         int64           // chunk bytes put on the wire, before compression
	wire         int64           // the same after it
	recentChunks *recentChunks   // of the newest fetch, while it runs
	crossing     manifest.Bitmap // what it fetches from another partition; replaced, never changed
	nowhere      int             // pieces that a fetch lacks and nobody has who is there
}

// heldStore is a store and how often it is held.
type heldStore struct {
	store Store
	users int
}

func newServedImage(x *Exchange, s Store) *servedImage {
	m := s.Manifest()
	h := &servedImage{
		x: x, digest: s.Digest(), bytes: m.Bytes(), pieces: m.Pieces(), chunks: m.Chunks, gone: make(chan struct{}),
		callers:     make(chan envelope.Key, MaxSessions),
		downloaders: map[schedule.Peer]*server{}, holds: map[schedule.Peer]manifest.Bitmap{}, arriving: map[int]arrival{},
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

// release takes back one hold and reports whether that was the last of all.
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
	out := make([]Store, len(h.held))
	for i, k := range h.held {
		out[i] = k.store
	}
	return out
}

// have is the pieces that any store has. The caller owns it.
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

// read reads chunk n from the first store that can, or from what has just come; and if
// more of those before end can be read with it, these too: last is the one after them.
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
		if last := h.run(s, n, end); last > n+1 {
			if data, err := s.ReadRun(n, last, buf); err == nil {
				return data, last, nil
			} // else one of them is at fault: chunk n itself, or we meet it later
		}
		if data, err = s.ReadChunk(n, buf); err == nil {
			return data, n + 1, nil
		}
	}
	return nil, 0, err
}

// run is up to where the chunks from n on can be read together.
func (h *servedImage) run(s Store, n, end int) (last int) {
	bytes := 0
	for last = n; last < end && (last == n || s.HasChunk(last)); last++ {
		if bytes += int(h.chunks[last].Bytes); bytes > batchBytes {
			break
		}
	}
	return last
}

// changed is called when what is here has become more or less: it wakes everybody
// who tells others, and corrects a seed's offers.
func (h *servedImage) changed() {
	h.mu.Lock()
	wake := slices.Clone(h.subscribers)
	h.lookups[0]++
	look := h.lookups[0]
	h.mu.Unlock()
	for _, c := range wake {
		notify(c)
	}
	if h.offers == nil {
		return
	}
	have := h.have()
	h.offer(func(o *schedule.Offers) {
		if look > h.lookups[1] { // else somebody has looked after us
			h.lookups[1] = look
			o.Mine(have)
		}
	})
}

// setCrossing notes what a fetch has on its way from another partition, and wakes those
// who tell others.
func (h *servedImage) setCrossing(soon manifest.Bitmap) {
	h.mu.Lock()
	same := bytes.Equal(h.crossing, soon)
	h.crossing = soon
	h.mu.Unlock()
	if !same {
		h.wakeServers()
	}
}

// wakeServers wakes those who tell others what is here.
func (h *servedImage) wakeServers() {
	h.mu.Lock()
	wake := slices.Clone(h.subscribers)
	h.mu.Unlock()
	for _, c := range wake {
		notify(c)
	}
}

// setNowhere notes how many pieces a fetch lacks that nobody has.
func (h *servedImage) setNowhere(pieces int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.nowhere = pieces
}

// getCrossing is what setCrossing was told last.
func (h *servedImage) getCrossing() manifest.Bitmap {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.crossing
}

// notify wakes the receiver of a channel of depth 1, or finds it about to wake.
func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// subscribe makes changed notify c until cancel is called.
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

// offer changes a seed's offers, and wakes those who have something new to offer.
// It does nothing on other nodes. change is called with the lock held.
func (h *servedImage) offer(change func(*schedule.Offers)) {
	if h.offers == nil {
		return
	}
	h.mu.Lock()
	change(h.offers)
	wake := h.toWake(h.offers.Next())
	h.resetReoffer()
	was := h.safe
	h.safe = h.offers.Safe()
	now := h.safe
	h.mu.Unlock()
	for _, c := range wake {
		notify(c)
	}
	if now && !was {
		h.x.cfg.Events(SafeToLeave{Image: h.digest})
	}
}

// toWake are those who have something new to offer. The caller holds mu.
func (h *servedImage) toWake(offers []schedule.Offer) (wake []chan struct{}) {
	for _, o := range offers {
		if v := h.downloaders[o.Peer]; v != nil {
			wake = append(wake, v.wake)
		}
	}
	return wake
}

// resetReoffer has again called in a while, if nothing happens until then and somebody
// here lacks something. The caller holds mu.
func (h *servedImage) resetReoffer() {
	switch {
	case !h.offers.Lacking():
	case h.reofferTimer == nil:
		h.reofferTimer = time.AfterFunc(h.x.reofferAfter(), h.reoffer)
	default:
		h.reofferTimer.Reset(h.x.reofferAfter())
	}
}

// reofferAfter is for how long a seed hears nothing before it offers again: less than
// those who lack pieces take to a fallback request, or there would always be something to
// hear.
func (x *Exchange) reofferAfter() time.Duration {
	if x.cfg.Retry > DefaultRetry {
		return x.cfg.Retry
	}
	return min(x.cfg.Retry, schedule.Starve)
}

// reoffer is called when a seed has heard nothing for a while: see schedule.Offers.Again.
func (h *servedImage) reoffer() {
	select {
	case <-h.gone:
		return
	default:
	}
	h.mu.Lock()
	wake := h.toWake(h.offers.Again())
	h.resetReoffer()
	h.mu.Unlock()
	for _, c := range wake {
		notify(c)
	}
}

// outstanding is what a seed offers to p now.
func (h *servedImage) outstanding(p schedule.Peer) manifest.Bitmap {
	if h.offers == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.offers.Outstanding(p)
}

// addServer makes v the server of its peer. The peer's older stream, which it has given
// up or forgotten, ends.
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
	case h.callers <- v.peer:
	default:
	}
	h.offer(func(o *schedule.Offers) {
		if h.downloaders[p] == v {
			o.Join(p, have)
		}
	})
}

// removeServer is called when v ends.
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

// cacheRecent makes what a fetch has just brought be served from memory; nil ends that.
func (h *servedImage) cacheRecent(r *recentChunks) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recentChunks = r
}

// hasDownloaders reports whether anybody fetches from here.
func (h *servedImage) hasDownloaders() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.downloaders) > 0
}

func (h *servedImage) stats() Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	return Stats{SentBytes: h.sent, WireBytes: h.wire, Bytes: h.bytes, Safe: h.safe, Takers: len(h.downloaders), Pieces: len(h.pieces), Nowhere: h.nowhere}
}

// count counts a chunk's bytes, and those it takes on the wire.
func (h *servedImage) count(bytes, wire int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sent += int64(bytes)
	h.wire += int64(wire)
}

// pieceOf is the piece that holds chunk n, or -1.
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
