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
	limit   frameLimit
	raw     []byte          // the decoder's buffer
	holds   manifest.Bitmap // what the peer says that it has
	flowing bool            // a piece has begun, and none has ended since

	batch []byte    // chunks that are not written yet, one after the other; at most batchBytes
	first int       // the chunk at the start of run
	next  int       // the chunk that would follow
	since time.Time // when the first of run came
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
		in.fastPiece = time.Since(in.began) < fastPieceTime*time.Duration(in.came)/batchBytes
	}
	in.flowing = false
	return in.flush(ctx)
}

// place is where the bytes of the next chunk are read to: behind the batch, which they are likely to join.
func (in *incoming) place(bytes int) []byte {
	in.batch = slices.Grow(in.batch, bytes)
	return in.batch[len(in.batch):][:bytes]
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
	data, err := s.f.x.codec.unpack(d, int(s.f.store.Manifest().Chunks[n].Bytes), &in.raw)
	if err != nil {
		return errors.Join(&wrongChunk{n}, in.flush(ctx))
	}
	now := time.Now()
	fast, longest := now.Sub(in.last) < batchTime, batchTime
	if in.came += len(d.Bytes); in.fastPiece {
		fast, longest = true, fastPieceTime
	}
	in.took, in.last = min(now.Sub(in.last), now.Sub(asked), stallTimeout), now
	if len(in.batch) > 0 && (n != in.next || len(in.batch)+len(data) > batchBytes) {
		if err := in.flush(ctx); err != nil {
			return err
		}
	}
	if !fast && len(in.batch) == 0 {
		return in.take(ctx, n, n+1, data)
	}
	if len(in.batch) == 0 {
		in.first, in.since = n, now
	}
	if room := in.batch[len(in.batch):cap(in.batch)]; len(room) >= len(data) && &room[0] == &data[0] { // see place
		in.batch = in.batch[:len(in.batch)+len(data)]
	} else {
		in.batch = append(in.batch, data...)
	}
	in.next = n + 1
	if now.Sub(in.since) >= longest {
		return in.flush(ctx)
	}
	return nil
}

// flush verifies and writes what was gathered.
func (in *incoming) flush(ctx context.Context) error {
	if len(in.batch) == 0 {
		return nil
	}
	data := in.batch
	in.batch = in.batch[:0]
	return in.take(ctx, in.first, in.next, data)
}

// take verifies and writes the chunks first to end-1, of which data is the bytes.
func (in *incoming) take(ctx context.Context, first, end int, data []byte) error {
	f := in.s.f
	held, err := f.store.WriteRun(first, data)
	if held > 0 && f.h.hasDownloaders() {
		bytes := 0
		for n := first; n < first+held; n++ {
			bytes = int(f.store.Manifest().Chunks[n].Bytes)
			f.recentChunks.put(n, data[:bytes])
			data = data[bytes:]
		}
		in.passOn(first+held-1, bytes)
	}
	switch {
	case errors.Is(err, manifest.ErrDigest):
		return &wrongChunk{first + held}
	case err != nil:
		return in.s.emit(ctx, func(*fetch) error { return err }) // ends the fetch
	}
	return nil
}
