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

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/internal/stripe"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/artifacts/wire"
)

var (
	// errNotHeld says that no store has the chunk.
	errNotHeld = errors.New("artifacts: chunk not held")
	// errOver ends a stream that has done its work.
	errOver = errors.New("artifacts: over")
)

// maxAsks bounds the pieces that a stream owes; more break the protocol.
func maxAsks(s Stream) int {
	if _, striped := s.(*stripe.Conn); striped {
		return 2*schedule.PerPeer + schedule.MaxPipeline
	}
	return 2 * schedule.PerPeer
}

// server is the serving end of one stream.
type server struct {
	x        *Exchange
	h        *servedImage
	s        Stream
	peer     envelope.Key
	wake     chan struct{} // depth 1: there is something to tell or to send
	replaced chan struct{} // closed by the peer's next stream for the same image
	evicted  chan struct{} // closed when another member needs the place; by Exchange.evictIdle

	mu      sync.Mutex     // guards the fields below
	asks    []ask          // <= maxAsks; the first is being sent
	asked   time.Time      // when an ask came or ended last
	unacked []unackedPiece // <= maxAsks
	acked   time.Time      // when a piece was last acknowledged
	gone    bool           // evicted is closed

	pipeline int // as last given to the offers; the reader's

	// The writer's.
	w                 *frameWriter
	announcedHave     manifest.Bitmap // pieces the other side knows we have
	announcedCrossing manifest.Bitmap // pieces the other side knows are on their way here
	announcedOffers   manifest.Bitmap // pieces the other side knows it is offered
	gathering         time.Time       // since when it has not been told what is new; see gather
	readAhead         readAhead
	packer            packer
}

// ask is a piece that a stream owes.
type ask struct {
	wire.Ask
	begun    bool // chunks are being sent
	canceled bool
}

// Serve answers one stream of Protocol or StripedProtocol until the other side is done, ctx ends,
// the image is no longer held, or the protocol is broken. It closes the stream. An additional
// connection of a striped stream is handed over to that stream, and Serve returns at once.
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
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })() // unblocks what reads and writes
	r := wire.NewReader(bufio.NewReader(s))
	hello, err := readHello(s, r)
	if err != nil {
		return errors.Join(fmt.Errorf("serve %s: %w", peer.Short(), err), s.Reset())
	}
	h := x.image(hello.Manifest)
	if h == nil {
		return s.Close() // not here: the other side asks again later
	}
	v := &server{
		x: x, h: h, s: s, peer: peer, wake: make(chan struct{}, 1), replaced: make(chan struct{}),
		evicted: make(chan struct{}), asked: time.Now(),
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
	v.w = newFrameWriter(&pacedWriter{ctx: ctx, s: v.s, shape: v.x.upShaper, peer: string(peerOf(v.peer))})
	g.Go(func() error { return v.read(r) })
	g.Go(func() error { return v.write(ctx) })
	g.Go(func() error {
		<-ctx.Done()
		return v.s.Reset() // unblocks the other two
	})
	if err := g.Wait(); !errors.Is(err, io.EOF) && !errors.Is(err, errOver) {
		return err
	}
	return nil
}

// readHello reads the first frame, which must come soon.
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
		return wire.Hello{}, fmt.Errorf("%w: starts with %T", errProtocol, f)
	}
	return hello, s.SetReadDeadline(time.Time{})
}

// read takes what the fetcher says. It returns io.EOF when the fetcher is done.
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
			v.h.offer(func(o *schedule.Offers) { o.Has(p, f.Pieces) })
			v.sizePipeline()
		case wire.Lost:
			v.h.offer(func(o *schedule.Offers) { o.Lacks(p, f.Pieces) })
		case wire.Ask:
			err = v.ask(f)
		case wire.Cancel:
			v.cancel(f)
		default:
			err = fmt.Errorf("%w: sends %T to a server", errProtocol, f)
		}
		if err != nil {
			return err
		}
	}
}

// ask queues a piece for the writer.
func (v *server) ask(f wire.Ask) error {
	if n := v.h.pieces[f.Piece].Count; slices.ContainsFunc(f.Chunks.All(), func(k int) bool { return k >= n }) {
		return fmt.Errorf("%w: asks for chunks beyond the %d of piece %d", errProtocol, n, f.Piece)
	}
	v.mu.Lock()
	full := len(v.asks) >= maxAsks(v.s)
	twice := slices.ContainsFunc(v.asks, func(a ask) bool { return a.Piece == f.Piece })
	if !full && !twice {
		v.asks, v.asked = append(v.asks, ask{Ask: f}), time.Now()
	}
	v.mu.Unlock()
	if full || twice {
		return fmt.Errorf("%w: asks for more than %d pieces, or for one twice, at once", errProtocol, maxAsks(v.s))
	}
	notify(v.wake)
	return nil
}

// cancel marks a piece that is no longer wanted; the writer ends it.
func (v *server) cancel(f wire.Cancel) {
	v.mu.Lock()
	for i := range v.asks {
		if a := &v.asks[i]; a.Piece == f.Piece && !(f.Waiting && a.begun) {
			a.canceled = true
		}
	}
	v.mu.Unlock()
	notify(v.wake)
}

// first is what to send now. It stays in the queue until it is ended.
func (v *server) first() (a ask, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.asks) == 0 {
		return ask{}, false
	}
	return v.asks[0], true
}

// begin notes that the first ask is being sent, and reports whether it is still wanted.
func (v *server) begin() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.asks[0].begun = true
	return !v.asks[0].canceled
}

// end ends the first ask.
func (v *server) end(f wire.Frame) error {
	v.mu.Lock()
	v.asks, v.asked = slices.Delete(v.asks, 0, 1), time.Now()
	v.mu.Unlock()
	return v.send(f)
}

// drop takes canceled asks out of the queue, but for the first, which is being sent.
func (v *server) drop() (pieces []uint32) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := len(v.asks) - 1; i > 0; i-- {
		if v.asks[i].canceled {
			pieces = append(pieces, v.asks[i].Piece)
			v.asks = slices.Delete(v.asks, i, i+1)
		}
	}
	return pieces
}
