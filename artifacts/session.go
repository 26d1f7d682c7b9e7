package artifacts

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// session is the fetching end of one stream.
type session struct {
	f      *fetch
	peer   envelope.Key
	began  time.Time
	fails  int             // of earlier sessions with the peer, in a row
	end    func()          // gives the session up
	outbox chan wire.Frame // run to writer; depth as many as can be owed; a full one ends the session

	opened  bool // its stream was opened; read by the fetch once the session has ended
	useful  bool // the peer has the image; run's
	stalled bool // it was given up because nothing came that was owed; the fetch's
	// seed says that the peer offers: it alone wants to know all that is here. Whoever
	// else sends is told only what came from it; if it fetches from here, it hears the
	// rest on its own stream.
	seed atomic.Bool
	news chan struct{} // depth 1: what is here has changed, or seed

	mu     sync.Mutex // guards the fields below
	asked  time.Time  // when the peer began to owe some
	lapped time.Time  // when lap was last called
	heard  time.Time  // when bytes came last, or when the peer began to owe some
	// pendingChunks is the chunks, by piece, that were asked for and have not come. A
	// piece stays until the peer has said its last of it.
	pendingChunks map[int]manifest.Bitmap
	// delivered is what the peer has sent whole, and refused what it refused since then
	// though it had said that it holds it, and nobody had told it to stop.
	delivered, refused int
	canceled           manifest.Bitmap // pieces that it was told to stop
	abandoned          manifest.Bitmap // those of them that it shall stop though it has begun
}

// seedNews is how long what has come from others waits for another frame to a seed, to go with it: the
// seed counts copies, and would be woken by each piece of each member otherwise. It is less than a seed
// hears nothing before it offers again.
func (x *Exchange) seedNews() time.Duration { return min(time.Second/2, x.reofferAfter()*3/4) }

// shortFrames is the buffer of what is read: the bytes of chunks go past it, and are not copied.
const shortFrames = 512

// maxRefused is after how many refusals in a row a peer's word about what it holds is
// no longer believed: a disk that dies says so with Lost.
const maxRefused = 16

// errFalseHave says that a peer claims to hold what it does not send.
var errFalseHave = errors.New("artifacts: the peer does not send what it says it holds")

func newSession(f *fetch, k envelope.Key, now time.Time, end func()) *session {
	return &session{
		f: f, peer: k, began: now, fails: f.retries[k].fails, end: end,
		news: make(chan struct{}, 1), outbox: make(chan wire.Frame, 4*(schedule.PerPeer+schedule.MaxPipeline)), pendingChunks: map[int]manifest.Bitmap{},
	}
}

// wrongChunk reports bytes that are not what was asked for.
type wrongChunk struct{ chunk int }

func (e *wrongChunk) Error() string {
	return fmt.Sprintf("artifacts: chunk %d has wrong bytes", e.chunk)
}

// expect notes that chunks of a piece are asked for.
func (s *session) expect(piece int, chunks manifest.Bitmap) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pendingChunks) == 0 {
		s.heard = time.Now()
		s.asked = s.heard
	}
	s.pendingChunks[piece] = chunks.Clone()
	s.canceled, s.abandoned = s.canceled.Without(piece), s.abandoned.Without(piece)
}

// cancel notes that the peer is told to stop a piece: it may refuse it.
func (s *session) cancel(piece int, evenIfBegun bool) {
	s.mu.Lock()
	s.canceled = s.canceled.With(piece)
	if evenIfBegun {
		s.abandoned = s.abandoned.With(piece)
	}
	s.mu.Unlock()
	if evenIfBegun {
		s.f.h.arrivalOver(piece, s)
	}
}

// refusal notes a refusal; false says that there have been too many.
func (s *session) refusal(piece int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.canceled.Has(piece) {
		s.refused++
	}
	return s.refused < maxRefused
}

// markDelivered notes a piece that was sent whole.
func (s *session) markDelivered() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delivered++
	s.refused = 0
}

// lap returns for how long the peer has owed data since the last call.
func (s *session) lap() time.Duration {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	d := min(now.Sub(s.asked), now.Sub(s.lapped))
	s.lapped = now
	return d
}

// hasDelivered reports whether the peer has sent anything whole.
func (s *session) hasDelivered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.delivered > 0
}

