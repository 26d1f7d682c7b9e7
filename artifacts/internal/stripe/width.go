package stripe

import "time"

const (
	// maxBBRLanes is enough to cover BBR's retransmission timeouts. More lanes would only add to
	// the queue, because each keeps its own packets in flight.
	maxBBRLanes = 4
	// maxLossBasedLanes applies to cubic and similar algorithms, whose throughput is proportional
	// to the number of connections until the link is full.
	maxLossBasedLanes = 32
	// Streams to different peers use the same uplink and cover each other's stalls. All sending
	// streams of a node therefore share these numbers of lanes.
	nodeBBRLanes       = 8
	nodeLossBasedLanes = 60
	// Under heavy loss, a BBR connection spends much of its time in retransmission timeouts. These
	// limits then replace maxBBRLanes and nodeBBRLanes.
	heavyLossBBRLanes     = 6
	nodeHeavyLossBBRLanes = 24
	// A round-trip time of at most 4/3 of its minimum plus queueSlack shows that the link is not
	// saturated.
	queueSlack = 10 * time.Millisecond
	// A round-trip time of at most 3/2 of its minimum plus jitterSlack may be due to jitter, if the
	// minimum is at least jitterRTT.
	jitterSlack = 100 * time.Millisecond
	jitterRTT   = 10 * time.Millisecond
	// minGain is the factor by which the last increase must have raised the throughput if it is
	// not clear that the link has room. Under heavy loss the throughput is too erratic to tell.
	minGain = 1.3
	// growthPause plus two round trips is the minimum time between two increases.
	growthPause = 200 * time.Millisecond
)

// A width decides how many lanes a stream needs. It never lowers the number, because idle lanes
// cost nothing.
type width struct {
	want      int
	lossBased bool      // the congestion control takes loss for congestion
	grown     time.Time // when at most half of the wanted lanes were last open, or want was last raised
	rate      int64     // bytes per second at the last increase
	queued    time.Time // when the round trip last suggested a queue
}

// grow decides whether more lanes would increase the throughput. If so, it raises w.want, the
// desired number of lanes, and returns true. More lanes help only if random packet loss limits the
// existing lanes. A saturated link also loses packets, but grow recognizes a saturated link by its
// queueing delay.
func (w *width) grow(now time.Time, p *path, lanes int, backlogged bool, senders, spare int) bool {
	if p.rtt > p.minRTT*4/3+queueSlack {
		w.queued = now
	}
	if lanes <= w.want/2 {
		w.grown = now
	}
	pause, rate := growthPause+2*p.rtt, p.acked.peakIn(now, time.Second)
	if !backlogged || !p.lossy() || now.Sub(w.grown) < pause {
		return false
	}
	hasRoom := now.Sub(w.queued) > slowTick+pause
	mayBeJitter := p.minRTT >= jitterRTT && p.rtt <= p.minRTT*3/2+jitterSlack && p.losesSteadily()
	mayGain := p.losesHeavily() || float64(rate) >= minGain*float64(w.rate)
	if !hasRoom && !(mayBeJitter && mayGain) {
		return false
	}
	want := min(w.limit(p, senders), lanes+spare)
	if !p.losesHeavily() { // otherwise each step would take seconds, because handshakes lose packets too
		want = min(want, max(4, 2*w.want))
	}
	if want <= w.want {
		return false
	}
	w.want, w.grown, w.rate = want, now, rate
	return true
}

// limit returns the most lanes that a stream may request, if the node has this many sending streams.
func (w *width) limit(p *path, senders int) int {
	switch {
	case w.lossBased:
		return min(maxLossBasedLanes, nodeLossBasedLanes/senders)
	case p.losesHeavily():
		return min(heavyLossBBRLanes, nodeHeavyLossBBRLanes/senders)
	}
	return min(maxBBRLanes, nodeBBRLanes/senders)
}
