package artifacts

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// fetch is the download of one image. The goroutine that executes run owns the scheduler and the
// other mutable fields. Sessions communicate with it through events.
type fetch struct {
	x            *Exchange
	h            *servedImage
	store        Store
	scheduler    *schedule.Fetch
	events       chan func(*fetch) error // from sessions to run; unbuffered, so senders give up when run has ended
	storeChanged chan struct{}           // capacity 1: the held pieces have changed, possibly outside this fetch
	done         chan struct{}           // closed by run when the image is complete
	live         map[envelope.Key]*session
	retries      map[envelope.Key]retry // retry state of members without a session
	began        time.Time
	deferring    bool            // expensive candidates are not tried, in favor of cheaper ones
	peers        int             // the number of candidates at the last lookup, with or without a session
	nextLookup   time.Time       // when to list the candidates again
	checked      time.Time       // when checkStalls last ran
	dial         context.Context // for dials only; canceled when the image is complete
	recentChunks *recentChunks   // cache from which other downloaders are served
	bytes        int64           // bytes verified so far
	reported     int             // last reported progress, in per mille
}

// retry records when a member may be tried again and how many consecutive attempts have failed.
type retry struct {
	at          time.Time
	fails       int
	unreachable bool // the last attempt opened no stream
}

// Fetch downloads the missing pieces of a store's image from any members that have them. While it
// runs, it also serves the pieces that the store already holds. progress may be nil. Otherwise it
// is called with the verified fraction, in per mille, whenever that changes.
//
// Fetch returns nil when the image is complete and flushed. It returns ctx's error when ctx ends,
// after flushing the data received so far. It returns the store's error if a write fails. If no
// member has a missing piece, Fetch waits indefinitely.
func (x *Exchange) Fetch(ctx context.Context, s Store, progress func(permille int)) error {
	release := x.Hold(s)
	defer release()
	f := newFetch(x, x.image(s.Digest()), s)
	defer f.h.subscribe(f.storeChanged)()
	f.h.cacheRecent(f.recentChunks)
	defer f.h.cacheRecent(nil)
	defer f.h.setCrossing(nil)
	defer f.h.setUnavailable(0, false)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var complete context.CancelFunc
	f.dial, complete = context.WithCancel(ctx)
	defer complete()
	var late *time.Timer
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if err := f.run(ctx, g, progress); err != nil {
			return err
		}
		close(f.done)
		complete()
		late = time.AfterFunc(announceTimeout, cancel) // ends sessions whose peer is not reading
		return nil
	})
	err := g.Wait()
	if late != nil {
		late.Stop()
	}
	return errors.Join(err, s.Flush())
}

func newFetch(x *Exchange, h *servedImage, s Store) *fetch {
	have := s.Have()
	sizes := make([]int64, len(h.pieces))
	f := &fetch{
		x: x, h: h, store: s, reported: -1, began: time.Now(), recentChunks: newRecentChunks(h.bytes),
		events: make(chan func(*fetch) error), storeChanged: make(chan struct{}, 1), done: make(chan struct{}),
		live: map[envelope.Key]*session{}, retries: map[envelope.Key]retry{},
	}
	for i, p := range h.pieces {
		sizes[i] = p.Bytes
		if have.Has(i) {
			f.bytes += p.Bytes
		}
	}
	f.scheduler = schedule.NewFetch(sizes, have, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	if x.cfg.Self != (envelope.Key{}) {
		f.scheduler.SetSelf(peerOf(x.cfg.Self))
	}
	if retry := x.cfg.Retry; retry > DefaultRetry {
		f.scheduler.SetStarve(2 * retry)
	}
	return f
}

// run drives the scheduler until no piece is missing.
func (f *fetch) run(ctx context.Context, g *errgroup.Group, progress func(int)) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		f.report(progress)
		if f.scheduler.Done() {
			if f.reconcile(); f.scheduler.Done() {
				return nil
			}
		}
		f.checkStalls()
		f.execute(f.scheduler.Next(time.Now()))
		f.connect(ctx, g)
		f.h.setCrossing(f.scheduler.Crossing())
		f.h.setUnavailable(f.scheduler.Nowhere(), f.deferring)
		timer.Reset(f.wait())
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
		case <-f.storeChanged:
			f.reconcile()
		case k := <-f.h.newDownloaders:
			f.retryNow(k)
		case apply := <-f.events:
			if err := apply(f); err != nil {
				return err
			}
		}
	}
}

// reconcile informs the scheduler of pieces that the store has lost. A store loses a piece when it
// reads a chunk for an upload and finds that the chunk is corrupt.
func (f *fetch) reconcile() {
	have := f.store.Have()
	for i, p := range f.h.pieces {
		if f.scheduler.Holds(i) && !have.Has(i) {
			f.scheduler.Lost(i)
			f.bytes -= p.Bytes
		}
	}
}

func (f *fetch) report(progress func(int)) {
	permille := 1000
	if f.h.bytes > 0 {
		permille = int(f.bytes * 1000 / f.h.bytes)
	}
	if progress != nil && permille != f.reported {
		progress(permille)
	}
	f.reported = permille
}

// wait returns how long run may sleep if no event arrives.
func (f *fetch) wait() time.Duration {
	d := f.x.cfg.Retry
	if at := f.scheduler.Deadline(); !at.IsZero() {
		d = min(d, time.Until(at))
	}
	return max(d, time.Millisecond)
}

// retryNow may cancel the delay before the next attempt to download from member k. It is called
// when k has started to download from this node. If k was unreachable or has failed only one
// attempt, the delay is canceled. A single failure is common, because robots learn of a release at
// slightly different times and k may not have had the image yet. If k has failed repeatedly for
// other reasons, the delay remains.
func (f *fetch) retryNow(k envelope.Key) {
	if t := f.retries[k]; t.fails == 1 || t.unreachable {
		f.retries[k], f.nextLookup = retry{fails: t.fails}, time.Time{}
	}
}