// chunkArrived takes a chunk off what is owed, and says since when anything is; false says that it is not.
func (s *session) chunkArrived(chunk int) (since time.Time, ok bool) {
	piece := s.f.h.pieceOf(chunk)
	if piece < 0 {
		return since, false
	}
	k := chunk - s.f.h.pieces[piece].First
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.pendingChunks[piece].Has(k) {
		return since, false
	}
	s.pendingChunks[piece] = s.pendingChunks[piece].Without(k)
	return s.asked, true
}

// owedBytes is what has not come of a piece, and whether it is still waited for.
func (s *session) owedBytes(piece int) (bytes int, wanted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.pendingChunks[piece].All() {
		bytes += int(s.f.h.chunks[s.f.h.pieces[piece].First+k].Bytes)
	}
	return bytes, !s.abandoned.Has(piece)
}

// owedPieces are those of which the peer has not said its last.
func (s *session) owedPieces() (pieces manifest.Bitmap) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for piece := range s.pendingChunks {
		pieces = pieces.With(piece)
	}
	return pieces
}

// pieceEnded notes that the peer has said its last of a piece. It returns how many chunks
// did not come; ok is false if the piece was not asked for.
func (s *session) pieceEnded(piece int) (left int, ok bool) {
	s.f.h.arrivalOver(piece, s)
	s.mu.Lock()
	defer s.mu.Unlock()
	chunks, ok := s.pendingChunks[piece]
	delete(s.pendingChunks, piece)
	return chunks.Count(), ok
}

// lastHeard is when bytes came last, and whether the peer owes any.
func (s *session) lastHeard() (at time.Time, owes bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.heard, len(s.pendingChunks) > 0
}

// touch notes that bytes came.
func (s *session) touch() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heard = time.Now()
}

// send hands a frame to the writer. If that is stuck, the session is of no use.
func (s *session) send(f wire.Frame) {
	select {
	case s.outbox <- f:
	default:
		s.end()
	}
}

// emit hands an event to the fetch's goroutine.
func (s *session) emit(ctx context.Context, apply func(*fetch) error) error {
	select {
	case s.f.events <- apply:
		return nil
	case <-s.f.done:
		return errOver
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run talks to one member until it has nothing more to say, or ctx ends. all is the
// context of the whole fetch.
func (s *session) run(all, ctx context.Context) {
	err := s.exchange(ctx)
	for _, piece := range s.owedPieces().All() {
		s.f.h.arrivalOver(piece, s)
	}
	// An error says that the fetch is over.
	_ = s.emit(all, func(f *fetch) error { f.sessionEnded(s, err); return nil })
}

func (s *session) exchange(ctx context.Context) error {
	stream, err := s.open(ctx)
	if err != nil {
		return err
	}
	s.opened = true
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.write(ctx, stream) })
	g.Go(func() error { return s.read(ctx, stream) })
	g.Go(func() error {
		<-ctx.Done()
		return stream.Reset() // unblocks the other two
	})
	return g.Wait()
}

// open opens a stream, unless the image is complete before it has.
func (s *session) open(ctx context.Context) (Stream, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.f.dial, cancel)()
	return s.f.x.open(ctx, s.peer)
}

