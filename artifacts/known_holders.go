package artifacts

import (
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/schedule"
)

// Two members that download the same image from each other use one stream per direction. On one
// stream this node learns which pieces the peer has, and on the other it announces its own. It does
// not announce pieces that the peer already has. In a well-connected swarm that halves the
// announcements, each of which wakes the receiver.

// setHolds records the pieces of a member that this node downloads from. Nil means that the session
// has ended and the pieces are unknown. If the set shrinks, the member's server is woken to
// announce the pieces that it had suppressed.
func (h *servedImage) setHolds(p schedule.Peer, holds manifest.Bitmap) {
	h.mu.Lock()
	fewer := h.holds[p].Minus(holds).Count() > 0
	if holds == nil {
		delete(h.holds, p)
	} else {
		h.holds[p] = holds.Clone()
	}
	v := h.downloaders[p]
	h.mu.Unlock()
	if fewer && v != nil {
		notify(v.wake)
	}
}

// piecesToAnnounce returns the pieces to announce to peer p, out of the available pieces in the
// bitmap here. It omits pieces that p already has, unless they are in told, the set that was
// already announced to p.
func (h *servedImage) piecesToAnnounce(p schedule.Peer, here, told manifest.Bitmap) manifest.Bitmap {
	h.mu.Lock()
	defer h.mu.Unlock()
	return here.Minus(h.holds[p].Minus(told))
}
