package schedule

import (
	"slices"
	"time"
)

// abandonStalled gives up what was asked of peers that have been silent for too long.
func (f *Fetch) abandonStalled(now time.Time) {
	late := map[Peer]bool{}
	var pieces []int
	for piece, req := range f.inFlight {
		if !now.Before(f.timeoutAt(req)) {
			late[req.peer] = true
			pieces = append(pieces, piece)
		}
	}
	slices.Sort(pieces)
	for _, piece := range pieces {
		f.abandon(piece)
	}
	for p := range late {
		s := f.peers[p]
		s.stalls++
		s.rate /= 2
		s.partitionPeer = false
	}
}

// timeoutAt is when the peer of a request will have been silent for too long.
func (f *Fetch) timeoutAt(req request) time.Time {
	s := f.peers[req.peer]
	since := req.since
	if s.lastHeard.After(since) {
		since = s.lastHeard
	}
	return since.Add(min(f.stallHistory.patience()<<min(s.stalls, 10), MaxPatience))
}

// handOver takes pieces from slow peers and asks faster ones, who have nothing
// else to do, instead. Only here may a seed be asked for what it did not offer
// though no fallback request is due. Pieces that only wait for their turn at a busy
// peer are recalled sooner: when the last pieces are spread, all wait at the few
// who have them, while those who have just got them are idle.
func (f *Fetch) handOver(now time.Time) []Ask {
	var out []Ask
	idle := f.idlePeers()
	for _, piece := range f.inFlightPieces() {
		p, recall, at := f.takeoverPeer(piece, idle)
		req := f.inFlight[piece]
		switch {
		case p == "":
		case !now.Before(at):
			f.abandon(piece)
			f.peers[req.peer].partitionPeer = f.peers[req.peer].partitionPeer && f.peers[p].partitionPeer
			out = append(out, f.startRequest(p, piece, now))
			idle = f.idlePeers()
		case !req.recalled && !now.Before(recall):
			req.recalled = true
			f.inFlight[piece] = req
			out = append(out, Ask{Peer: req.peer, Piece: piece, Recall: true})
		}
	}
	return out
}

func (f *Fetch) inFlightPieces() []int {
	pieces := make([]int, 0, len(f.inFlight))
	for piece := range f.inFlight {
		pieces = append(pieces, piece)
	}
	slices.Sort(pieces)
	return pieces
}

// idlePeers are those who send nothing now, and have sent well.
func (f *Fetch) idlePeers() (idle []*source) {
	for _, p := range f.order {
		if s := f.peers[p]; s.pending == 0 && s.rate > 0 && s.stalls == 0 {
			idle = append(idle, s)
		}
	}
	return idle
}

// takeoverPeer is the idle peer that could take a piece in flight over the soonest: at
// is when it could have sent the piece handoverFactor times, recall when it could have
// sent it once. A seed waits longer, and so does a peer of another partition for
// deferred pieces; nothing is recalled for them.
func (f *Fetch) takeoverPeer(piece int, idle []*source) (best Peer, recall, at time.Time) {
	for _, s := range idle { // whoever is asked for the piece is not idle
		if !s.available(piece) {
			continue
		}
		req := f.inFlight[piece]
		need := time.Duration(float64(f.sizes[piece]) / s.rate * float64(time.Second))
		once, often := max(need, minRecall), max(handoverFactor*need, minHandover)
		if s.seed || !f.allowed(s, piece, true) {
			often = max(often, MinPatience)
			once = often
		}
		if t := req.since.Add(often); best == "" || t.Before(at) {
			best, recall, at = s.name, req.since.Add(once), t
		}
	}
	return best, recall, at
}

// Deadline is when Next wants to be called though nothing happens; zero is never.
func (f *Fetch) Deadline() time.Time {
	var at time.Time
	earlier := func(t time.Time) {
		if t.After(f.now) && (at.IsZero() || t.Before(at)) {
			at = t
		}
	}
	idle := f.idlePeers()
	for piece, req := range f.inFlight {
		earlier(f.timeoutAt(req))
		earlier(f.leaveAt(req))
		if p, recall, t := f.takeoverPeer(piece, idle); p != "" {
			earlier(t)
			if !req.recalled {
				earlier(recall)
			}
		}
	}
	if f.flowing >= enoughFlowing {
		earlier(f.flowingUntil)
	}
	if !f.idleSince.IsZero() {
		earlier(f.idleSince.Add(f.fallbackDelay()))
		earlier(f.idleSince.Add(2 * f.fallbackAfter))
	}
	if !f.deferredSince.IsZero() {
		earlier(f.deferredSince.Add(2 * f.fallbackAfter))
	}
	if len(f.dropped) > 0 {
		return f.now
	}
	return at
}
