package artifacts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// A server's writer goroutine announces the held pieces and sends the requested ones in order.
// Between chunks, it also announces newly available pieces.

// announceDelay is how long a node that is busy uploading may delay announcements to batch them.
const announceDelay = 150 * time.Millisecond

// write sends announcements and requested pieces until the stream ends.
func (v *server) write(ctx context.Context) error {
	v.announcedHave = v.h.have()
	err := v.send(wire.Hello{Format: wire.Format, Manifest: v.h.digest, Have: v.announcedHave.Trim(), Seed: v.x.cfg.Seed})
	if err != nil {
		return err
	}
	async.Signal(v.wake) // offers may already be waiting
	for {
		select {
		case <-v.wake:
		case <-v.h.gone:
			return errDone
		case <-v.replaced:
			return errDone
		case <-v.evicted:
			return errDone
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := v.announce(); err != nil {
			return err
		}
		for a, ok := v.firstRequest(); ok; a, ok = v.firstRequest() {
			if err := v.sendPiece(ctx, a); err != nil {
				return err
			}
		}
		if err := v.w.Flush(); err != nil {
			return err
		}
	}
}

func (v *server) send(f wire.Frame) error {
	if err := v.put(f); err != nil {
		return err
	}
	return v.w.Flush()
}

// put writes a frame like server.send, but the frame may stay buffered until the next call of send
// or Flush.
func (v *server) put(f wire.Frame) error { return v.w.put(f) }

// announce writes frames for the pieces that were added, lost or offered since the last call. It
// also writes a Refuse frame for each canceled request. announce does not flush, and leaves that to
// the caller. While a piece is being sent, it is cheaper to send the announcements with the next
// chunk than in packets of their own.
func (v *server) announce() error {
	for _, piece := range v.dropCanceled() {
		if err := v.put(wire.Refuse{Piece: piece}); err != nil {
			return err
		}
	}
	offers := v.h.outstanding(peerOf(v.peer)) // read before the held pieces, which must include the offers
	soon := v.h.getCrossing()                 // likewise, so that a completed piece is announced as held
	here := v.batchAnnouncements(v.h.piecesToAnnounce(peerOf(v.peer), v.h.announceable(), v.announcedHave))
	if err := announceDiff(here, &v.announcedHave, v.put); err != nil {
		return err
	}
	if err := v.announceCrossing(soon); err != nil {
		return err
	}
	fresh := offers.Minus(v.announcedOffers).All()
	v.announcedOffers = offers
	for _, i := range fresh {
		if err := v.put(wire.Offer{Piece: uint32(i)}); err != nil {
			return err
		}
	}
	return nil
}

// batchAnnouncements takes the set of available pieces and returns those to announce now. Normally
// it returns all of them. While streams are waiting for a send slot, it holds back new pieces until
// the next chunk is sent or announceDelay has passed. Announcing them sooner would only attract
// requests that cannot be served yet, and each extra packet wakes its receiver.
func (v *server) batchAnnouncements(here manifest.Bitmap) manifest.Bitmap {
	fresh := here.Minus(v.announcedHave)
	switch {
	case fresh.Count() == 0 || v.w.pending() || v.x.cfg.Seed || !v.x.sendSlots.contended():
	case v.delayedSince.IsZero():
		v.delayedSince = time.Now()
		time.AfterFunc(announceDelay, func() { async.Signal(v.wake) })
		fallthrough
	case time.Since(v.delayedSince) < announceDelay:
		return here.Minus(fresh)
	}
	v.delayedSince = time.Time{}
	return here
}

// announceCrossing announces the pieces that this node is downloading from the other side of a
// healed network partition. If such a download has ended without completing, it retracts the
// announcement.
func (v *server) announceCrossing(soon manifest.Bitmap) error {
	if len(soon) == 0 && len(v.announcedCrossing) == 0 {
		return nil
	}
	soon = soon.Minus(v.announcedHave)
	lost, fresh := v.announcedCrossing.Minus(soon).Minus(v.announcedHave), soon.Minus(v.announcedCrossing)
	v.announcedCrossing = soon
	if err := sendPieceList(lost, asLost, v.put); err != nil {
		return err
	}
	return sendPieceList(fresh, func(pieces []uint32) wire.Frame { return wire.Soon{Pieces: pieces} }, v.put)
}

// announceDiff updates the peer's view of this node's pieces. The first argument is the current set
// of pieces, and the second points to the set that was announced so far. announceDiff sends Lost
// frames for the removed pieces and Have frames for the added pieces. It replaces the announced set
// with the current set.
func announceDiff(now manifest.Bitmap, told *manifest.Bitmap, send func(wire.Frame) error) error {
	lost, fresh := told.Minus(now), now.Minus(*told)
	*told = now
	if err := sendPieceList(lost, asLost, send); err != nil {
		return err
	}
	return sendPieceList(fresh, func(pieces []uint32) wire.Frame { return wire.Have{Pieces: pieces} }, send)
}

// sendPieceList sends the piece indexes in frames of at most wire.MaxHave entries. It sends nothing
// for an empty set.
func sendPieceList(pieces manifest.Bitmap, frame func([]uint32) wire.Frame, send func(wire.Frame) error) error {
	all := lists.Map(pieces.All(), func(i int) uint32 { return uint32(i) })
	for part := range slices.Chunk(all, wire.MaxHave) {
		if err := send(frame(part)); err != nil {
			return err
		}
	}
	return nil
}

func asLost(pieces []uint32) wire.Frame { return wire.Lost{Pieces: pieces} }

// sendPiece sends the requested chunks of a piece. A piece can take a long time, so pending
// announcements are sent between chunks.
func (v *server) sendPiece(ctx context.Context, a request) error {
	p := v.h.pieces[a.Piece]
	end, err := v.awaitSendSlot(ctx, p.Bytes)
	defer func() { end() }()
	if err != nil {
		return err
	}
	defer v.readAhead.release()
	v.h.offer(func(o *schedule.Offers) { o.Asked(peerOf(v.peer), int(a.Piece)) })
	began, bytes := time.Now(), 0
	asked := a.Chunks.All()
	for i, k := range asked {
		if !v.begin() {
			return v.finishRequest(wire.Refuse{Piece: a.Piece})
		}
		n := p.First + k
		if here, err := v.awaitChunk(ctx, int(a.Piece), n); err != nil {
			return err
		} else if !here {
			return v.retract(a.Piece)
		}
		data, err := v.readAhead.next(v.h, n, n+consecutive(asked[i:]))
		if err != nil {
			return v.unreadable(a, n, err)
		}
		d := wire.Data{Chunk: uint32(n)}
		d.Encoding, d.Bytes = v.compressor.encode(data)
		v.h.count(len(data), len(d.Bytes))
		if err := v.put(d); err != nil { // the next chunk or the final frame flushes the rest
			return err
		}
		bytes += len(d.Bytes)
		v.x.rates.addFlow(v.peer, len(d.Bytes), 0)
		select {
		case <-v.wake:
			if err := v.announce(); err != nil {
				return err
			}
		case <-v.h.gone:
			return errDone
		case <-v.replaced:
			return errDone
		default:
		}
	}
	if v.x.sendSlots.single() { // the window has kept the buffers empty
		end()
	}
	v.awaitAck(unackedPiece{a.Piece, bytes, began, end})
	end = func() {} // the receiver's acknowledgement releases the slot
	return v.finishRequest(wire.Sent{Piece: a.Piece})
}

// awaitSendSlot waits until v is granted a send slot or its first request is canceled. The caller
// must always call end.
func (v *server) awaitSendSlot(ctx context.Context, bytes int64) (end func(), err error) {
	granted, end := v.x.sendSlots.acquire(bytes)
	for {
		select {
		case <-granted:
			return end, nil
		case <-v.wake:
			if err := errors.Join(v.announce(), v.w.Flush()); err != nil {
				return end, err
			}
			if a, _ := v.firstRequest(); a.canceled {
				return end, nil
			}
		case <-v.h.gone:
			return end, errDone
		case <-v.replaced:
			return end, errDone
		case <-ctx.Done():
			return end, ctx.Err()
		}
	}
}

// unreadable handles a failure to read chunk n from the local disk. If the chunk is missing or
// corrupt, unreadable notifies the peer that this node no longer holds the piece, because the peer
// would blame this node for corrupt data. If the store still reports the chunk as held, the error
// has another cause. In that case the stream ends, and the peer retries later.
func (v *server) unreadable(a request, n int, err error) error {
	v.x.cfg.Log.Warn("cannot serve a chunk", "chunk", n, "peer", v.peer.Short(), "err", err)
	if v.h.hasChunk(n) {
		return fmt.Errorf("read chunk %d: %w", n, err)
	}
	v.h.changed()
	return v.retract(a.Piece)
}

// readBuffers pools the read buffers of servers. Most servers need none at any given time, because
// they are waiting for a send slot or have no requests.
var readBuffers = sync.Pool{New: func() any { return new([]byte) }}

// readAhead buffers up to batchBytes of the piece that a server is sending, because reading and
// hashing chunks together is cheaper. The chunks are verified when they are read and are sent soon
// afterwards.
type readAhead struct {
	first, end int     // the chunks that are in data
	data       []byte  // the unsent part of buf
	buf        *[]byte // from readBuffers; nil between pieces
}

// next returns chunk n. The result is valid until the next call. The peer has also requested the
// following chunks up to end-1, so next may read them ahead.
func (a *readAhead) next(h *servedImage, n, end int) ([]byte, error) {
	if n != a.first || a.first == a.end {
		a.first, a.end = 0, 0
		if a.buf == nil {
			a.buf = readBuffers.Get().(*[]byte)
		}
		data, last, err := h.read(n, end, *a.buf)
		if err != nil {
			return nil, err
		}
		a.first, a.end, a.data, *a.buf = n, last, data, data
	}
	chunk := a.data[:h.chunks[n].Bytes]
	a.first, a.data = n+1, a.data[len(chunk):]
	return chunk, nil
}

// release returns the buffer to the pool. It is called at the end of a piece.
func (a *readAhead) release() {
	if a.buf != nil {
		readBuffers.Put(a.buf)
	}
	*a = readAhead{}
}

// consecutive returns the length of the leading run of consecutive values in numbers, which must
// not be empty.
func consecutive(numbers []int) int {
	n := 1
	for n < len(numbers) && numbers[n] == numbers[n-1]+1 {
		n++
	}
	return n
}
