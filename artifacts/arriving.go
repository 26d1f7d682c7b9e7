package artifacts

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// A piece is passed on while it arrives (cut-through): it is announced once its first chunk is
// verified and written, and whoever asks for it gets each further chunk when that is. So a piece
// crosses a robot in the time of a chunk, and the first and the last reach everybody sooner. One
// that stops arriving is taken back with Lost. Nobody waits in a circle for long: a piece counts as
// arriving only from a chunk that is new here on, and only until its sender has said its last.
// Seeds, which count copies, hear of whole pieces only.
const (
	// arrivesWithin is how soon the rest of a piece must be expected for it to be announced: who
	// asks for it goes at the pace of this robot's source.
	arrivesWithin = 2 * time.Second
	// maxChunkWait is how long a server waits for the next chunk before it takes the piece back;
	// less than schedule.MinPatience.
	maxChunkWait = 3 * time.Second
)

// An arrival is a piece of which some chunks are here and the rest is on its way.
type arrival struct {
	from *session
	next chan struct{} // closed when a chunk has come or the arrival is over; then replaced
}

// chunksCame notes that a session has brought chunks of a piece, and has more of it to bring. soon
// says that the piece may be announced.
func (h *servedImage) chunksCame(piece int, from *session, soon bool) {
	h.mu.Lock()
	old, known := h.arriving[piece]
	if known || soon {
		h.arriving[piece] = arrival{from, make(chan struct{})}
	}
	h.mu.Unlock()
	if known {
		close(old.next)
	} else if soon {
		h.wakeServers()
	}
}

// arrivalOver notes that no more of a piece comes by a session, whether it is whole or not.
func (h *servedImage) arrivalOver(piece int, from *session) {
	h.mu.Lock()
	a, ok := h.arriving[piece]
	if ok = ok && a.from == from; ok {
		delete(h.arriving, piece)
	}
	h.mu.Unlock()
	if !ok {
		return
	}
	close(a.next)
	if !h.have().Has(piece) {
		h.wakeServers()
	}
}

// announceable is the pieces that are here or arriving. The caller owns it.
func (h *servedImage) announceable() (pieces manifest.Bitmap) {
	h.mu.Lock()
	for piece := range h.arriving { // first: a piece is here before it stops arriving
		pieces = pieces.With(piece)
	}
	h.mu.Unlock()
	return pieces.Union(h.have())
}

func (h *servedImage) arrivalOf(piece int) (a arrival, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	a, ok = h.arriving[piece]
	return a, ok
}

// awaitChunk waits for chunk n of the piece that is being sent, for as long as that arrives and is
// wanted, and reports whether the chunk is here.
func (v *server) awaitChunk(ctx context.Context, piece, n int) (here bool, err error) {
	var late <-chan time.Time
	for {
		a, arriving := v.h.arrivalOf(piece) // first: a chunk is here before that is told
		if here = v.h.hasChunk(n); here || !arriving {
			return here, nil
		}
		if asked, _ := v.first(); asked.canceled {
			return false, nil
		}
		if err := v.w.Flush(); err != nil {
			return false, err
		}
		if late == nil {
			late = time.After(maxChunkWait)
		}
		select {
		case <-a.next:
		case <-late:
			v.h.arrivalOver(piece, a.from)
			return false, nil
		case <-v.wake:
			if err := v.announce(); err != nil {
				return false, err
			}
		case <-v.h.gone:
			return false, errOver
		case <-v.replaced:
			return false, errOver
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// takeBack ends the first ask, for a piece that is not here. It is announced anew if it comes after all.
func (v *server) takeBack(piece uint32) (err error) {
	if v.announcedHave.Has(int(piece)) {
		v.announcedHave = v.announcedHave.Without(int(piece))
		err = v.put(wire.Lost{Pieces: []uint32{piece}})
		notify(v.wake)
	}
	return errors.Join(err, v.end(wire.Refuse{Piece: piece}))
}

// passOn tells the servers of chunks that were written, of which last is the last.
func (in *incoming) passOn(last, bytes int) {
	s, h := in.s, in.s.f.h
	piece := h.pieceOf(last)
	rest, wanted := s.owedBytes(piece)
	if rest == 0 || !wanted {
		h.arrivalOver(piece, s)
		return
	}
	h.chunksCame(piece, s, time.Duration(rest)*in.took <= time.Duration(bytes)*arrivesWithin)
}
