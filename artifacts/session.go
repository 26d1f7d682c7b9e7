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

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// session is the downloading end of one stream.
type session struct {
	f      *fetch
	peer   envelope.Key
	began  time.Time
	fails  int             // consecutive failures of earlier sessions with the peer
	end    func()          // cancels the session
	outbox chan wire.Frame // from fetch.run to the writer; overflowing it ends the session

	opened      bool // its stream was opened; read by the fetch once the session has ended
	established bool // the peer has responded and has the image; owned by fetch.run
	stalled     bool // ended because requested data did not arrive; owned by fetch.run
	// seed is true if the peer is a seed. Only a seed is notified of all pieces that this node
	// holds. Other peers only receive acknowledgements for the pieces they sent. If they also
	// download from this node, they learn of the other pieces on that stream.
	seed         atomic.Bool
	storeChanged chan struct{} // capacity 1: the held pieces have changed, or seed was set

	mu           sync.Mutex // guards the fields below
	pendingSince time.Time  // when pendingChunks last became non-empty
	lapped       time.Time  // when lap was last called
	lastReceived time.Time  // when bytes last arrived, or pendingSince if that is later
	// pendingChunks holds, by piece, the requested chunks that have not arrived. An entry stays
	// until the peer ends the piece with Sent or Refuse.
	pendingChunks map[int]manifest.Bitmap
	// delivered counts the pieces that the peer has sent completely. refused counts the requests
	// that it has refused since the last complete piece, except canceled requests.
	delivered, refused int
	canceled           manifest.Bitmap // pieces whose request was canceled
	abandoned          manifest.Bitmap // the subset of canceled that must stop even if already started
}

// seedAnnounceDelay returns how long this node may delay announcing new pieces to a seed, so that
// the announcement can be sent together with another frame. A seed needs the announcements to count
// the copies of each piece. Without the delay, the seed would wake up for every piece that any
// member receives. The delay is shorter than reofferAfter.
func (x *Exchange) seedAnnounceDelay() time.Duration { return min(time.Second/2, x.reofferAfter()*3/4) }

// shortFrameBytes is the size of a session's read buffer, and the largest write that counts as
// short. Chunk data bypasses the buffer and is not copied.
const shortFrameBytes = 512

// maxRefused is the number of consecutive refusals after which a peer's announcements are
// considered false. An honest peer with a failing disk retracts its pieces with Lost instead.
const maxRefused = 16

// errFalseHave means that a peer announces pieces but does not send them.
var errFalseHave = errors.New("artifacts: the peer does not send the pieces that it announced")

func newSession(f *fetch, k envelope.Key, now time.Time, end func()) *session {
	return &session{
		f: f, peer: k, began: now, fails: f.retries[k].fails, end: end,
		storeChanged: make(chan struct{}, 1), outbox: make(chan wire.Frame, 4*(schedule.PerPeer+schedule.MaxPipeline)), pendingChunks: map[int]manifest.Bitmap{},
	}
}

// wrongChunk is the error for a chunk that fails verification.
type wrongChunk struct{ chunk int }

func (e *wrongChunk) Error() string {
	return fmt.Sprintf("artifacts: chunk %d failed its checksum", e.chunk)
}

// expect records that the given chunks of a piece were requested.
func (s *session) expect(piece int, chunks manifest.Bitmap) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pendingChunks) == 0 {
		s.lastReceived = time.Now()
		s.pendingSince = s.lastReceived
	}
	s.pendingChunks[piece] = chunks.Clone()
	s.canceled, s.abandoned = s.canceled.Without(piece), s.abandoned.Without(piece)
}

// cancel records that the request for a piece was canceled. If the peer then refuses the piece, the
// refusal does not count as a fault.
func (s *session) cancel(piece int, evenIfBegun bool) {
	s.mu.Lock()
	s.canceled = s.canceled.With(piece)
	if evenIfBegun {
		s.abandoned = s.abandoned.With(piece)
	}
	s.mu.Unlock()
	if evenIfBegun {
		s.f.h.endArrival(piece, s)
	}
}

