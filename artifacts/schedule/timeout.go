package schedule

import (
	"maps"
	"slices"
	"time"
)

// abandonStalled abandons the requests that have timed out.
func (f *Fetch) abandonStalled(now time.Time) {
	late := map[Peer]bool{}
	for _, piece := range f.inFlightPieces() {
		if req := f.inFlight[piece]; !now.Before(f.timeoutAt(req)) {
			late[req.peer] = true
			f.abandon(piece)
		}
	}
	for p := range late {
		s := f.peers[p]
		s.stalls++
		s.rate /= 2
		s.partitionPeer = false
	}
}

// timeoutAt returns when a request times out if its peer sends nothing more.
func (f *Fetch) timeoutAt(req request) time.Time {
	s := f.peers[req.peer]
	return later(req.since, s.lastReceived).Add(min(f.timeout()<<min(s.stalls, 10), MaxPatience))
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// timeout returns the request timeout for a peer that has not timed out before.
func (f *Fetch) timeout() time.Duration {
	return min(max(f.patience(), stallFactor*f.stallHistory.longest), MaxPatience)
}

// patience returns the shortest request timeout. On a narrow channel, a few concurrent pieces keep a
// healthy peer silent for longer than MinPatience, and each timeout would add a copy to the channel.
func (f *Fetch) patience() time.Duration { return max(MinPatience, f.fallbackAfter/2) }

// handOver reassigns pieces from slow peers to faster, idle peers. It may request a piece from a
// seed that has not offered the piece. Otherwise only fallback requests do that; see
// fallbackRequests.
//
// If a request is still waiting in a busy peer's queue, handOver cancels it sooner than a request
// that has started. Without this, all nodes would queue for the last pieces at the few peers that
// had them first, and the peers that have just received those pieces would stay idle.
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
			out = append(out, f.recall(piece))
		}
	}
	return out
}

func (f *Fetch) inFlightPieces() []int {
	return slices.Sorted(maps.Keys(f.inFlight))
}

// idlePeers returns the peers that have no pending requests, a known rate and no recent timeouts.
func (f *Fetch) idlePeers() (idle []*source) {
	for _, p := range f.order {
		if s := f.peers[p]; s.pending == 0 && s.rate > 0 && s.stalls == 0 {
			idle = append(idle, s)
		}
	}
	return idle
}

// takeoverPeer selects the idle peer that can soonest take over the request for an in-flight piece.
// It also returns two deadlines, both measured from the time of the request.
//
// By the first deadline, the idle peer could have sent the piece once. The request is then canceled
// if it has not started. By the second deadline, the idle peer could have sent the piece
// handoverFactor times. The request is then reassigned even if it has started.
//
// If the idle peer is a seed that is handoverFactor times as fast as the current peer, the first deadline
// applies to both. The rates of other peers vary too much with their load for that.
//
// If the piece could not normally be requested from the idle peer, both deadlines are at least the
// patience. That is the case if it is a seed that has not offered the piece, or if it is on the other
// side of a network partition while the piece is expected from this side.
func (f *Fetch) takeoverPeer(piece int, idle []*source) (best Peer, recall, at time.Time) {
	req := f.inFlight[piece]
	// The takeover of a begun piece wastes a chunk. It pays only once the piece delays the download,
	// or if the piece occupies one of a seed's offers, which keeps that seed idle.
	early := !req.begun.IsZero() && f.missing > len(f.inFlight)
	for _, s := range idle { // never includes the peer that has the request
		if !s.available(piece) || s.barred.Has(piece) || early && !s.offered.Has(piece) {
			continue
		}
		need := time.Duration(float64(f.sizes[piece]) / s.rate * float64(time.Second))
		once, often := max(need, minRecall), max(handoverFactor*need, minHandover)
		switch rate := f.peers[req.peer].rate; {
		case !f.allowed(s, piece, false):
			often = max(often, f.patience())
			once = often
		case s.seed && rate > 0 && handoverFactor*rate < s.rate:
			once, often = need, need
		}
		if t := req.since.Add(often); best == "" || t.Before(at) {
			best, recall, at = s.name, req.since.Add(once), t
		}
	}
	return best, recall, at
}

// Deadline returns when Next must be called even if no event occurs. The zero time means never.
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
		earlier(f.recallAt(req))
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
	earlier(f.costs.deadline)
	if len(f.dropped) > 0 {
		return f.now
	}
	return at
}

const (
	// stallFactor is the ratio of the request timeout to the longest recent stall.
	stallFactor = 2
	// stallHalfLife is the half-life of the recorded longest stall.
	stallHalfLife = 30 * time.Second
)

// stallHistory tracks the longest recent silence after which a peer resumed sending. On a saturated
// channel, all healthy peers stall. A fixed timeout would then request everything twice and add to
// the congestion. Only stalls that end are recorded, so peers that never respond do not affect the
// timeout.
type stallHistory struct {
	longest time.Duration // halved every stallHalfLife
	at      time.Time     // when longest was last halved, or was zero
}

// record adds a stall that has ended.
func (l *stallHistory) record(d time.Duration) { l.longest = max(l.longest, d) }

// decay halves the longest stall once for each stallHalfLife that has passed.
func (l *stallHistory) decay(now time.Time) {
	if l.longest == 0 || l.at.IsZero() {
		l.at = now
	}
	for ; now.Sub(l.at) >= stallHalfLife; l.at = l.at.Add(stallHalfLife) {
		l.longest /= 2
	}
}
