package stripe

import "time"

const (
	// maxBBRLanes is enough to cover BBR's retransmission timeouts. More lanes would only add to
	// the queue, because each keeps its own packets in flight.
	maxBBRLanes = 4
	// maxLossBasedLanes applies to cubic and similar algorithms, whose throughput is proportional
	// to the number of connections until the link is full.
	maxLossBasedLanes = 32
	// The streams to other peers use the same uplink and cover each other's stalls, so all that are
	// sending share these totals.
	nodeBBRLanes       = 8
	nodeLossBasedLanes = 48
	// minLoss is the share of retransmissions from which a link counts as lossy. Overflowing
	// queues alone stay below it.
	minLoss = 0.005
	// minRetransmits keeps a single lost packet at the start from counting as a lossy link.
	minRetransmits = 3
	// The slack is how much jitter is not taken for a queue, besides a share of the minimum round trip.
	// It is generous where a single lane is nearly useless.
	bbrSlack       = 15 * time.Millisecond
	lossBasedSlack = 100 * time.Millisecond
	// growthPause is the least time between two increases, besides two round trips.
	growthPause = 200 * time.Millisecond
)

// A width decides how many lanes a stream needs. It never asks for fewer: idle lanes cost nothing.
type width struct {
	want      int
	lossBased bool      // the congestion control takes loss for congestion
	grown     time.Time // when the lanes were last incomplete
}

// grow reports whether it has raised want. More lanes help only if loss is what holds back the
// existing ones: data is waiting, packets are lost, and no queue is building up.
func (w *width) grow(now time.Time, p path, lanes int, backlogged bool, senders, spare int) bool {
	if lanes <= w.want/2 {
		w.grown = now
		return false
	}
	most, maxRTT := min(maxBBRLanes, nodeBBRLanes/senders), p.minRTT*4/3+bbrSlack
	if w.lossBased {
		most, maxRTT = min(maxLossBasedLanes, nodeLossBasedLanes/senders), p.minRTT*3/2+lossBasedSlack
	}
	if !backlogged || !p.lossy() || p.rtt > maxRTT || now.Sub(w.grown) < growthPause+2*p.rtt {
		return false
	}
	want := min(max(4, 2*w.want), most, lanes+spare)
	if want <= w.want {
		return false
	}
	w.want, w.grown = want, now
	return true
}
