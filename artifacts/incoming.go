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
	// batchBytes bounds what a session gathers before it is verified and written, and what a server
	// reads at once: enough chunks to be hashed side by side.
	batchBytes = 1 << 20
	// batchTime is how soon after each other chunks must come to be gathered, and how long
	// that may take. A link of 10 Mbit/s is too slow for it: there, whatever has come is
	// verified and written at once.
	batchTime = 50 * time.Millisecond
	// fastPieceTime takes its place after a piece that came at a rate of batchBytes in this time: a pause
	// before the next, or of a busy processor, does not make a link slow.
	fastPieceTime = 200 * time.Millisecond
)

// incoming takes the chunks of one session. On a fast link chunks that follow each other
// are verified and written together, for that costs a third less; nothing is told to
// anybody before it is written.
type incoming struct {
	s       *session
	stream  Stream
	limit   frameLimit
	raw     []byte          // the decoder's buffer
	holds   manifest.Bitmap // what the peer says that it has
	flowing bool            // a piece has begun, and none has ended since

	// batch is chunks that are not written yet, one after the other, with room for whole chunks that
	// follow; at most batchBytes. It lies in lease, or without one in own; nil is none.
	batch []byte
	lease *lease
	own   []byte
	aside []byte // what is read into that cannot join the batch

	first int       // the chunk at the start of batch
	next  int       // the chunk that would follow
	since time.Time // when the first of batch came
	last  time.Time // when a chunk came last

	took time.Duration // how long the last chunk was waited for

	began     time.Time // when the piece began that is flowing
	came      int       // bytes of it
	fastPiece bool      // the last one came fast; see fastPieceTime
}

// begin is told that a chunk begins to come, and tells the schedule if a piece does.
func (in *incoming) begin(ctx context.Context, chunk uint32) {
	if in.flowing {
		return
	}
	piece, now := in.s.f.h.pieceOf(int(chunk)), time.Now()
	in.flowing, in.began, in.came = true, now, 0
	// An error says that the session is over, and so will the next read.
	_ = in.s.emit(ctx, func(f *fetch) error { f.plan.Begun(peerOf(in.s.peer), piece, now); return nil })
}

// end is told that a piece has ended, whole or not.
func (in *incoming) end(ctx context.Context) error {
	if in.flowing {
		in.fastPiece = in.came > 0 && in.last.Sub(in.began) < fastPieceTime*time.Duration(in.came)/batchBytes
	}
	in.flowing = false
	return in.flush(ctx)
}

// place is where so many bytes of chunk n are read to: behind the batch, if they can join it.
func (in *incoming) place(n, bytes int) []byte {
	if len(in.batch) == 0 && in.s.f.h.pieceOf(n) >= 0 {
		in.open(n)
	}
	if n == in.next && bytes <= len(in.room()) {
		return in.room()[:bytes]
	}
	in.aside = slices.Grow(in.aside[:0], bytes)
	return in.aside[:bytes]
}

func (in *incoming) room() []byte { return in.batch[len(in.batch):cap(in.batch)] }

// open makes the empty batch begin with chunk n. On a fast link it has room for those that follow in
// the piece. It lies among the recent chunks if others fetch from here.
func (in *incoming) open(n int) {
	if in.batch != nil && in.first == n {
		return
	}
	in.close(0)
	f := in.s.f
	p, bytes := f.h.pieces[f.h.pieceOf(n)], int(f.h.chunks[n].Bytes)
	for _, c := range f.h.chunks[n+1 : p.First+p.Count] {
		if !in.fastPiece && in.took >= batchTime || bytes+int(c.Bytes) > batchBytes {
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

// close ends the batch, of whose chunks the first so many are verified.
func (in *incoming) close(held int) {
	if in.lease != nil {
		in.s.f.recentChunks.settle(in.lease, in.first, in.s.f.h.chunks[in.first:][:held])
	}
	in.lease, in.batch = nil, nil
}

// data takes one chunk. What it is may be found out later, in flush.
func (in *incoming) data(ctx context.Context, d wire.Data) error {
	s, n := in.s, int(d.Chunk)
	asked, ok := s.chunkArrived(n)
	if !ok {
		return fmt.Errorf("%w: sends chunk %d, which nobody asked for", errProtocol, n)
	}
	s.f.x.rates.moved(s.peer, 0, len(d.Bytes))
	if s.f.store.HasChunk(n) {
		return nil // came from somebody else meanwhile
	}
	data, err := s.f.x.codec.unpack(d, int(s.f.h.chunks[n].Bytes), &in.raw)
	if err != nil {
		return errors.Join(&wrongChunk{n}, in.flush(ctx))
	}
	now := time.Now()
	fast, longest := now.Sub(in.last) < batchTime, batchTime
	if in.came += len(d.Bytes); in.fastPiece {
		fast, longest = true, fastPieceTime
	}
	in.took, in.last = min(now.Sub(in.last), now.Sub(asked), stallTimeout), now
	if n != in.next { // so data is not in the batch's room
		if err := in.flush(ctx); err != nil {
			return err
		}
	}
	first := len(in.batch) == 0
	if first {
		in.open(n)
		in.since = now
	}
	if room := in.room(); &room[0] != &data[0] { // see place
		copy(room, data)
	}
	in.batch, in.next = in.batch[:len(in.batch)+len(data)], n+1
	if first && !fast || len(in.room()) == 0 || now.Sub(in.since) >= longest {
		return in.flush(ctx)
	}
	return nil
}

// flush verifies and writes what was gathered.
func (in *incoming) flush(ctx context.Context) error {
	if len(in.batch) == 0 {
		in.close(0)
		return nil
	}
	f := in.s.f
	held, err := f.store.WriteRun(in.first, in.batch)
	in.close(held)
	if last := in.first + held - 1; held > 0 && f.h.hasDownloaders() {
		in.passOn(last, int(f.h.chunks[last].Bytes))
	}
	switch {
	case errors.Is(err, manifest.ErrDigest):
		return &wrongChunk{in.first + held}
	case err != nil:
		return in.s.emit(ctx, func(*fetch) error { return err }) // ends the fetch
	}
	return nil
}
