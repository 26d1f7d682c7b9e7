package fabric

import (
	"math"
	"time"
)

// maxSegment is the maximum number of stream bytes that one event carries.
const maxSegment = 64 << 10

// segmentTime limits how long a multi-packet segment occupies the bottleneck of its path. It is the
// granularity at which streams share a slow link.
const segmentTime = 5 * time.Millisecond

// The TCP timeouts of Linux.
const (
	minRetry   = 200 * time.Millisecond // TCP_RTO_MIN
	probeSlack = 2 * time.Millisecond   // TCP_TIMEOUT_MIN_US
	maxRetry   = 2 * time.Minute        // TCP_RTO_MAX
	giveUp     = 15 * time.Minute       // tcp_retries2 = 15 amounts to 924 s
	maxResend  = 15                     // retransmissions of one segment on a lossy link
)

// The congestion control algorithms.
const (
	cubic = "cubic"
	bbr   = "bbr"
)

// initialWindow is the initial congestion window in bytes (RFC 6928).
const initialWindow = 10 * 1460

// A halfStream is one direction of a stream. All fields are guarded by Net.mu.
type halfStream struct {
	from, to *conn
	dataPath *link  // carries the data
	ackPath  *link  // carries the acknowledgements
	port     uint16 // the listener's port, under which the traffic is counted
	sent     *Count // the sender's counters
	received *Count // the receiver's counters

	// Sender state.
	unsent     fifo[*segment]
	resend     fifo[*segment] // segments that found the receiver powered off; sent before unsent
	waiting    int            // total size of unsent
	inFlight   int            // bytes sent but not acknowledged
	window     float64        // congestion window in bytes; grows by slow start
	segment    int            // maximum segment size on the most recent path
	queued     bool           // queued in the transmitter
	clogged    bool           // held by a Clog
	backingOff bool           // waiting for the retransmission timer
	busy       bool           // waiting for the servers to finish the previous segment
	served     time.Duration  // when the servers finish the previous segment
	tries      int            // consecutive failed transmissions
	since      time.Duration  // time of the first of these failures
	last       time.Duration  // arrival time of the previous segment, which later ones cannot overtake
	tail       *tailLoss      // set if the previous segment is a tail loss
	finished   bool           // the FIN is queued or sent
	done       bool           // the FIN is acknowledged
	writing    bool           // a Write is blocked; other Writes must wait for it
	congestion string
	maxRetry   time.Duration // upper limit of the retransmission timeout
	sendMark   int           // AwaitSendable blocks until waiting falls below this
	info       TCPInfo

	// Receiver state.
	unread      fifo[[]byte]
	readOffset  int // bytes already read from the first buffer of unread
	unreadBytes int // bytes left in unread
	ended       bool
}

// A segment is a part of a stream in flight. After delivery, the same value represents its
// acknowledgement.
type segment struct {
	stream  *halfStream
	kind    Kind // Opened, Segment or Ended
	data    []byte
	size    int           // length of data; remains valid after data has been delivered
	packets int           // number of IP packets that carry the segment
	rtt     time.Duration // round-trip time of the first transmission
	acked   bool
}

// acks returns the number of acknowledgements for s: one for every second packet (RFC 1122,
// 4.2.3.2).
func (s *segment) acks() int { return (s.packets + 1) / 2 }

// newHalfStream returns one direction of a stream. Its traffic is counted under port.
func newHalfStream(from, to *conn, port uint16) *halfStream {
	a, b := from.host, to.host
	return &halfStream{
		from: from, to: to, dataPath: a.link(b), ackPath: b.link(a), port: port, sent: a.count(port), received: b.count(port),
		window: initialWindow, segment: initialWindow, congestion: cubic, maxRetry: maxRetry,
	}
}

// next returns the next segment to send, or nil.
func (h *halfStream) next() *segment {
	switch {
	case h.resend.len() > 0:
		return *h.resend.first()
	case h.unsent.len() > 0:
		return *h.unsent.first()
	}
	return nil
}

