package artifacts

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/schedule"
)

// unackedPiece is a piece that was written to a stream but not yet acknowledged by the receiver.
type unackedPiece struct {
	piece uint32
	bytes int
	began time.Time
	end   func() // releases the piece's send slot
}

// awaitAck keeps the send slot of a piece occupied until the receiver acknowledges the piece. A
// send slot is the permission to upload one piece; see sendSlots. The number of slots that one
// receiver can occupy is bounded by its limit on outstanding requests, even if the receiver never
// sends acknowledgements.
func (v *server) awaitAck(p unackedPiece) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.unacked) >= maxRequests(v.s)-schedule.PerPeer {
		p.end()
		return
	}
	v.unacked = append(v.unacked, p)
}

// ackPieces releases the send slots of acknowledged pieces and updates the upload rate. The rate is
// based on acknowledgements because timing the write would only measure the socket buffer.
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

// releaseSlots releases all send slots of a stream that has ended.
func (v *server) releaseSlots() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.unacked {
		s.end()
	}
	v.unacked = nil
}
