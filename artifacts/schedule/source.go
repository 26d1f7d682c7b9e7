package schedule

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Join adds a peer and the pieces it holds. seed is true if the peer is a seed. A banned peer stays
// banned.
func (f *Fetch) Join(p Peer, have manifest.Bitmap, seed bool) {
	f.Leave(p)
	s := f.peers[p]
	if s == nil {
		s = &source{name: p}
		f.peers[p] = s
		i, _ := slices.BinarySearch(f.order, p)
		f.order = slices.Insert(f.order, i, p)
	}
	s.seed, s.joined = seed, true
	for _, i := range have.All() {
		f.addPiece(s, i)
	}
}

// Leave must be called when the stream to a peer ends. The pieces that were requested from that
// peer can then be requested from other peers. The fetch remembers the peer's strikes, rate and
// timeouts, and its side of a network partition.
func (f *Fetch) Leave(p Peer) {
	s := f.peers[p]
	if s == nil {
		return
	}
	for piece, req := range f.inFlight {
		if req.peer == p {
			f.endRequest(piece)
		}
	}
	for _, i := range s.have.All() {
		f.copies[i]--
	}
	s.have, s.offered, s.abandoned, s.recalled, s.incoming = nil, nil, nil, nil, nil
	s.joined, s.pending, s.pipeline = false, 0, 0
}

// SetPipeline allows the given number of additional outstanding requests to a peer, to cover the
// latency of its link. The setting lasts until the peer leaves.
func (f *Fetch) SetPipeline(p Peer, pieces int) {
	if s := f.peers[p]; s != nil {
		s.pipeline = min(max(pieces, 0), MaxPipeline)
		s.peakPipeline = max(s.peakPipeline, s.pipeline)
	}
}

// Has records that a peer holds these additional pieces.
func (f *Fetch) Has(p Peer, pieces []uint32) {
	if s := f.peers[p]; s != nil {
		for _, i := range pieces {
			f.addPiece(s, int(i))
		}
	}
}

// Lacks records that a peer no longer holds these pieces. An outstanding request for such a piece
// is abandoned. The piece is not requested from that peer again until the peer has ended the
// request, even if the peer regains the piece.
func (f *Fetch) Lacks(p Peer, pieces []uint32) {
	for _, i := range pieces {
		if req, ok := f.inFlight[int(i)]; ok && req.peer == p {
			f.abandon(int(i))
		}
		f.removePiece(p, int(i))
		if s := f.peers[p]; s != nil {
			s.incoming = s.incoming.Without(int(i))
		}
	}
}

// Offered records that a seed has offered the piece to this node.
func (f *Fetch) Offered(p Peer, piece int) {
	if s := f.peers[p]; s != nil {
		f.addPiece(s, piece)
		if s.have.Has(piece) {
			s.offered = s.offered.With(piece)
		}
	}
}

// Heard records that bytes have arrived from a peer, which shows that it is making progress.
func (f *Fetch) Heard(p Peer, now time.Time) {
	s := f.peers[p]
	if s == nil || !now.After(s.lastReceived) {
		return
	}
	if s.lastReceived = now; s.pending > 0 {
		f.stallHistory.record(now.Sub(s.silentSince))
	}
	s.silentSince = now
}

// Got records that a peer has sent a complete piece, and that the piece is verified and written. A
// request for the same piece to another peer is abandoned.
func (f *Fetch) Got(p Peer, piece int, now time.Time) {
	if piece < 0 || piece >= len(f.sizes) {
		return
	}
	if req, ok := f.inFlight[piece]; ok && req.peer == p {
		f.peers[p].measure(f.sizes[piece], req.since, now)
		f.endRequest(piece)
	} else if ok {
		f.abandon(piece)
	}
	f.stopped(p, piece)
	if !f.have.Has(piece) {
		f.have = f.have.With(piece)
		f.missing--
		f.delivered(p)
	}
}

// Ended records that a peer has ended a request although the piece is still incomplete. The piece
// may be requested from that peer again.
func (f *Fetch) Ended(p Peer, piece int) {
	if req, ok := f.inFlight[piece]; ok && req.peer == p {
		f.endRequest(piece)
	}
	f.stopped(p, piece)
}