// established counts the sessions whose peer has responded.
func (f *fetch) established() (n int) {
	for _, s := range f.live {
		if s.established {
			n++
		}
	}
	return n
}

// stallCheckInterval is the minimum time between stall checks. It can be coarse, because stall
// timeouts are several seconds long.
const stallCheckInterval = 50 * time.Millisecond

// checkStalls reports each peer's last activity to the scheduler. It also closes sessions that have
// outstanding requests and have received nothing for stallTimeout.
func (f *fetch) checkStalls() {
	now := time.Now()
	if now.Sub(f.checked) < stallCheckInterval {
		return
	}
	f.checked = now
	for _, s := range f.live {
		last, pending := s.lastActivity()
		f.scheduler.Heard(peerOf(s.peer), last)
		if pending && now.Sub(last) >= stallTimeout {
			s.stalled = true
			s.end()
		}
	}
}

// execute sends the requests and cancellations that the scheduler has chosen.
func (f *fetch) execute(asks []schedule.Ask) {
	for _, a := range asks {
		s := f.live[envelope.Key([]byte(a.Peer))]
		if s == nil {
			continue
		}
		if a.Abandon || a.Recall {
			s.cancel(a.Piece, a.Abandon)
			s.send(wire.Cancel{Piece: uint32(a.Piece), Waiting: a.Recall})
			continue
		}
		p := f.h.pieces[a.Piece]
		var chunks manifest.Bitmap
		for k := range p.Count {
			if !f.store.HasChunk(p.First + k) {
				chunks = chunks.With(k)
			}
		}
		if chunks.Count() == 0 { // an abandoned request has completed the piece in the meantime
			f.scheduler.Ended(a.Peer, a.Piece)
			f.pieceSent(envelope.Key{}, a.Piece)
			continue
		}
		s.expect(a.Piece, chunks)
		s.send(wire.Ask{Piece: uint32(a.Piece), Chunks: chunks})
	}
}

// pieceSent handles a Sent frame. It marks the piece as received if the store has all its chunks.
func (f *fetch) pieceSent(from envelope.Key, piece int) {
	p := f.h.pieces[piece]
	for k := range p.Count {
		if !f.store.HasChunk(p.First + k) {
			f.scheduler.Ended(peerOf(from), piece)
			return
		}
	}
	before := f.scheduler.Missing()
	f.scheduler.Got(peerOf(from), piece, time.Now())
	if s := f.live[from]; s != nil { // the acknowledgement frees the peer's send slot; see sendSlots
		s.send(wire.Have{Pieces: []uint32{uint32(piece)}})
	}
	if f.scheduler.Missing() < before {
		f.bytes += p.Bytes
		f.x.cfg.Events(PieceVerified{Image: f.h.digest, Piece: piece, From: from})
		f.h.changed()
	}
}

// sessionEnded removes a session that ended with err and schedules the next attempt.
func (f *fetch) sessionEnded(s *session, err error) {
	p := peerOf(s.peer)
	t := retry{}
	f.reportFault(s, err)
	f.scheduler.Leave(p)
	delete(f.live, s.peer)
	if !s.established || s.stalled && !s.hasDelivered() {
		t.fails = min(s.fails+1, 5)
	}
	since := time.Now()
	if t.unreachable = !s.opened; t.unreachable {
		// The time spent dialing counts towards the delay. Exponential backoff could outlast a
		// radio fade, so it applies only while there are enough other sources.
		if since = s.began; f.established() < enoughSessions {
			t.fails = 1
		}
	}
	delay := f.x.cfg.Retry << max(0, t.fails-1)
	t.at = since.Add(delay*3/4 + rand.N(delay/2+1))
	f.retries[s.peer] = t
	f.nextLookup = time.Time{}
}

// reportFault emits an event if a session ended because its peer misbehaved or stalled. A corrupt
// chunk, a protocol violation or a false announcement of a piece also counts towards a ban of the
// peer; see strike. A stall does not count, because the link may be at fault.
func (f *fetch) reportFault(s *session, err error) {
	fault := PeerFault{Image: f.h.digest, From: s.peer}
	var wrong *wrongChunk
	switch {
	case errors.As(err, &wrong):
		out := f.strike(s.peer)
		f.x.cfg.Events(ChunkRejected{Image: f.h.digest, Chunk: wrong.chunk, From: s.peer, Out: out})
		return
	case brokeProtocol(err):
		fault.Kind, fault.Out = BrokeProtocol, f.strike(s.peer)
	case errors.Is(err, errFalseHave):
		fault.Kind, fault.Out = FalseHave, f.strike(s.peer)
	case s.stalled:
		fault.Kind, err = Stalled, errStalled // the link may be at fault, so back off instead of banning
	default:
		f.x.cfg.Log.Debug("transfer ended", "peer", s.peer.Short(), "err", err)
		return
	}
	fault.Text = err.Error()
	f.x.cfg.Log.Warn("peer misbehaved during a transfer", "peer", s.peer.Short(), "kind", fault.Kind, "out", fault.Out, "err", err)
	f.x.cfg.Events(fault)
}

// strike counts one fault against the uploading member k, and reports whether k is banned as a
// result. The ban applies to this download until it ends, and to other downloads for banDuration.
func (f *fetch) strike(k envelope.Key) (out bool) {
	if out = f.scheduler.Strike(peerOf(k)); out {
		f.x.bannedSenders.ban(k, time.Now())
	}
	return out
}
