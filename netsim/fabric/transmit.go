package fabric

import (
	"net"
	"time"
)

// A transmitter is a send queue of a host. Like fq_codel, the Linux default, it serves its flows
// round-robin, one packet or segment at a time. All datagrams form one flow, and each direction of
// a stream is another. A stream that was idle goes before bulk streams (RFC 8290, 4.2). Large
// transfers therefore do not delay a heartbeat, and only datagrams can fill the queue.
type transmitter struct {
	host    *Host
	packets fifo[*packet]
	bytes   int               // total size of packets
	flows   fifo[*halfStream] // streams that are ready to send
	fresh   fifo[*halfStream] // ready streams with nothing in flight; served first
	streams bool              // whether a stream goes next, rather than a datagram
	free    time.Duration     // when the last transmission ends
	due     time.Duration     // when the next sendTimer fires; zero if none is scheduled
}

// txRingTime is how far ahead of the channel a host dequeues packets. It models the transmit ring
// of a network card.
const txRingTime = time.Millisecond

// clear discards everything that is queued.
func (t *transmitter) clear() {
	for t.waiting() > 0 {
		t.nextStream().queued = false
	}
	*t = transmitter{host: t.host, free: t.free, due: t.due}
}

// sendQueue returns the queue for urgent or for ordinary traffic. A radio with traffic classes has one
// queue per class, as Linux's mac80211 has, so urgent packets do not wait for the host's own transfers.
func (h *Host) sendQueue(urgent bool) *transmitter {
	if urgent && h.radio.Classes {
		return &h.urgentTx
	}
	return &h.tx
}

// occupy records that a transmission lasts until end.
func (t *transmitter) occupy(end time.Duration) { t.free = max(t.free, end) }

// waiting returns the number of queued streams.
func (t *transmitter) waiting() int { return t.flows.len() + t.fresh.len() }

// nextStream dequeues the next stream. At least one must be queued.
func (t *transmitter) nextStream() *halfStream {
	if t.fresh.len() > 0 {
		return t.fresh.pop()
	}
	return t.flows.pop()
}

// sendTimer is the task that resumes transmission when the channel becomes free.
type sendTimer transmitter

func (p *sendTimer) run(_ *Net, now time.Duration) {
	t := (*transmitter)(p)
	if now >= t.due {
		t.due = 0
	}
	t.transmit(now)
}

// transmit sends as much of the queued data as the channel currently allows.
func (t *transmitter) transmit(now time.Duration) {
	h := t.host
	for h.paused == 0 && t.packets.len()+t.waiting() > 0 {
		if at := t.free - txRingTime; at > now {
			if t.due == 0 || at < t.due {
				t.due = at
				h.net.schedule(at, (*sendTimer)(t))
			}
			return
		}
		t.streams = !t.streams
		if t.waiting() > 0 && (t.streams || t.packets.len() == 0) {
			s := t.nextStream()
			s.queued = false
			s.send(now)
			continue
		}
		p := t.packets.pop()
		t.bytes -= len(p.data)
		h.send(now, p)
	}
}

// pausedQueue is the minimum size of the send queue during a pause, in bytes.
const pausedQueue = 4 << 20

// queue adds p to the send queue, or drops it if the queue is full.
func (h *Host) queue(now time.Duration, p *packet) {
	if p.link.to == h { // loopback bypasses the radio
		h.send(now, p)
		return
	}
	capacity := h.radio.Queue
	if h.net.cfg.Tune != nil {
		if hops := p.link.currentPath(now).hops; len(hops) > 1 {
			from, _ := radios(h, hops[1])
			capacity = from.Queue
		}
	}
	if h.paused != 0 {
		capacity = max(capacity, pausedQueue)
	}
	t := h.sendQueue(p.from.urgent)
	if t.bytes+len(p.data) > capacity {
		p.drop(now, QueueFull)
		return
	}
	t.bytes += len(p.data)
	t.packets.push(p)
	t.transmit(now)
}

// A packet is one datagram.
type packet struct {
	link       *link // nil if no host has the destination address
	from       *packetConn
	translated *net.UDPAddr // the source address after NAT; nil if it is unchanged
	fromPort   uint16
	toPort     uint16
	boot       int // the sender's boot counter
	data       []byte
}

// send transmits p. It applies loss, corruption, duplication and reordering, and schedules the
// arrival.
func (h *Host) send(now time.Duration, p *packet) {
	path := p.link.currentPath(now)
	if path.clog != nil && path.ok {
		if !path.clog.hold(p) {
			p.drop(now, QueueFull)
		}
		return
	}
	size := len(p.data) + udpHeader
	switch {
	case !path.ok:
		p.drop(now, path.why)
		return
	case size > path.mtu:
		p.drop(now, TooLarge)
		return
	case path.queueFull(now):
		p.drop(now, QueueFull)
		return
	}
	h.count(p.toPort).sent(1, size)
	h.net.meter(path, p.toPort, 1, size, 0)
	served := path.serve(now, 1, size, 0, p.from.urgent)
	h.sendQueue(p.from.urgent).occupy(served.firstHop)
	done := served.lastHop
	k := p.link.nextPacket()
	if p.link.lost(path, k) {
		p.drop(now, Lost)
		return
	}
	for _, c := range path.flips {
		if f := k.with(c.key); f.hit(forFault, c.share) && len(p.data) > 0 {
			bit := uint64(f.with(1)) % uint64(8*len(p.data))
			p.data[bit/8] ^= 1 << (bit % 8)
		}
	}
	for _, c := range path.copies {
		if f := k.with(c.key); f.hit(forFault, c.share) {
			duplicate := *p
			duplicate.data = append(h.net.buffers.get(len(p.data)), p.data...)
			h.net.schedule(done+path.delay(f), &duplicate)
		}
	}
	for _, l := range path.late {
		if k.with(l.key).hit(forFault, l.share) {
			done += l.by
		}
	}
	h.net.schedule(done+path.delay(k), p)
}

// run handles the arrival of p at its destination.
func (p *packet) run(n *Net, now time.Duration) {
	h := p.link.to
	if h.deferIfPaused(p) {
		return
	}
	s := h.ports.packets[p.toPort]
	switch {
	case !h.powered:
		p.drop(now, HostOff)
	case s == nil, s.addr.IP.IsLoopback() && p.link.from != h:
		p.drop(now, NoSocket)
	case s.bytes+len(p.data) > socketBuffer:
		p.drop(now, QueueFull)
	default:
		h.count(p.toPort).received(1, len(p.data)+udpHeader)
		n.record(p.event(now, Delivered))
		s.bytes += len(p.data)
		s.arrived.push(p)
		s.readable.broadcast()
	}
}

// drop records why p was dropped and frees its buffer.
func (p *packet) drop(now time.Duration, why Kind) {
	n := p.from.host.net
	n.record(p.event(now, why))
	n.buffers.put(p.data)
}

func (p *packet) event(now time.Duration, k Kind) Event {
	to := -1
	if p.link != nil {
		to = p.link.to.index
	}
	return Event{now, k, p.from.host.index, to, p.fromPort, p.toPort, len(p.data), sum(p.data)}
}

// record adds e to the statistics, the digest and the trace.
func (n *Net) record(e Event) {
	n.eventCounts[e.Kind]++
	n.carried[min(e.FromPort, e.ToPort)] += uint64(e.Len)
	n.eventLog.add(e)
}