// refusal records a refused request. It returns false if the peer has reached maxRefused.
func (s *session) refusal(piece int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.canceled.Has(piece) {
		s.refused++
	}
	return s.refused < maxRefused
}

// markDelivered records that the peer has sent a complete piece.
func (s *session) markDelivered() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delivered++
	s.refused = 0
}

// lap returns how much of the time since the previous call was spent with requests outstanding, and
// starts a new interval.
func (s *session) lap() time.Duration {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	d := min(now.Sub(s.pendingSince), now.Sub(s.lapped))
	s.lapped = now
	return d
}

// hasDelivered reports whether the peer has sent at least one complete piece.
func (s *session) hasDelivered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.delivered > 0
}

// chunkArrived removes a chunk from the set of outstanding chunks. It returns the time since which
// requests have been outstanding without interruption. ok is false if the chunk was not
// outstanding.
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
	return s.pendingSince, true
}

// pendingBytes returns how many requested bytes of a piece have not arrived. wanted is false if the
// request was abandoned.
func (s *session) pendingBytes(piece int) (bytes int, wanted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.pendingChunks[piece].All() {
		bytes += int(s.f.h.chunks[s.f.h.pieces[piece].First+k].Bytes)
	}
	return bytes, !s.abandoned.Has(piece)
}

// pendingPieces returns the requested pieces that the peer has not ended yet.
func (s *session) pendingPieces() (pieces manifest.Bitmap) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for piece := range s.pendingChunks {
		pieces = pieces.With(piece)
	}
	return pieces
}

// pieceEnded records that the peer has ended a piece with Sent or Refuse. It returns how many
// requested chunks did not arrive. ok is false if the piece was not requested.
func (s *session) pieceEnded(piece int) (left int, ok bool) {
	s.f.h.endArrival(piece, s)
	s.mu.Lock()
	defer s.mu.Unlock()
	chunks, ok := s.pendingChunks[piece]
	delete(s.pendingChunks, piece)
	return chunks.Count(), ok
}

// lastActivity returns when bytes last arrived, and whether any request is outstanding.
func (s *session) lastActivity() (at time.Time, pending bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastReceived, len(s.pendingChunks) > 0
}

// touch records that bytes have arrived.
func (s *session) touch() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastReceived = time.Now()
}

// send queues a frame for the writer. A full queue means that the writer is stuck, so the session
// ends.
func (s *session) send(f wire.Frame) {
	select {
	case s.outbox <- f:
	default:
		s.end()
	}
}

// emit passes an event to the fetch's goroutine.
func (s *session) emit(ctx context.Context, apply func(*fetch) error) error {
	select {
	case s.f.events <- apply:
		return nil
	case <-s.f.done:
		return errDone
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run downloads from one member until the stream ends or ctx is canceled. The first parameter is
// the context of the whole fetch, whereas ctx applies only to this session.
func (s *session) run(all, ctx context.Context) {
	err := s.exchange(ctx)
	for _, piece := range s.pendingPieces().All() {
		s.f.h.endArrival(piece, s)
	}
	// An error means that the fetch has ended.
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
		return stream.Reset() // unblocks the reader and the writer
	})
	return g.Wait()
}

// open opens a stream to the peer. It gives up if the image is completed first.
func (s *session) open(ctx context.Context) (Stream, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.f.dial, cancel)()
	return s.f.x.open(ctx, s.peer)
}