// trySend adds h to its host's send queue if h can send. That requires a waiting segment that fits
// into both the congestion window and the receive window.
func (h *halfStream) trySend(now time.Duration) {
	if h.queued || h.clogged || h.backingOff || h.busy || h.from.err != nil {
		return
	}
	s := h.next()
	if s == nil || h.inFlight > 0 && (h.tries > 0 || h.inFlight+s.size > int(h.window)) {
		return
	}
	if h.unreadBytes+h.inFlight+s.size > h.from.host.net.cfg.Window {
		return
	}
	host := h.from.host
	if h.served > now+txRingTime {
		h.busy = true
		host.net.schedule(h.served-txRingTime, (*serversFree)(h))
		return
	}
	if h.dataPath.from == h.dataPath.to { // loopback bypasses the radio
		h.send(now)
		return
	}
	h.queued = true
	t := host.sendQueue(h.from.urgent)
	if h.inFlight == 0 {
		t.fresh.push(h)
	} else {
		t.flows.push(h)
	}
	t.transmit(now)
}

// rtt returns the round-trip time over the forward path p and the return path q, excluding
// queueing.
func rtt(p, q *path) time.Duration { return p.oneWay() + q.oneWay() }

// retransmitTimeout approximates the timeout of RFC 6298, without its RTT estimator.
func retransmitTimeout(p, q *path) time.Duration { return max(minRetry, 2*rtt(p, q)) }

// maxWindow returns the upper limit of the congestion window. BBR ignores random loss. For other
// algorithms, the limit is RTT times the rate MSS/RTT * sqrt(3/2p) from Mathis et al. (The
// macroscopic behavior of the TCP congestion avoidance algorithm, CCR 1997).
func (h *halfStream) maxWindow(p *path) float64 {
	window, loss := h.from.host.net.cfg.Window, p.meanLoss()
	if loss == 0 || h.congestion == bbr {
		return float64(window)
	}
	mss := float64(p.mss())
	return min(max(mss*math.Sqrt(1.5/loss), mss), float64(window))
}

// segmentBytes returns the segment size for p and the given window. It is a whole number of
// packets, small enough for four segments to fit into the window.
func (p *path) segmentBytes(window float64) int {
	size := float64(maxSegment)
	if slow := p.bottleneckCost(); slow > 0 {
		size = min(size, float64(segmentTime)/slow)
	}
	mss := p.mss()
	return max(int(min(size, window/4))/mss, 1) * mss
}

// send transmits the next segment.
func (h *halfStream) send(now time.Duration) {
	if h.next() == nil {
		return // the stream was aborted while it was queued
	}
	p, q := h.dataPath.currentPath(now), h.ackPath.currentPath(now)
	for _, direction := range []*path{p, q} {
		if direction.ok && direction.clog != nil {
			h.clogged = true
			direction.clog.streams = append(direction.clog.streams, h)
			return
		}
	}
	if !p.ok || !q.ok || p.meanLoss() == 1 || q.meanLoss() == 1 || h.addressGone() || !h.passesNAT(now, p, q) {
		h.backOff(now, p, q)
		return
	}
	s := h.dequeue()
	limit := h.maxWindow(p)
	h.window = min(h.window, limit)
	h.segment = p.segmentBytes(limit)
	s.packets = max(1, (s.size+p.mss()-1)/p.mss())
	wait, resent, unnoticed := h.recovery(p, q, s.packets)
	packets, bytes := s.packets+resent, s.size+tcpHeader*s.packets
	bytes += resent * min(bytes, p.mtu)
	h.sent.sent(packets, bytes)
	h.from.host.net.meter(p, h.port, packets, bytes, s.acks())
	done := p.serve(now, packets, bytes, s.acks(), h.from.urgent)
	h.from.host.sendQueue(h.from.urgent).occupy(done.firstHop)
	h.inFlight += s.size
	h.info.Packets, h.info.Retransmitted = h.info.Packets+int64(packets), h.info.Retransmitted+int64(resent)
	due := done.lastHop + p.delay(h.dataPath.nextSegment())
	s.rtt = due - now + q.oneWay()
	h.scheduleArrival(s, due, wait, rtt(p, q), unnoticed)
	h.served = done.served
	h.trySend(now)
}

