package artifacts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/wire"
)

const (
	// batchBytes limits how much a session buffers before it verifies and writes the data, and how
	// much a server reads at once. It holds enough chunks to hash them in parallel.
	batchBytes = 1 << 20
	// batchTime is the largest gap between chunks at which they are batched, and also the maximum
	// age of a batch. A link of 10 Mbit/s is too slow for batching, so each chunk is verified and
	// written as soon as it arrives.
	batchTime = 50 * time.Millisecond
	// fastPieceTime replaces batchTime after a piece that arrived at a rate of at least batchBytes
	// per fastPieceTime. That keeps a pause between pieces, or a busy CPU, from making a fast link
	// look slow.
	fastPieceTime = 200 * time.Millisecond
)

// incoming receives the chunks of one session. On a fast link, it verifies and writes consecutive
// chunks in batches, which costs a third less CPU time. A chunk is never announced before it is
// written.
type incoming struct {
	s       *session
	stream  Stream
	limit   frameLimit
	raw     []byte          // the decoder's buffer
	holds   manifest.Bitmap // pieces that the peer has announced
	inPiece bool            // a piece has started and has not ended yet

	// batch holds consecutive chunks that are not written yet, or is nil. Its capacity covers a
	// whole number of chunks and is at most batchBytes. Its memory belongs to lease, or to own if
	// lease is nil.
	batch   []byte
	lease   *lease
	own     []byte
	scratch []byte // receives chunks that cannot be appended to batch

	first int       // the chunk at the start of batch
	next  int       // the chunk that would extend batch
	since time.Time // when the first chunk of batch arrived
	last  time.Time // when the latest chunk arrived

	lastWait time.Duration // how long the latest chunk took to arrive

	began      time.Time // when the current piece started
	pieceBytes int       // bytes received of the current piece
	fastPiece  bool      // the previous piece arrived quickly; see fastPieceTime
}

// begin is called when a chunk starts to arrive. It notifies the scheduler if the chunk is the
// first of a piece.
func (in *incoming) begin(ctx context.Context, chunk uint32) {
	if in.inPiece {
		return
	}
	piece, now := in.s.f.h.pieceOf(int(chunk)), time.Now()
	in.inPiece, in.began, in.pieceBytes = true, now, 0
	// An error means that the session has ended, which the next read reports too.
	_ = in.s.emit(ctx, func(f *fetch) error { f.scheduler.Begun(peerOf(in.s.peer), piece, now); return nil })
}

// end is called when the peer ends a piece, whether the piece is complete or not.
func (in *incoming) end(ctx context.Context) error {
	if in.inPiece {
		in.fastPiece = in.pieceBytes > 0 && in.last.Sub(in.began) < fastPieceTime*time.Duration(in.pieceBytes)/batchBytes
	}
	in.inPiece = false
	return in.flush(ctx)
}

// place returns a buffer of the given size into which the caller reads chunk n. Consecutive chunks
// are collected in a batch, so that they are verified and written together. If chunk n can extend
// the current batch, the returned buffer is the batch's spare capacity.
func (in *incoming) place(n, bytes int) []byte {
	if len(in.batch) == 0 && in.s.f.h.pieceOf(n) >= 0 {
		in.open(n)
	}
	if n == in.next && bytes <= len(in.spare()) {
		return in.spare()[:bytes]
	}
	in.scratch = slices.Grow(in.scratch[:0], bytes)
	return in.scratch[:bytes]
}

func (in *incoming) spare() []byte { return in.batch[len(in.batch):cap(in.batch)] }

// open starts an empty batch, a buffer of consecutive chunks, at chunk n. If the link is fast, the
// batch also has capacity for the following chunks of the piece. If other members download from
// this node, the batch is allocated in the cache of recent chunks.
func (in *incoming) open(n int) {
	if in.batch != nil && in.first == n {
		return
	}
	in.close(0)
	f := in.s.f
	p, bytes := f.h.pieces[f.h.pieceOf(n)], int(f.h.chunks[n].Bytes)
	for _, c := range f.h.chunks[n+1 : p.First+p.Count] {
		if !in.fastPiece && in.lastWait >= batchTime || bytes+int(c.Bytes) > batchBytes {
			break
		}
		bytes += int(c.Bytes)
	}
	if f.h.hasDownloaders() {
		in.lease, in.batch = f.recentChunks.lease(bytes)
	}
	if in.lease == nil {
		in.own = slices.Grow(in.own, bytes)
		in.batch = in.own[:0:bytes]
	}
	in.first, in.next = n, n
}

// close ends the current batch of chunks. The parameter held is the number of chunks at the start
// of the batch that were verified and written.
func (in *incoming) close(held int) {
	if in.lease != nil {
		in.s.f.recentChunks.commit(in.lease, in.first, in.s.f.h.chunks[in.first:][:held])
	}
	in.lease, in.batch = nil, nil
}

// data adds one received chunk to the current batch. Verification of the chunk may be postponed
// until a later flush.
func (in *incoming) data(ctx context.Context, d wire.Data) error {
	s, n := in.s, int(d.Chunk)
	asked, ok := s.chunkArrived(n)
	if !ok {
		return fmt.Errorf("%w: sent chunk %d, which was not requested", errProtocol, n)
	}
	s.f.x.rates.addFlow(s.peer, 0, len(d.Bytes))
	if s.f.store.HasChunk(n) {
		return nil // received from another peer in the meantime
	}
	data, err := s.f.x.codec.decode(d, int(s.f.h.chunks[n].Bytes), &in.raw)
	if err != nil {
		return errors.Join(&wrongChunk{n}, in.flush(ctx))
	}
	now := time.Now()
	fast, longest := now.Sub(in.last) < batchTime, batchTime
	if in.pieceBytes += len(d.Bytes); in.fastPiece {
		fast, longest = true, fastPieceTime
	}
	in.lastWait, in.last = min(now.Sub(in.last), now.Sub(asked), stallTimeout), now
	if n != in.next { // data was therefore not read into the batch
		if err := in.flush(ctx); err != nil {
			return err
		}
	}
	first := len(in.batch) == 0
	if first {
		in.open(n)
		in.since = now
	}
	if room := in.spare(); &room[0] != &data[0] { // skipped if place has read it there already
		copy(room, data)
	}
	in.batch, in.next = in.batch[:len(in.batch)+len(data)], n+1
	if first && !fast || len(in.spare()) == 0 || now.Sub(in.since) >= longest {
		return in.flush(ctx)
	}
	return nil
}

// flush verifies and writes the batch.
func (in *incoming) flush(ctx context.Context) error {
	if len(in.batch) == 0 {
		in.close(0)
		return nil
	}
	f := in.s.f
	held, err := f.store.WriteRun(in.first, in.batch)
	in.close(held)
	if last := in.first + held - 1; held > 0 && f.h.hasDownloaders() {
		in.forward(last, int(f.h.chunks[last].Bytes))
	}
	switch {
	case errors.Is(err, manifest.ErrDigest):
		return &wrongChunk{in.first + held}
	case err != nil:
		return in.s.emit(ctx, func(*fetch) error { return err }) // ends the fetch
	}
	return nil
}