// write sends the Hello, requests and announcements. When the image is complete, it sends the final
// announcement and closes the stream.
func (s *session) write(ctx context.Context, stream Stream) error {
	w := bufio.NewWriter(stream)
	timeout := stallTimeout
	put := func(f wire.Frame) error {
		if err := stream.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		return wire.Write(w, f)
	}
	store := s.f.store
	var announceTimer *time.Timer // delays announcements to a seed; nil if none is pending
	told := store.Have()
	announceToSeed := func() error {
		if announceTimer == nil {
			return nil
		}
		announceTimer.Stop()
		announceTimer = nil
		return announceDiff(store.Have(), &told, put)
	}
	if err := put(wire.Hello{Format: wire.Format, Manifest: store.Digest(), Have: told.Trim()}); err != nil {
		return err
	}
	for {
		if len(s.outbox) == 0 { // otherwise coalesce, typically an acknowledgement and the next request
			if err := w.Flush(); err != nil {
				return err
			}
		}
		var due <-chan time.Time
		if announceTimer != nil {
			due = announceTimer.C
		}
		select {
		case <-s.storeChanged:
			if s.seed.Load() && announceTimer == nil {
				announceTimer = time.NewTimer(s.f.x.seedAnnounceDelay())
			}
		case <-due:
			if err := announceToSeed(); err != nil {
				return err
			}
		case f := <-s.outbox:
			if f, ok := f.(wire.Have); ok {
				for _, i := range f.Pieces {
					told = told.With(int(i))
				}
			}
			if err := errors.Join(put(f), announceToSeed()); err != nil {
				return err
			}
		case <-s.f.done:
			timeout = announceTimeout
			var last error
			if s.seed.Load() {
				last = announceDiff(store.Have(), &told, put)
			}
			return errors.Join(errDone, last, w.Flush(), stream.Close())
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// read processes the peer's frames until the stream ends.
func (s *session) read(ctx context.Context, stream Stream) error {
	r := wire.NewReader(expectReader{bufio.NewReaderSize(meteredReader{ctx, stream, s.f.x.downShaper, s.touch}, shortFrameBytes), stream})
	hello, err := readHello(stream, r)
	if err != nil {
		return err
	}
	if hello.Manifest != s.f.h.digest {
		return fmt.Errorf("%w: responded for a different image", errProtocol)
	}
	if hello.Seed {
		s.seed.Store(true)
		defer s.f.h.subscribe(s.storeChanged)()
		async.Signal(s.storeChanged)
	}
	err = s.emit(ctx, func(f *fetch) error {
		s.established = true
		f.nextLookup = time.Time{} // another session may be opened now
		f.scheduler.Join(peerOf(s.peer), hello.Have, hello.Seed)
		f.scheduler.SetCost(peerOf(s.peer), f.x.cfg.Costs.Cost(s.peer))
		f.scheduler.SetPipeline(peerOf(s.peer), s.pipelineFrom(stream))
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

// frame processes one frame.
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
		return s.emit(ctx, func(x *fetch) error { x.scheduler.Has(peer, f.Pieces); return nil })
	case wire.Soon:
		return s.emit(ctx, func(x *fetch) error { x.scheduler.Soon(peer, f.Pieces); return nil })
	case wire.Lost:
		for _, i := range f.Pieces {
			in.holds = in.holds.Without(int(i))
			s.cancel(int(i), false) // the refusal may arrive before the scheduler cancels the request
		}
		s.f.h.setHolds(peer, in.holds)
		return s.emit(ctx, func(x *fetch) error { x.scheduler.Lacks(peer, f.Pieces); return nil })
	case wire.Offer:
		return s.emit(ctx, func(x *fetch) error { x.scheduler.Offered(peer, int(f.Piece)); return nil })
	case wire.Refuse:
		if _, ok := s.pieceEnded(int(f.Piece)); !ok {
			return fmt.Errorf("%w: refused piece %d, which was not requested", errProtocol, f.Piece)
		}
		if !s.refusal(int(f.Piece)) {
			return fmt.Errorf("%w: %d pieces in a row", errFalseHave, maxRefused)
		}
		return s.emit(ctx, func(x *fetch) error { x.scheduler.Refused(peer, int(f.Piece)); return nil })
	case wire.Sent:
		s.f.x.rates.received(s.peer, in.pieceBytes, s.lap())
		if left, ok := s.pieceEnded(int(f.Piece)); !ok || left > 0 {
			return fmt.Errorf("%w: reported piece %d as sent, but did not send it", errProtocol, f.Piece)
		}
		s.markDelivered()
		pipeline := s.pipelineFrom(in.stream)
		return s.emit(ctx, func(x *fetch) error {
			x.scheduler.SetPipeline(peer, pipeline)
			x.pieceSent(s.peer, int(f.Piece))
			return nil
		})
	case wire.Data:
		return in.data(ctx, f)
	}
	return fmt.Errorf("%w: sent message %T, which is not valid for an uploading peer", errProtocol, f)
}