// scheduleArrival schedules the delivery of s at the time due+wait, where wait is the delay for
// recovering lost packets. The argument unnoticed is true if s is a tail loss, which must wait for
// its retransmission timeout (see tailLoss). If the previous segment is a tail loss, the
// acknowledgement of s can reveal that loss before the timeout. The previous segment is then
// delivered earlier.
func (h *halfStream) scheduleArrival(s *segment, due, wait, rtt time.Duration, unnoticed bool) {
	n := h.from.host.net
	if t := h.tail; t != nil && t.s != nil && wait == 0 && due+rtt < h.last {
		h.last = max(t.after, due+rtt)
		n.schedule(h.last, t.s)
		t.s = nil
	}
	after := h.last
	h.last, h.tail = max(h.last, due+wait), nil
	if !unnoticed {
		n.schedule(h.last, s)
		return
	}
	h.tail = &tailLoss{s, after}
	n.schedule(h.last, h.tail)
}

// A tailLoss is a lost segment with no segment after it. It is delivered after a retransmission
// timeout, unless a later segment reveals the loss first.
type tailLoss struct {
	s     *segment      // nil once the segment is delivered or rescheduled
	after time.Duration // arrival time of the previous segment
}

func (t *tailLoss) run(n *Net, now time.Duration) {
	if s := t.s; s != nil {
		t.s = nil
		s.run(n, now)
	}
}

// serversFree is the task that resumes a halfStream when its servers become free.
type serversFree halfStream

func (f *serversFree) run(_ *Net, now time.Duration) {
	h := (*halfStream)(f)
	h.busy = false
	h.trySend(now)
}

// dequeue removes and returns the next segment to send.
func (h *halfStream) dequeue() *segment {
	if h.resend.len() > 0 {
		return h.resend.pop()
	}
	s := h.unsent.pop()
	h.waiting -= s.size
	if h.waiting <= h.from.host.net.cfg.Window/2 || h.waiting < h.sendMark {
		h.from.writable.broadcast()
	}
	return s
}

// recovery randomly decides which packets of a segment are lost. It returns the resulting delay and
// the number of retransmitted packets.
//
// The model follows TCP loss detection in Linux (RACK-TLP, RFC 8985). A loss costs one round trip
// if later packets reveal it, and three round trips if a tail loss probe finds it. If the lost
// packet was the only one in flight, it costs a retransmission timeout, and unnoticed is true. Each
// further loss of the same packet doubles the timeout.
func (h *halfStream) recovery(p, q *path, packets int) (wait time.Duration, resent int, unnoticed bool) {
	k := h.dataPath.nextSegment()
	loss := p.meanLoss()
	if !k.hit(forLoss, 1-math.Pow(1-loss, float64(packets))) {
		return 0, 0, false
	}
	timeout := min(retransmitTimeout(p, q), h.maxRetry)
	followed := h.waiting > 0 || h.inFlight+packets*p.mss() >= 4*p.mss()
	switch {
	case followed:
		wait = rtt(p, q)
	case packets > 1:
		wait = min(3*rtt(p, q)+probeSlack, timeout)
	default:
		wait, timeout, unnoticed = timeout, min(2*timeout, h.maxRetry), true
	}
	for resent = 1; resent < maxResend && k.with(forRetry).hit(uint64(resent), loss); resent++ {
		if followed && h.congestion == bbr { // BBR keeps packets flowing, and they reveal the loss
			wait += rtt(p, q)
			continue
		}
		wait += timeout
		timeout = min(2*timeout, h.maxRetry)
	}
	unnoticed = unnoticed && resent == 1
	for i := 1; i < packets; i++ { // further losses are repaired in the same round trips
		if k.with(forLoss).hit(uint64(i), furtherLoss(loss, packets)) {
			resent++
		}
	}
	return wait, resent, unnoticed
}

// furtherLoss applies to a segment that has already lost one packet, and returns the loss
// probability of each of its remaining packets. The probability is chosen so that the expected loss
// over all segments matches the link's loss rate.
func furtherLoss(loss float64, packets int) float64 {
	n := float64(packets)
	return (n*loss/(1-math.Pow(1-loss, n)) - 1) / (n - 1)
}

