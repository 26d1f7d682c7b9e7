package artifacts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// A server's writer tells the other side what is here and sends what it asked for,
// one piece after the other; between chunks it passes on what is new.

// gatherTime is how long a node that is busy sending keeps what is new to itself.
const gatherTime = 150 * time.Millisecond

// write says what is here and sends what is asked for.
func (v *server) write(ctx context.Context) error {
	v.announcedHave = v.h.have()
	err := v.send(wire.Hello{Format: wire.Format, Manifest: v.h.digest, Have: v.announcedHave.Trim(), Seed: v.x.cfg.Seed})
	if err != nil {
		return err
	}
	notify(v.wake) // offers may have been made before
	for {
		select {
		case <-v.wake:
		case <-v.h.gone:
			return errOver
		case <-v.replaced:
			return errOver
		case <-v.evicted:
			return errOver
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := v.announce(); err != nil {
			return err
		}
		for a, ok := v.first(); ok; a, ok = v.first() {
			if err := v.piece(ctx, a); err != nil {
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

// put is send for frames that may wait for the next send, or Flush.
func (v *server) put(f wire.Frame) error { return v.w.put(f) }

// announce announces what came, went and is offered since the last time, and ends what is
// no longer wanted. The caller flushes: between the chunks of a piece, a frame of its
// own for each piece that came would cost more than the wait for the next chunk.
func (v *server) announce() error {
	for _, piece := range v.drop() {
		if err := v.put(wire.Refuse{Piece: piece}); err != nil {
			return err
		}
	}
	offers := v.h.outstanding(peerOf(v.peer)) // before what is here: an offer is of that
	soon := v.h.getCrossing()                 // before as well: what has come is told as such
	here := v.gather(v.h.worthTelling(peerOf(v.peer), v.h.announceable(), v.announcedHave))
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

// gather is what of the pieces here is told now. While others wait for a send slot, to be asked for more is
// of no use: what is new goes with the next chunk, or after gatherTime, for each packet wakes somebody.
func (v *server) gather(here manifest.Bitmap) manifest.Bitmap {
	fresh := here.Minus(v.announcedHave)
	switch {
	case fresh.Count() == 0 || v.w.pending() || v.x.cfg.Seed || !v.x.sendSlots.crowded():
	case v.gathering.IsZero():
		v.gathering = time.Now()
		time.AfterFunc(gatherTime, func() { notify(v.wake) })
		fallthrough
	case time.Since(v.gathering) < gatherTime:
		return here.Minus(fresh)
	}
	v.gathering = time.Time{}
	return here
}

// announceCrossing says what is on its way here from another partition, and what no
// longer is though it has not come.
func (v *server) announceCrossing(soon manifest.Bitmap) error {
	if len(soon) == 0 && len(v.announcedCrossing) == 0 {
		return nil
	}
	soon = soon.Minus(v.announcedHave)
	lost, fresh := v.announcedCrossing.Minus(soon).Minus(v.announcedHave), soon.Minus(v.announcedCrossing)
	v.announcedCrossing = soon
	if err := list(lost, asLost, v.put); err != nil {
		return err
	}
	return list(fresh, func(pieces []uint32) wire.Frame { return wire.Soon{Pieces: pieces} }, v.put)
}

// announceDiff sends the difference of now and told, and brings told up to now.
func announceDiff(now manifest.Bitmap, told *manifest.Bitmap, send func(wire.Frame) error) error {
	lost, fresh := told.Minus(now), now.Minus(*told)
	*told = now
	if err := list(lost, asLost, send); err != nil {
		return err
	}
	return list(fresh, func(pieces []uint32) wire.Frame { return wire.Have{Pieces: pieces} }, send)
}

// list sends as many frames as it takes to name these pieces; none if there are none.
func list(pieces manifest.Bitmap, frame func([]uint32) wire.Frame, send func(wire.Frame) error) error {
	var all []uint32
	for _, i := range pieces.All() {
		all = append(all, uint32(i))
	}
	for part := range slices.Chunk(all, wire.MaxHave) {
		if err := send(frame(part)); err != nil {
			return err
		}
	}
	return nil
}

func asLost(pieces []uint32) wire.Frame { return wire.Lost{Pieces: pieces} }

// piece sends the chunks that were asked for; between two of them it passes on what
// is new, for a piece may take long.
func (v *server) piece(ctx context.Context, a ask) error {
	end, err := v.awaitSendSlot(ctx)
	defer func() { end() }()
	if err != nil {
		return err
	}
	defer v.readAhead.release()
	p := v.h.pieces[a.Piece]
	v.h.offer(func(o *schedule.Offers) { o.Asked(peerOf(v.peer), int(a.Piece)) })
	began, bytes := time.Now(), 0
	asked := a.Chunks.All()
	for i, k := range asked {
		if !v.begin() {
			return v.end(wire.Refuse{Piece: a.Piece})
		}
		n := p.First + k
		if here, err := v.awaitChunk(ctx, int(a.Piece), n); err != nil {
			return err
		} else if !here {
			return v.takeBack(a.Piece)
		}
		data, err := v.readAhead.next(v.h, n, n+consecutive(asked[i:]))
		if err != nil {
			return v.unreadable(a, n, err)
		}
		d := wire.Data{Chunk: uint32(n)}
		d.Encoding, d.Bytes = v.packer.pack(data)
		v.h.count(len(data), len(d.Bytes))
		if err := v.put(d); err != nil { // the next chunk, or the end, takes along what is left of it
			return err
		}
		bytes += len(d.Bytes)
		v.x.rates.moved(v.peer, len(d.Bytes), 0)
		select {
		case <-v.wake:
			if err := v.announce(); err != nil {
				return err
			}
		case <-v.h.gone:
			return errOver
		case <-v.replaced:
			return errOver
		default:
		}
	}
	v.awaitAck(unackedPiece{a.Piece, bytes, began, end})
	end = func() {} // it is the receiver who ends it
	return v.end(wire.Sent{Piece: a.Piece})
}

// awaitSendSlot waits until v may send its first ask, or it is canceled. end must be
// called in any case.
func (v *server) awaitSendSlot(ctx context.Context) (end func(), err error) {
	come, end := v.x.sendSlots.acquire()
	for {
		select {
		case <-come:
			return end, nil
		case <-v.wake:
			if err := errors.Join(v.announce(), v.w.Flush()); err != nil {
				return end, err
			}
			if a, _ := v.first(); a.canceled {
				return end, nil
			}
		case <-v.h.gone:
			return end, errOver
		case <-v.replaced:
			return end, errOver
		case <-ctx.Done():
			return end, ctx.Err()
		}
	}
}

// unreadable answers for a chunk that is not here, or damaged on our disk: we are not
// the liar, so we do not send it. If the store still vouches for it, something else
// is wrong here, and the other side had better come back later.
func (v *server) unreadable(a ask, n int, err error) error {
	v.x.cfg.Log.Warn("chunk not served", "chunk", n, "peer", v.peer.Short(), "err", err)
	if v.h.hasChunk(n) {
		return fmt.Errorf("read chunk %d: %w", n, err)
	}
	v.h.changed()
	return v.takeBack(a.Piece)
}
