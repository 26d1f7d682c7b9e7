package schedule

import "time"

// A peer uploads a few pieces at a time and queues further requests. A fetch that already receives
// enough pieces avoids peers with a queue. Their send slots are more useful to a node that receives
// little, and one more concurrent piece would only delay the others. Peers that start sending
// immediately have spare capacity. They receive requests regardless of how many pieces are
// arriving, because their links may be the bottleneck.
const (
	// enoughFlowing is the number of arriving pieces from which no request is sent to a peer with a
	// queue. From tooManyFlowing on, requests that are already queued are recalled.
	enoughFlowing  = 4
	tooManyFlowing = 5
	// flowTime is how long a piece counts as arriving after it starts. The limit keeps a slow or
	// offline peer from blocking requests to others.
	flowTime = 2 * time.Second
	// queueSlack is how much later than expected a peer may start a piece before it is assumed to
	// have a queue.
	queueSlack = 25 * time.Millisecond
)

// Begun records that the first bytes of a piece have arrived from a peer.
func (f *Fetch) Begun(p Peer, piece int, now time.Time) {
	req, ok := f.inFlight[piece]
	if !ok || req.peer != p || !req.begun.IsZero() {
		return
	}
	s := f.peers[p]
	s.hasQueue = now.After(s.dueAt(req))
	if wait := now.Sub(req.since); s.pending == 1 && (s.minLatency == 0 || wait < s.minLatency) {
		s.minLatency = max(wait, 1)
	}
	req.begun = now
	f.inFlight[piece] = req
}

// dueAt returns the time by which the first bytes of a requested piece should arrive, assuming that
// no other uploads are queued at the peer. If two requests to the peer are outstanding, the wait
// for the second request starts when the first request completes.
func (s *source) dueAt(req request) time.Time {
	return later(req.since, s.lastPiece).Add(2*s.minLatency + queueSlack)
}

// countFlowing returns how many of the requested pieces started to arrive within the last flowTime.
// The second result is the time at which the oldest of these pieces stops counting.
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

// mayQueue reports whether the upload queue of the peer s permits a new request. While the number
// of arriving pieces is at least enoughFlowing, a peer that has a queue gets no request. Seeds are
// exempt, because no other peer has the pieces they offer.
func (f *Fetch) mayQueue(s *source) bool { return s.seed || !s.hasQueue || f.flowing < enoughFlowing }

// recallAt returns the deadline by which the peer must start to send the piece for req. After that
// deadline, the request is canceled. The zero time means that there is no deadline.
func (f *Fetch) recallAt(req request) time.Time {
	s := f.peers[req.peer]
	switch {
	case f.flowing < tooManyFlowing || s.seed || s.pending > 1 || s.minLatency == 0 || req.recalled || !req.begun.IsZero():
		return time.Time{}
	case s.hasQueue:
		return req.since
	}
	return s.dueAt(req)
}

// recallQueued cancels requests that are still waiting in a peer's upload queue. It does so only if
// the number of pieces that are already arriving is at least tooManyFlowing.
func (f *Fetch) recallQueued(now time.Time) (out []Ask) {
	if f.flowing < tooManyFlowing {
		return nil
	}
	for _, piece := range f.inFlightPieces() {
		req := f.inFlight[piece]
		if at := f.recallAt(req); !at.IsZero() && !now.Before(at) {
			f.peers[req.peer].hasQueue = true
			out = append(out, f.recall(piece))
		}
	}
	return out
}
