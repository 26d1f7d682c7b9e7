package schedule

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Join adds a peer with what it has; seed says that it offers. A peer that was
// banned stays so.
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

// Leave is called when the stream to a peer ends. What was asked of it is free
// again; its strikes, rate and stalls are remembered, and whether it is a partition peer.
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

// SetPipeline lets a peer be asked for that many more pieces at a time, because their requests and
// data spend that long on the way. It holds until the peer leaves.
func (f *Fetch) SetPipeline(p Peer, pieces int) {
	if s := f.peers[p]; s != nil {
		s.pipeline = min(max(pieces, 0), MaxPipeline)
		s.mostPipeline = max(s.mostPipeline, s.pipeline)
	}
}

// Has records further pieces of a peer.
func (f *Fetch) Has(p Peer, pieces []uint32) {
	if s := f.peers[p]; s != nil {
		for _, i := range pieces {
			f.addPiece(s, int(i))
		}
	}
}

// Lacks records that a peer no longer holds these pieces. One that it was asked for is given up, and
// not asked of it again before it has answered: it may have the piece again by then.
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

// Offered records that a seed means this piece for us.
func (f *Fetch) Offered(p Peer, piece int) {
	if s := f.peers[p]; s != nil {
		f.addPiece(s, piece)
		if s.have.Has(piece) {
			s.offered = s.offered.With(piece)
		}
	}
}

// Heard records that bytes came from a peer: it is at work, though maybe slowly.
func (f *Fetch) Heard(p Peer, now time.Time) {
	s := f.peers[p]
	if s == nil || !now.After(s.lastHeard) {
		return
	}
	if s.lastHeard = now; s.pending > 0 {
		f.stallHistory.record(now.Sub(s.silentSince))
	}
	s.silentSince = now
}

// Got records that a peer has sent the whole of a piece, and that it is verified
// and written. Whoever else was asked for it is told to stop.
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
	}
}

// Ended records that a peer has said the last of a piece, which is not whole here
// all the same; it may be asked of the peer again.
func (f *Fetch) Ended(p Peer, piece int) {
	if req, ok := f.inFlight[piece]; ok && req.peer == p {
		f.endRequest(piece)
	}
	f.stopped(p, piece)
}

// measure takes one piece into the peer's rate. The second of two pieces starts
// when the first is here.
func (s *source) measure(bytes int64, since, now time.Time) {
	if s.lastPiece.After(since) {
		since = s.lastPiece
	}
	s.lastPiece, s.lastHeard = now, now
	s.stalls = max(0, s.stalls-1)
	if took := now.Sub(since).Seconds(); took > 0 {
		r := float64(bytes) / took
		if s.rate == 0 {
			s.rate = r
		}
		s.rate += (r - s.rate) / 4
	}
}

// Lost records that a piece which was there turned out damaged.
func (f *Fetch) Lost(piece int) {
	if f.have.Has(piece) {
		f.have = f.have.Without(piece)
		f.missing++
	}
}

// Refused records that a peer will not send the piece (further): it does not have
// it, or has obeyed an Ask with Abandon or Recall.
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

// Strike records that a peer sent wrong bytes or broke the protocol, and reports
// whether that was the last time.
func (f *Fetch) Strike(p Peer) (out bool) {
	s := f.peers[p]
	if s == nil { // it has not even said hello
		f.Join(p, nil, false)
		s = f.peers[p]
	}
	if s.strikes++; s.strikes >= Strikes {
		f.Leave(p)
		s.banned = true
	}
	return s.banned
}

// Rate is what a peer was seen to send, in bytes per second; zero is not known.
func (f *Fetch) Rate(p Peer) float64 {
	if s := f.peers[p]; s != nil {
		return s.rate
	}
	return 0
}

// Out reports whether a peer is banned for sending wrong bytes.
func (f *Fetch) Out(p Peer) bool { return f.peers[p] != nil && f.peers[p].banned }

// Nowhere is how many pieces are missing that nobody has who is there.
func (f *Fetch) Nowhere() (n int) {
	for i, copies := range f.copies {
		if copies == 0 && !f.have.Has(i) {
			n++
		}
	}
	return n
}

// addPiece notes that s holds a piece.
func (f *Fetch) addPiece(s *source, piece int) {
	if piece >= 0 && piece < len(f.sizes) && !s.banned && !s.have.Has(piece) {
		s.have, s.incoming = s.have.With(piece), s.incoming.Without(piece)
		f.copies[piece]++
	}
}

// removePiece notes that p does not hold a piece.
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

// abandon gives a piece in flight up; its peer stays busy until it has stopped.
func (f *Fetch) abandon(piece int) {
	p := f.inFlight[piece].peer
	f.endRequest(piece)
	s := f.peers[p]
	s.abandoned = s.abandoned.With(piece)
	s.pending++
	f.dropped = append(f.dropped, Ask{Peer: p, Piece: piece, Abandon: true})
}

// stopped notes that a peer no longer sends a piece that was given up, and reports
// whether there was such a piece.
func (f *Fetch) stopped(p Peer, piece int) bool {
	s := f.peers[p]
	if s == nil || !s.abandoned.Has(piece) {
		return false
	}
	s.abandoned = s.abandoned.Without(piece)
	s.pending--
	return true
}