// write says what is here, and asks. When the image is complete it says so and
// closes the stream.
func (s *session) write(ctx context.Context, stream Stream) error {
	w := bufio.NewWriter(stream)
	patience := stallTimeout
	put := func(f wire.Frame) error {
		if err := stream.SetWriteDeadline(time.Now().Add(patience)); err != nil {
			return err
		}
		return wire.Write(w, f)
	}
	store := s.f.store
	var gathered *time.Timer // until a seed hears what is new; nil is nothing
	told := store.Have()
	tellSeed := func() error {
		if gathered == nil {
			return nil
		}
		gathered.Stop()
		gathered = nil
		return announceDiff(store.Have(), &told, put)
	}
	if err := put(wire.Hello{Format: wire.Format, Manifest: store.Digest(), Have: told.Trim()}); err != nil {
		return err
	}
	for {
		if len(s.outbox) == 0 { // else the next goes with it: that a piece is here, and what to send now
			if err := w.Flush(); err != nil {
				return err
			}
		}
		var due <-chan time.Time
		if gathered != nil {
			due = gathered.C
		}
		select {
		case <-s.news:
			if s.seed.Load() && gathered == nil {
				gathered = time.NewTimer(s.f.x.seedNews())
			}
		case <-due:
			if err := tellSeed(); err != nil {
				return err
			}
		case f := <-s.outbox:
			if f, ok := f.(wire.Have); ok {
				for _, i := range f.Pieces {
					told = told.With(int(i))
				}
			}
			if err := errors.Join(put(f), tellSeed()); err != nil {
				return err
			}
		case <-s.f.done:
			patience = announceTimeout
			var last error
			if s.seed.Load() {
				last = announceDiff(store.Have(), &told, put)
			}
			return errors.Join(errOver, last, w.Flush(), stream.Close())
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// read takes what the member says and sends.
func (s *session) read(ctx context.Context, stream Stream) error {
	r := wire.NewReader(expecting{bufio.NewReaderSize(meteredReader{ctx, stream, s.f.x.downShaper, s.touch}, shortFrames), stream})
	hello, err := readHello(stream, r)
	if err != nil {
		return err
	}
	if hello.Manifest != s.f.h.digest {
		return fmt.Errorf("%w: answers for another image", errProtocol)
	}
	if hello.Seed {
		s.seed.Store(true)
		defer s.f.h.subscribe(s.news)()
		notify(s.news)
	}
	err = s.emit(ctx, func(f *fetch) error {
		s.useful = true
		f.nextLookup = time.Time{} // there is room to open the next
		f.plan.Join(peerOf(s.peer), hello.Have, hello.Seed)
		f.plan.SetPipeline(peerOf(s.peer), s.pipelineFrom(stream))
		return nil
	})
	if err != nil {
		return err
	}
	in := &incoming{s: s, stream: stream, limit: frameLimit{pieces: len(s.f.h.pieces)}, holds: hello.Have.Clone()}
	r.Place = func(chunk uint32, bytes int) []byte {
		in.begin(ctx, chunk)
		return in.place(int(chunk), bytes)
	}
	s.f.h.setHolds(peerOf(s.peer), in.holds)
	defer s.f.h.setHolds(peerOf(s.peer), nil)
	for err == nil {
		var f wire.Frame
		if f, err = r.Read(); err == nil {
			err = in.frame(ctx, f)
		}
	}
	return errors.Join(err, in.flush(ctx))
}

// frame takes one frame.
func (in *incoming) frame(ctx context.Context, f wire.Frame) error {
	if err := in.limit.check(f); err != nil {
		return err
	}
	s, peer := in.s, peerOf(in.s.peer)
	switch f.(type) {
	case wire.Refuse, wire.Sent: // the end of a piece
		if err := in.end(ctx); err != nil {
			return err
		}
	}
	switch f := f.(type) {
	case wire.Have:
		for _, i := range f.Pieces {
			in.holds = in.holds.With(int(i))
		}
		s.f.h.setHolds(peer, in.holds)
		return s.emit(ctx, func(x *fetch) error { x.plan.Has(peer, f.Pieces); return nil })
	case wire.Soon:
		return s.emit(ctx, func(x *fetch) error { x.plan.Soon(peer, f.Pieces); return nil })
	case wire.Lost:
		for _, i := range f.Pieces {
			in.holds = in.holds.Without(int(i))
			s.cancel(int(i), false) // its refusal may come before the schedule has told it to stop
		}
		s.f.h.setHolds(peer, in.holds)
		return s.emit(ctx, func(x *fetch) error { x.plan.Lacks(peer, f.Pieces); return nil })
	case wire.Offer:
		return s.emit(ctx, func(x *fetch) error { x.plan.Offered(peer, int(f.Piece)); return nil })
	case wire.Refuse:
		if _, ok := s.pieceEnded(int(f.Piece)); !ok {
			return fmt.Errorf("%w: refuses piece %d, which nobody asked for", errProtocol, f.Piece)
		}
		if !s.refusal(int(f.Piece)) {
			return fmt.Errorf("%w: %d pieces in a row", errFalseHave, maxRefused)
		}
		return s.emit(ctx, func(x *fetch) error { x.plan.Refused(peer, int(f.Piece)); return nil })
	case wire.Sent:
		s.f.x.rates.got(s.peer, in.came, s.lap())
		if left, ok := s.pieceEnded(int(f.Piece)); !ok || left > 0 {
			return fmt.Errorf("%w: says that piece %d was sent, but it was not", errProtocol, f.Piece)
		}
		s.markDelivered()
		pipeline := s.pipelineFrom(in.stream)
		return s.emit(ctx, func(x *fetch) error {
			x.plan.SetPipeline(peer, pipeline)
			x.pieceSent(s.peer, int(f.Piece))
			return nil
		})
	case wire.Data:
		return in.data(ctx, f)
	}
	return fmt.Errorf("%w: sends %T to a fetcher", errProtocol, f)
}
