package schedule

import "time"

// A peer sends a few pieces at a time, and whoever else asks waits in its queue. A fetch to which
// enough is flowing does not stand in queues: the peer's slot is worth more to somebody to whom
// little flows, and one more piece would only make the others here arrive later. Peers that begin
// at once have room, and are asked however much flows: their links may be the narrow ones.
const (
	// enoughFlowing is from how many pieces on no queue is joined, tooManyFlowing from how many on
	// those are left in which the fetch stands.
	enoughFlowing  = 4
	tooManyFlowing = 5
	// flowTime is for how long a piece that has begun counts: a peer that is slow, or gone, does not
	// keep the fetch from others.
	flowTime = 2 * time.Second
	// queueSlack is by how much a peer may begin later than it can without having a queue.
	queueSlack = 25 * time.Millisecond
)

// Begun records that the first bytes of a piece have come from a peer.
func (f *Fetch) Begun(p Peer, piece int, now time.Time) {
	req, ok := f.inFlight[piece]
	if !ok || req.peer != p || !req.begun.IsZero() {
		return
	}
	s := f.peers[p]
	s.queues = now.After(s.dueAt(req))
	if wait := now.Sub(req.since); s.pending == 1 && (s.leastWait == 0 || wait < s.leastWait) {
		s.leastWait = max(wait, 1)
	}
	req.begun = now
	f.inFlight[piece] = req
}

// dueAt is when a piece has begun unless the peer has a queue. The second of two is due after the first.
func (s *source) dueAt(req request) time.Time {
	since := req.since
	if s.lastPiece.After(since) {
		since = s.lastPiece
	}
	return since.Add(2*s.leastWait + queueSlack)
}

// countFlowing is how many pieces have begun lately, and when the first of them counts no more.
func (f *Fetch) countFlowing(now time.Time) (n int, until time.Time) {
	for _, req := range f.inFlight {
		if end := req.begun.Add(flowTime); !req.begun.IsZero() && now.Before(end) {
			if n++; n == 1 || end.Before(until) {
				until = end
			}
		}
	}
	return n, until
}

// mayQueue reports whether the peer may be asked, for all that is known of its queue. What a seed
// offers nobody else has.
func (f *Fetch) mayQueue(s *source) bool { return s.seed || !s.queues || f.flowing < enoughFlowing }

// leaveAt is when a request is recalled if it has not begun by then; zero is never.
func (f *Fetch) leaveAt(req request) time.Time {
	s := f.peers[req.peer]
	switch {
	case f.flowing < tooManyFlowing || s.seed || s.pending > 1 || s.leastWait == 0 || req.recalled || !req.begun.IsZero():
		return time.Time{}
	case s.queues:
		return req.since
	}
	return s.dueAt(req)
}

// leaveQueues recalls what waits at peers while too much flows.
func (f *Fetch) leaveQueues(now time.Time) (out []Ask) {
	if f.flowing < tooManyFlowing {
		return nil
	}
	for _, piece := range f.inFlightPieces() {
		req := f.inFlight[piece]
		if at := f.leaveAt(req); !at.IsZero() && !now.Before(at) {
			req.recalled, f.peers[req.peer].queues = true, true
			f.inFlight[piece] = req
			out = append(out, Ask{Peer: req.peer, Piece: piece, Recall: true})
		}
	}
	return out
}
