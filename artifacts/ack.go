package artifacts

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/schedule"
)

// unackedPiece is a piece that was written to a stream, and that its receiver has not acknowledged.
type unackedPiece struct {
	piece uint32
	bytes int
	began time.Time
	end   func() // gives its send slot back
}

// awaitAck keeps the send slot of a piece until the receiver has it. A receiver that never
// acknowledges holds no more slots than it may request pieces.
func (v *server) awaitAck(p unackedPiece) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.unacked) >= maxAsks(v.s)-schedule.PerPeer {
		p.end()
		return
	}
	v.unacked = append(v.unacked, p)
}

// ackPieces gives back the send slots of pieces that the receiver has, and measures the upload
// rate. The time to write a piece would only measure the socket's buffer.
func (v *server) ackPieces(pieces []uint32) {
	now := time.Now()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.unacked = slices.DeleteFunc(v.unacked, func(p unackedPiece) bool {
		if !slices.Contains(pieces, p.piece) {
			return false
		}
		p.end()
		v.x.rates.sent(v.peer, p.bytes, min(now.Sub(p.began), now.Sub(v.acked)))
		v.acked = now
		return true
	})
}

// releaseSlots gives all send slots back: the stream is over.
func (v *server) releaseSlots() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.unacked {
		s.end()
	}
	v.unacked = nil
}
