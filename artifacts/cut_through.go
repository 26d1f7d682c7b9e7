package artifacts

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// Cut-through forwarding: a node forwards a piece while it is still downloading it. The node
// announces the piece once the first chunk is verified and written. It sends each further chunk to
// requesters as soon as that chunk is written. Each hop therefore adds the latency of a chunk
// instead of a piece, and the first and last pieces reach all robots sooner. If the download stops,
// the node retracts the piece with a Lost frame.
//
// Nodes cannot wait for each other in a cycle for long. A piece counts as arriving only after a new
// chunk of it was received, and only until its sender ends the request. Seeds count copies, so they
// are notified of complete pieces only.
const (
	// maxCutThroughTime is the longest expected remaining download time at which an incomplete
	// piece is announced. Requesters receive such a piece no faster than this node does.
	maxCutThroughTime = 2 * time.Second
	// maxChunkWait is how long a server waits for the next chunk before it retracts the piece. It
	// must be less than schedule.MinPatience.
	maxChunkWait = 3 * time.Second
)

// An arrival is a partly received piece whose download is in progress.
type arrival struct {
	from *session
	next chan struct{} // closed and replaced when a chunk arrives; closed when the arrival ends
}

// chunksArrived records that the given session has received some, but not all, chunks of a piece.
// The parameter soon is true if the remaining chunks are expected shortly. In that case, the piece
// may be announced to other members before it is complete.
func (h *servedImage) chunksArrived(piece int, from *session, soon bool) {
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

// endArrival records that a session will receive no more chunks of a piece. The piece may or may
// not be complete.
func (h *servedImage) endArrival(piece int, from *session) {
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

// announceable returns the pieces that are held or arriving. The caller owns the result.
func (h *servedImage) announceable() (pieces manifest.Bitmap) {
	h.mu.Lock()
	for piece := range h.arriving { // read before have: a piece is held before its arrival ends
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

// awaitChunk waits until this node has chunk n of the piece that is being uploaded, and reports
// whether it has the chunk. It waits for at most maxChunkWait, and only while this node is still
// downloading the piece and the peer has not canceled its request.
func (v *server) awaitChunk(ctx context.Context, piece, n int) (here bool, err error) {
	var late <-chan time.Time
	for {
		a, arriving := v.h.arrivalOf(piece) // read before hasChunk: a chunk is stored before it is signaled
		if here = v.h.hasChunk(n); here || !arriving {
			return here, nil
		}
		if asked, _ := v.firstRequest(); asked.canceled {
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
			v.h.endArrival(piece, a.from)
			return false, nil
		case <-v.wake:
			if err := v.announce(); err != nil {
				return false, err
			}
		case <-v.h.gone:
			return false, errDone
		case <-v.replaced:
			return false, errDone
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// retract handles a request for a piece that this node does not have. That request must be the
// first in the queue. retract withdraws the announcement of the piece and refuses the request. If
// the piece arrives later, it is announced again.
func (v *server) retract(piece uint32) (err error) {
	if v.announcedHave.Has(int(piece)) {
		v.announcedHave = v.announcedHave.Without(int(piece))
		err = v.put(wire.Lost{Pieces: []uint32{piece}})
		async.Signal(v.wake)
	}
	return errors.Join(err, v.finishRequest(wire.Refuse{Piece: piece}))
}

// forward notifies the servers, which upload to other members, that new chunks of a piece were
// written. last is the index of the last chunk written, and bytes is its size.
func (in *incoming) forward(last, bytes int) {
	s, h := in.s, in.s.f.h
	piece := h.pieceOf(last)
	rest, wanted := s.pendingBytes(piece)
	if rest == 0 || !wanted {
		h.endArrival(piece, s)
		return
	}
	h.chunksArrived(piece, s, time.Duration(rest)*in.lastWait <= time.Duration(bytes)*maxCutThroughTime)
}