// backOff schedules a retransmission with exponential backoff, or aborts the stream when it has
// timed out.
func (h *halfStream) backOff(now time.Duration, p, q *path) {
	if h.tries == 0 {
		h.since = now
	}
	if now-h.since >= giveUpAfter(h.maxRetry) {
		h.record(now, TimedOut, 0, 0)
		h.from.abort(errTimedOut)
		return
	}
	wait := h.maxRetry
	if h.tries < 10 {
		wait = min(retransmitTimeout(p, q)<<h.tries, h.maxRetry)
	}
	h.tries++
	h.backingOff = true
	n := h.from.host.net
	n.schedule(now+wait, (*retryTimer)(h))
	h.record(now, Retried, 0, 0)
}

// retryTimer is the task that ends the backoff of a halfStream.
type retryTimer halfStream

func (r *retryTimer) run(_ *Net, now time.Duration) {
	h := (*halfStream)(r)
	h.backingOff = false
	h.trySend(now)
}

// run is called twice for a segment. The first call handles the arrival of the segment, and the
// second handles the arrival of its acknowledgement.
func (s *segment) run(_ *Net, now time.Duration) {
	h := s.stream
	if s.acked {
		h.acknowledged(now, s)
		return
	}
	if h.to.host.deferIfPaused(s) {
		return
	}
	switch p := h.ackPath.currentPath(now); {
	case !h.to.host.powered:
		h.lose(now, s)
	case !h.to.rejects(s):
		h.deliver(now, s)
		s.acked = true
		h.from.host.net.schedule(now+p.oneWay(), s)
	case p.ok:
		h.drop(s)
		h.from.host.net.schedule(now+p.oneWay(), &reset{h.from})
	default: // the reset is lost
		h.lose(now, s)
	}
}

// lose queues s for retransmission, because the receiver did not get it.
func (h *halfStream) lose(now time.Duration, s *segment) {
	h.inFlight -= s.size
	if h.from.err != nil {
		h.drop(s)
		return
	}
	h.resend.push(s)
	if !h.backingOff {
		h.backOff(now, h.dataPath.currentPath(now), h.ackPath.currentPath(now))
	}
}

// drop returns the buffer of s to the pool.
func (h *halfStream) drop(s *segment) {
	if s.data != nil {
		h.from.host.net.buffers.put(s.data)
		s.data = nil
	}
}

// deliver passes s to the receiver.
func (h *halfStream) deliver(now time.Duration, s *segment) {
	h.received.received(s.packets, s.size+tcpHeader*s.packets)
	h.received.sent(s.acks(), s.acks()*tcpHeader)
	h.record(now, s.kind, s.size, sum(s.data))
	switch s.kind {
	case Ended:
		h.ended = true
	case Segment:
		h.unread.push(s.data)
		h.unreadBytes += s.size
		s.data = nil
	}
	h.to.readable.broadcast()
}

// acknowledged handles the acknowledgement of s, which frees and grows the window.
func (h *halfStream) acknowledged(now time.Duration, s *segment) {
	h.inFlight -= s.size
	h.tries = 0
	h.info.observeRTT(s.rtt, s.acks())
	h.sent.received(s.acks(), s.acks()*tcpHeader)
	if h.from.err != nil {
		return
	}
	h.window = min(h.window+float64(s.size), h.maxWindow(h.dataPath.currentPath(now)))
	if s.kind == Ended {
		h.done = true
		if h.from.closed {
			h.from.unregister()
		}
		return
	}
	h.trySend(now)
}

func (h *halfStream) record(now time.Duration, k Kind, size int, sum uint32) {
	h.from.host.net.record(Event{
		now, k, h.from.host.index, h.to.host.index, uint16(h.from.local.Port), uint16(h.from.remote.Port), size, sum,
	})
}

// A reset is a TCP RST in flight. It notifies a connection that its peer is gone.
type reset struct{ to *conn }

func (r *reset) run(_ *Net, now time.Duration) {
	c := r.to
	if c.host.deferIfPaused(r) || c.err != nil {
		return
	}
	c.in.record(now, Reset, 0, 0)
	c.abort(errReset)
}
