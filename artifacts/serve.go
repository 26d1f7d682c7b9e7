package artifacts

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/internal/stripe"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/artifacts/wire"
)

var (
	// errNotHeld means that no store has the chunk.
	errNotHeld = errors.New("artifacts: chunk not stored")
	// errDone ends a stream normally.
	errDone = errors.New("artifacts: transfer ended")
)

// maxRequests returns how many requests may be outstanding on s. Exceeding it violates the
// protocol.
func maxRequests(s Stream) int {
	if _, striped := s.(*stripe.Conn); striped {
		return 2*schedule.PerPeer + schedule.MaxPipeline
	}
	return 2 * schedule.PerPeer
}

// server is the uploading end of one stream.
type server struct {
	x        *Exchange
	h        *servedImage
	s        Stream
	peer     envelope.Key
	wake     chan struct{} // capacity 1: there is something to announce or to send
	replaced chan struct{} // closed when the peer opens another stream for the same image
	evicted  chan struct{} // closed by Exchange.evictIdle to admit another member

	mu          sync.Mutex     // guards the fields below
	requests    []request      // <= maxRequests; the first is being sent
	lastRequest time.Time      // when a request last arrived or ended
	unacked     []unackedPiece // <= maxRequests
	acked       time.Time      // when a piece was last acknowledged
	gone        bool           // evicted is closed

	pipeline int // as last passed to Offers.SetPipeline; owned by the reader

	// The writer goroutine owns the fields below.
	w                 *frameWriter
	announcedHave     manifest.Bitmap // pieces announced as held
	announcedCrossing manifest.Bitmap // pieces announced as arriving from another partition
	announcedOffers   manifest.Bitmap // pieces announced as offered to the peer
	delayedSince      time.Time       // since when announcements are delayed; see batchAnnouncements
	readAhead         readAhead
	compressor        compressor
}

// request is a piece that the peer has requested and that is not completely sent yet.
type request struct {
	wire.Ask
	begun    bool // chunks are being sent
	canceled bool
}

// Serve serves one stream of Protocol or StripedProtocol and closes it. It returns when the peer
// has finished, ctx ends, the image is released, or the peer violates the protocol. If s is an
// additional connection of a striped stream, Serve attaches it to that stream and returns
// immediately.
func (x *Exchange) Serve(ctx context.Context, s Stream, peer envelope.Key) error {
	s, err := x.accept(s, peer)
	if s == nil {
		return err
	}
	if !x.admitStream(peer) {
		return s.Reset()
	}
	defer x.releaseStream(peer)
	err = x.serve(ctx, s, peer)
	x.strikeFetcher(peer, err)
	return err
}

func (x *Exchange) serve(ctx context.Context, s Stream, peer envelope.Key) error {
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })() // unblocks reads and writes
	r := wire.NewReader(bufio.NewReader(s))
	hello, err := readHello(s, r)
	if err != nil {
		return errors.Join(fmt.Errorf("serve %s: %w", peer.Short(), err), s.Reset())
	}
	h := x.image(hello.Manifest)
	if h == nil {
		return s.Close() // the image is not held; the peer retries later
	}
	v := &server{
		x: x, h: h, s: s, peer: peer, wake: make(chan struct{}, 1), replaced: make(chan struct{}),
		evicted: make(chan struct{}), lastRequest: time.Now(),
	}
	x.addDownloader(v)
	defer x.removeDownloader(v)
	defer h.subscribe(v.wake)()
	h.addServer(v, hello.Have)
	defer h.removeServer(v)
	defer v.releaseSlots()
	defer x.sendSlots.setPipeline(v, 0)
	if v.sizePipeline(); isDistant(s) {
		x.sendSlots.openAll()
	}
	if err := v.run(ctx, r); err != nil {
		return fmt.Errorf("serve %s: %w", peer.Short(), err)
	}
	return nil
}

func (v *server) run(ctx context.Context, r *wire.Reader) error {
	g, ctx := errgroup.WithContext(ctx)
	local := !v.x.cfg.Seed && v.x.cfg.Costs.Cost(v.peer) < schedule.Remote
	v.w = newFrameWriter(&pacedWriter{ctx: ctx, s: v.s, shape: v.x.upShaper, peer: string(peerOf(v.peer)), local: local})
	g.Go(func() error { return v.read(r) })
	g.Go(func() error { return v.write(ctx) })
	g.Go(func() error {
		<-ctx.Done()
		return v.s.Reset() // unblocks the reader and the writer
	})
	if err := g.Wait(); !errors.Is(err, io.EOF) && !errors.Is(err, errDone) {
		return err
	}
	return nil
}

// readHello reads the first frame, which must be a Hello and arrive within helloTimeout.
func readHello(s Stream, r *wire.Reader) (wire.Hello, error) {
	if err := s.SetReadDeadline(time.Now().Add(helloTimeout)); err != nil {
		return wire.Hello{}, err
	}
	f, err := r.Read()
	if err != nil {
		return wire.Hello{}, err
	}
	hello, ok := f.(wire.Hello)
	if !ok {
		return wire.Hello{}, fmt.Errorf("%w: sent the unexpected message %T first", errProtocol, f)
	}
	return hello, s.SetReadDeadline(time.Time{})
}

// read processes the downloader's frames. It returns io.EOF when the downloader has finished.
func (v *server) read(r *wire.Reader) error {
	limit := frameLimit{pieces: len(v.h.pieces)}
	p := peerOf(v.peer)
	for {
		f, err := r.Read()
		if err != nil {
			return err
		}
		if err := limit.check(f); err != nil {
			return err
		}
		switch f := f.(type) {
		case wire.Have:
			v.ackPieces(f.Pieces)
			v.h.offerAtCost(v.peer, func(o *schedule.Offers) { o.Has(p, f.Pieces) })
			v.sizePipeline()
		case wire.Lost:
			v.h.offer(func(o *schedule.Offers) { o.Lacks(p, f.Pieces) })
		case wire.Ask:
			err = v.enqueue(f)
		case wire.Cancel:
			v.cancel(f)
		default:
			err = fmt.Errorf("%w: sent message %T, which is not valid for a downloading peer", errProtocol, f)
		}
		if err != nil {
			return err
		}
	}
}