// measure updates the peer's rate with one completed piece. The second of two pipelined pieces is
// timed from the completion of the first.
func (s *source) measure(bytes int64, since, now time.Time) {
	since = later(since, s.lastPiece)
	s.lastPiece, s.lastReceived = now, now
	s.stalls = max(0, s.stalls-1)
	if took := now.Sub(since).Seconds(); took > 0 {
		r := float64(bytes) / took
		s.rate = cmp.Or(s.rate, r)
		s.rate += (r - s.rate) / 4
	}
}

// Lost records that a held piece turned out to be corrupt.
func (f *Fetch) Lost(piece int) {
	if f.have.Has(piece) {
		f.have = f.have.Without(piece)
		f.missing++
	}
}

// Refused records that a peer will send no more of the piece. Either the peer does not have the
// piece, or it has honored this node's cancellation (an Ask with Abandon or Recall set).
func (f *Fetch) Refused(p Peer, piece int) {
	req, ok := f.inFlight[piece]
	switch {
	case f.stopped(p, piece):
	case ok && req.peer == p && req.recalled:
		f.endRequest(piece)
		s := f.peers[p]
		s.recalled = s.recalled.With(piece)
	default:
		f.removePiece(p, piece)
	}
}

// Strike records that a peer sent corrupt data or violated the protocol. It reports whether the
// peer is banned as a result.
func (f *Fetch) Strike(p Peer) (out bool) {
	s := f.peers[p]
	if s == nil { // it failed before its Hello
		f.Join(p, nil, false)
		s = f.peers[p]
	}
	if s.strikes++; s.strikes >= Strikes {
		f.Leave(p)
		s.banned = true
	}
	return s.banned
}

// Rate returns the measured download rate from a peer in bytes per second, or zero if it is
// unknown.
func (f *Fetch) Rate(p Peer) float64 {
	if s := f.peers[p]; s != nil {
		return s.rate
	}
	return 0
}

// Out reports whether a peer is banned; see Strike.
func (f *Fetch) Out(p Peer) bool { return f.peers[p] != nil && f.peers[p].banned }

// Nowhere returns the number of missing pieces that are not held by any connected peer.
func (f *Fetch) Nowhere() (n int) {
	for i, copies := range f.copies {
		if copies == 0 && !f.have.Has(i) {
			n++
		}
	}
	return n
}

// addPiece records that s holds a piece.
func (f *Fetch) addPiece(s *source, piece int) {
	if piece >= 0 && piece < len(f.sizes) && !s.banned && !s.have.Has(piece) {
		s.have, s.incoming = s.have.With(piece), s.incoming.Without(piece)
		f.copies[piece]++
	}
}

// removePiece records that p does not hold a piece.
func (f *Fetch) removePiece(p Peer, piece int) {
	s := f.peers[p]
	if s == nil || !s.have.Has(piece) {
		return
	}
	if req, ok := f.inFlight[piece]; ok && req.peer == p {
		f.endRequest(piece)
	}
	s.have, s.offered = s.have.Without(piece), s.offered.Without(piece)
	f.copies[piece]--
}

// endRequest ends the request for a piece.
func (f *Fetch) endRequest(piece int) {
	f.peers[f.inFlight[piece].peer].pending--
	f.bytes -= f.sizes[piece]
	delete(f.inFlight, piece)
}

// recall returns the action that cancels the request for a piece unless the peer has started to send it.
func (f *Fetch) recall(piece int) Ask {
	req := f.inFlight[piece]
	req.recalled = true
	f.inFlight[piece] = req
	return Ask{Peer: req.peer, Piece: piece, Recall: true}
}

// abandon cancels the request for a piece. The request counts as pending until the peer has stopped
// sending.
func (f *Fetch) abandon(piece int) {
	p := f.inFlight[piece].peer
	f.endRequest(piece)
	s := f.peers[p]
	s.abandoned = s.abandoned.With(piece)
	s.pending++
	f.dropped = append(f.dropped, Ask{Peer: p, Piece: piece, Abandon: true})
}

// stopped records that a peer has stopped sending an abandoned piece. It returns false if the piece
// was not abandoned.
func (f *Fetch) stopped(p Peer, piece int) bool {
	s := f.peers[p]
	if s == nil || !s.abandoned.Has(piece) {
		return false
	}
	s.abandoned = s.abandoned.Without(piece)
	s.pending--
	return true
}
