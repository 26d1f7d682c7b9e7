package stripe

import (
	"math"
	"math/bits"
	"time"

	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

const (
	// lossPackets is about how many packets the loss estimate covers.
	lossPackets = 2000
	// minLoss is the share of retransmissions from which a link counts as lossy.
	minLoss = 0.005
	// heavyLoss is a loss rate higher than a few connections can cause by overflowing a queue.
	heavyLoss = 0.08
	// minRetransmits keeps a single lost packet at the start from counting as a lossy link.
	minRetransmits = 3
	// steadyTicks is how many of the last eight ticks must have seen a retransmission for loss to
	// count as steady. Queue overflows happen less often than that.
	steadyTicks = 3
	// initialRate, in bytes per second, is assumed for the uplink until streams have measured it.
	initialRate = 512 << 10
	// cleanRTTs is twice the latency of a request: a round trip for the offer, and one for the data.
	cleanRTTs = 4
	// lossyRTTs is the latency of a request on a lossy link. An offer, a request, the data and its
	// acknowledgement each cross the link, and each may wait for a retransmission timeout.
	lossyRTTs = 4 * 4
)

// A path holds the measurements of the network path to the peer, such as round-trip time, loss and
// throughput, combined over all lanes of a stream.
type path struct {
	// busiest has the most reliable round trip: TCP smooths it per acknowledgement, and a receiver
	// delays the acknowledgements of a slow lane.
	busiest                *lane
	lowestRTT              time.Duration // of the lanes that sent during the last tick; zero if none did
	rtt, minRTT            time.Duration
	packets, retransmitted int64
	lossTicks              uint8 // one bit for each recent tick: whether it saw a retransmission
	sent, acked, received  meter // rates of stream bytes, excluding resent segments
}

func (p *path) losesHeavily() bool { return float64(p.retransmitted) >= heavyLoss*float64(p.packets) }

func (p *path) lossy() bool {
	return p.retransmitted >= minRetransmits && float64(p.retransmitted) >= minLoss*float64(p.packets)
}

func (p *path) losesSteadily() bool { return bits.OnesCount8(p.lossTicks) >= steadyTicks }

// measure updates the path from new statistics of the lanes. c.mu is held.
func (c *Conn) measure(lanes []*lane, stats []tcpinfo.Stats) {
	p := &c.path
	var most int64
	p.lowestRTT = 0
	p.lossTicks <<= 1
	for i, l := range lanes {
		s := stats[i]
		packets := max(0, s.Packets-l.stats.Packets) // the kernel's counters wrap
		if packets > most && s.RTT > 0 {
			most, p.busiest, p.rtt = packets, l, s.RTT
		}
		if packets > 0 && s.RTT > 0 && (p.lowestRTT == 0 || s.RTT < p.lowestRTT) {
			p.lowestRTT = s.RTT
		}
		if s.MinRTT > 0 && (p.minRTT == 0 || s.MinRTT < p.minRTT || len(lanes) == 1) {
			p.minRTT = s.MinRTT
		}
		p.packets += packets
		p.retransmitted += max(0, s.Retransmitted-l.stats.Retransmitted)
		if s.Retransmitted > l.stats.Retransmitted {
			p.lossTicks |= 1
		}
		l.stats = s
	}
	for p.packets > lossPackets {
		p.packets, p.retransmitted = p.packets/2, p.retransmitted/2
	}
}

// Link returns the current statistics of the busiest lane. Unsent and Unacked cover all lanes, and
// the stream's own backlog.
func (c *Conn) Link() tcpinfo.Stats {
	c.mu.Lock()
	busiest, lanes, backlog := c.path.busiest, c.lanes, c.out.written-c.out.sent
	lowest, heavy := c.path.lowestRTT, c.path.losesHeavily()
	c.mu.Unlock()
	s := busiest.Link()
	s.Unsent, s.Unacked = s.Unsent+backlog, s.Unacked+backlog
	for _, l := range lanes {
		if l != busiest {
			other := l.Link()
			s.Unsent, s.Unacked = s.Unsent+other.Unsent, s.Unacked+other.Unacked
		}
	}
	if heavy && lowest > 0 { // lost acknowledgements raise the round trip of any single lane
		s.RTT = min(s.RTT, lowest)
	}
	return s
}

// Pipeline returns how many bytes must be requested ahead, in each direction, to keep the lanes
// busy at their present throughput. The amounts exceed the bandwidth-delay product, so that the
// throughput can grow. On a local network without packet loss, they are close to zero.
func (c *Conn) Pipeline() (send, receive int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	latency := cleanRTTs * min(c.path.rtt, 3*c.path.minRTT) // jitter counts, a long queue does not
	switch {
	case c.striping():
		latency = lossyRTTs*c.path.minRTT + 2*stallSlack
	case c.path.lossy():
		latency *= 2 // a retransmission doubles a round trip
	}
	now := time.Now()
	assumed := meter{peak: initialRate * meterTime.Seconds() / float64(c.endpoint.senders(c)), at: c.began}
	least := assumed.peakIn(now, latency)
	return max(c.path.sent.peakIn(now, latency), least), max(c.path.received.peakIn(now, latency), least/2)
}

// The time constants of a meter: one for its moving average, and one for its peak value. The peak
// decays slowly enough to outlast a stalled transfer.
const (
	meterTime = time.Second
	peakTime  = 5 * time.Second
)

// A meter is an exponential moving average of throughput.
type meter struct {
	bytes float64 // decayed; equals the throughput times meterTime
	peak  float64 // decaying maximum of bytes, at the time at
	at    time.Time
}

func (m *meter) decayed(now time.Time) float64 {
	return m.bytes * math.Exp(-float64(now.Sub(m.at))/float64(meterTime))
}

func (m *meter) decayedPeak(now time.Time) float64 {
	return m.peak * math.Exp(-float64(now.Sub(m.at))/float64(peakTime))
}

func (m *meter) add(now time.Time, bytes int) {
	m.bytes = m.decayed(now) + float64(bytes)
	m.peak, m.at = max(m.decayedPeak(now), m.bytes), now
}

// peakIn returns how many bytes are transferred in d at the highest recent throughput.
func (m *meter) peakIn(now time.Time, d time.Duration) int64 {
	return int64(m.decayedPeak(now) * float64(d) / float64(meterTime))
}

// bytesIn returns how many bytes are transferred in d at the current throughput.
func (m *meter) bytesIn(now time.Time, d time.Duration) int64 {
	return int64(m.decayed(now) * float64(d) / float64(meterTime))
}