// enqueue validates a request and queues it for the writer.
func (v *server) enqueue(f wire.Ask) error {
	if n := v.h.pieces[f.Piece].Count; slices.ContainsFunc(f.Chunks.All(), func(k int) bool { return k >= n }) {
		return fmt.Errorf("%w: requested chunks beyond the %d chunks of piece %d", errProtocol, n, f.Piece)
	}
	v.mu.Lock()
	full := len(v.requests) >= maxRequests(v.s)
	twice := slices.ContainsFunc(v.requests, func(a request) bool { return a.Piece == f.Piece })
	if !full && !twice {
		v.requests, v.lastRequest = append(v.requests, request{Ask: f}), time.Now()
	}
	v.mu.Unlock()
	if full || twice {
		return fmt.Errorf("%w: requested more than %d pieces at once, or the same piece twice", errProtocol, maxRequests(v.s))
	}
	async.Signal(v.wake)
	return nil
}

// cancel marks a request as canceled. The writer sends the frame that ends it.
func (v *server) cancel(f wire.Cancel) {
	v.mu.Lock()
	for i := range v.requests {
		if a := &v.requests[i]; a.Piece == f.Piece && !(f.Waiting && a.begun) {
			a.canceled = true
		}
	}
	v.mu.Unlock()
	async.Signal(v.wake)
}

// firstRequest returns the request to serve next. The request stays queued until finishRequest.
func (v *server) firstRequest() (a request, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.requests) == 0 {
		return request{}, false
	}
	return v.requests[0], true
}

// begin marks the first request as started. It returns false if the request was canceled.
func (v *server) begin() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.requests[0].begun = true
	return !v.requests[0].canceled
}

// finishRequest removes the first request and sends f, the frame that ends it.
func (v *server) finishRequest(f wire.Frame) error {
	v.mu.Lock()
	v.requests, v.lastRequest = slices.Delete(v.requests, 0, 1), time.Now()
	v.mu.Unlock()
	return v.send(f)
}

// dropCanceled removes canceled requests from the queue and returns their pieces. It keeps the
// first request, which is being sent.
func (v *server) dropCanceled() (pieces []uint32) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := len(v.requests) - 1; i > 0; i-- {
		if v.requests[i].canceled {
			pieces = append(pieces, v.requests[i].Piece)
			v.requests = slices.Delete(v.requests, i, i+1)
		}
	}
	return pieces
}

// unackedPiece is a piece that was written to a stream but not yet acknowledged by the receiver.
type unackedPiece struct {
	piece uint32
	bytes int
	began time.Time
	end   func() // releases the piece's send slot
}

// awaitAck keeps the send slot of a piece occupied until the receiver acknowledges the piece. A
// send slot is the permission to upload one piece; see sendSlots. The number of slots that one
// receiver can occupy is bounded by its limit on outstanding requests, even if the receiver never
// sends acknowledgements.
func (v *server) awaitAck(p unackedPiece) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.unacked) >= maxRequests(v.s)-schedule.PerPeer {
		p.end()
		return
	}
	v.unacked = append(v.unacked, p)
}

// ackPieces releases the send slots of acknowledged pieces and updates the upload rate. The rate is
// based on acknowledgements because timing the write would only measure the socket buffer.
func (v *server) ackPieces(pieces []uint32) {
	now := time.Now()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.unacked = slices.DeleteFunc(v.unacked, func(p unackedPiece) bool {
		if !slices.Contains(pieces, p.piece) {
			return false
		}
		p.end()
		v.x.rates.sent(v.peer, p.bytes, min(now.Sub(p.began), now.Sub(v.acked)))
		v.acked = now
		return true
	})
}

// releaseSlots releases all send slots of a stream that has ended.
func (v *server) releaseSlots() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.unacked {
		s.end()
	}
	v.unacked = nil
}

// Two members that download the same image from each other use one stream per direction. On one
// stream this node learns which pieces the peer has, and on the other it announces its own. It does
// not announce pieces that the peer already has. In a well-connected swarm that halves the
// announcements, each of which wakes the receiver.

// setHolds records which pieces peer p has. p is a member that this node downloads from. A nil
// bitmap means that the session has ended and p's pieces are unknown. This node does not announce
// pieces that p already has. If the set shrinks, setHolds therefore wakes the server that uploads
// to p, so that the server announces the omitted pieces.
func (h *servedImage) setHolds(p schedule.Peer, holds manifest.Bitmap) {
	h.mu.Lock()
	fewer := h.holds[p].Minus(holds).Count() > 0
	if holds == nil {
		delete(h.holds, p)
	} else {
		h.holds[p] = holds.Clone()
	}
	v := h.downloaders[p]
	h.mu.Unlock()
	if fewer && v != nil {
		async.Signal(v.wake)
	}
}

// piecesToAnnounce returns the pieces to announce to peer p. The bitmap named here holds the pieces
// that this node can offer, and the bitmap named told holds the pieces already announced to p. The
// result omits the pieces that p already has, except for pieces that were already announced.
func (h *servedImage) piecesToAnnounce(p schedule.Peer, here, told manifest.Bitmap) manifest.Bitmap {
	h.mu.Lock()
	defer h.mu.Unlock()
	return here.Minus(h.holds[p].Minus(told))
}
