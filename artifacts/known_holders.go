package artifacts

import (
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/schedule"
)

// Two members that download the same image from each other use one stream per direction. On one
// stream this node learns which pieces the peer has, and on the other it announces its own. It does
// not announce pieces that the peer already has. In a well-connected swarm that halves the
// announcements, each of which wakes the receiver.

// setHolds records which pieces peer p has. p is a member that this node downloads from. A nil
// bitmap means that the session has ended and p's pieces are unknown. This node does not announce
// pieces that p already has. If the set shrinks, setHolds therefore wakes the server that uploads
// to p, so that the server announces the omitted pieces.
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

// piecesToAnnounce returns the pieces to announce to peer p. The bitmap named here holds the pieces
// that this node can offer, and the bitmap named told holds the pieces already announced to p. The
// result omits the pieces that p already has, except for pieces that were already announced.
func (h *servedImage) piecesToAnnounce(p schedule.Peer, here, told manifest.Bitmap) manifest.Bitmap {
	h.mu.Lock()
	defer h.mu.Unlock()
	return here.Minus(h.holds[p].Minus(told))
}
