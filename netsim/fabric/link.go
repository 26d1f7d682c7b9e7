package fabric

import "time"

// A link is one direction between two hosts. It holds the state of the random draws and the current
// path.
type link struct {
	from, to   *Host
	key        key
	packets    uint64          // sequence number of the last datagram's draws
	segments   uint64          // sequence number of the last stream segment's draws
	inBadState map[uint64]bool // Gilbert-Elliott state for each burst key
	path       *path
}

// The datagrams and the stream segments of a link use separate random sequences.
const (
	packetDraws = iota + 1
	segmentDraws
)

// link returns the link from h to the given host. The destination may be h itself.
func (h *Host) link(to *Host) *link {
	for len(h.links) <= to.index {
		h.links = append(h.links, nil)
	}
	l := h.links[to.index]
	if l == nil {
		l = &link{from: h, to: to, key: key(h.net.cfg.Seed).with(uint64(h.index)<<32 | uint64(to.index))}
		h.links[to.index] = l
	}
	return l
}

// nextPacket returns the random key for the link's next datagram.
func (l *link) nextPacket() key {
	l.packets++
	return l.key.with(packetDraws).with(l.packets)
}

// nextSegment returns the random key for the link's next stream segment.
func (l *link) nextSegment() key {
	l.segments++
	return l.key.with(segmentDraws).with(l.segments)
}

// lost randomly decides whether a packet is lost on p. Every packet advances the state of each
// burst model, whether or not it is lost.
func (l *link) lost(p *path, k key) bool {
	lost := k.hit(forLoss, p.loss)
	for _, c := range p.losses {
		lost = k.with(c.key).hit(forFault, c.share) || lost
	}
	for _, b := range p.bursts {
		draw := k.with(b.key)
		bad := l.inBadState[b.key]
		if bad {
			bad = !draw.hit(forBurst, b.End)
		} else {
			bad = draw.hit(forBurst, b.Begin)
		}
		if l.inBadState == nil {
			l.inBadState = map[uint64]bool{}
		}
		l.inBadState[b.key] = bad
		lost = bad && draw.hit(forBurstLoss, b.Share) || lost
	}
	return lost
}

// delay draws the propagation delay of a packet on p, including jitter.
func (p *path) delay(k key) time.Duration {
	d := p.latency
	for _, j := range p.jitter {
		d += k.exponential(j.key, j.mean)
	}
	return d
}

// serviceTimes holds the completion times of a transmission.
type serviceTimes struct {
	firstHop time.Duration // the sender has transmitted the first hop
	served   time.Duration // all servers have finished, so the next transmission may follow
	lastHop  time.Duration // the last hop is complete, with the hops transmitted in sequence
}

// serve queues a transmission on every link and radio channel of p, and returns its completion
// times. The arguments packets and bytes give the size of the transmission, and acks is the number
// of its acknowledgements, which also occupy shared channels. Urgent traffic has priority on
// channels that support traffic classes.
func (p *path) serve(now time.Duration, packets, bytes, acks int, urgent bool) serviceTimes {
	s := serviceTimes{now, now, now}
	for i := range p.steps {
		t := &p.steps[i]
		work := t.work(packets, bytes)
		if t.shared && acks > 0 {
			work += t.work(acks, acks*tcpHeader)
		}
		serve := t.serve
		if urgent && t.classes {
			serve = t.servePriority
		}
		done := serve(now, work)
		if i < p.senderSteps {
			s.firstHop = max(s.firstHop, done)
		}
		s.served = max(s.served, done)
	}
	for i := range p.sends {
		t := &p.sends[i]
		work := t.work(packets, bytes)
		s.lastHop += work
		t.cell.sent += work + t.work(acks, acks*tcpHeader)
	}
	s.lastHop = max(s.lastHop, s.served)
	return s
}

// queueFull reports whether a downlink on p has a full queue.
func (p *path) queueFull(now time.Duration) bool {
	for i := range p.steps {
		if s := &p.steps[i]; s.limit > 0 && s.backlog(now) > s.limit {
			return true
		}
	}
	return false
}
