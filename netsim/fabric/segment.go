package fabric

import (
	"math"
	"time"
)

// maxSegment is the most that moves as one event.
const maxSegment = 64 << 10

// segmentTime is how long a segment may occupy the narrowest place of its path, if it
// is more than one packet: so fine is the sharing of a slow link.
const segmentTime = 5 * time.Millisecond

// Timeouts of a stream, as Linux has them.
const (
	minRetry   = 200 * time.Millisecond // TCP_RTO_MIN
	probeSlack = 2 * time.Millisecond   // TCP_TIMEOUT_MIN_US
	maxRetry   = 2 * time.Minute        // TCP_RTO_MAX
	giveUp     = 15 * time.Minute       // tcp_retries2 = 15 makes 924 s of it
	maxResend  = 15                     // of one segment on a link that loses
)

// The congestion control algorithms.
const (
	cubic = "cubic"
	bbr   = "bbr"
)

// firstWindow is what a new stream may send before it hears anything (RFC 6928).
const firstWindow = 10 * 1460

// halfStream is one direction of a stream. The network's lock guards all of it.
type halfStream struct {
	from, to *conn
	dataPath *link  // the data's way
	ackPath  *link  // the acknowledgements'
	sent     *Count // the sender's counters
	received *Count // the receiver's

	// The sender's side.
	unsent     fifo[*segment]
	resend     fifo[*segment] // found the receiver's host without power; go before unsent
	waiting    int            // bytes of unsent
	inFlight   int            // bytes under way or not acknowledged
	window     float64        // of congestion, in bytes; grows in slow start
	segment    int            // largest segment on the path as it was last
	queued     bool           // in the transmitter's line
	clogged    bool           // in a clog's line
	backingOff bool           // waits before it tries again
	busy       bool           // waits until the servers have its last segment behind them
	served     time.Duration  // when they have
	tries      int            // in vain, one after the other
	since      time.Duration  // of the first of tries
	last       time.Duration  // when the last segment arrives; none overtakes it
	tail       *tailLoss      // the last segment, if it is one
	finished   bool           // the end is in unsent, or sent
	done       bool           // the end has been acknowledged
	writing    bool           // a Write has the turn
	congestion string
	maxRetry   time.Duration // cap of the retransmission timeout
	sendMark   int           // AwaitSendable waits for waiting to fall below it
	info       TCPInfo

	// The receiver's side.
	unread fifo[[]byte]
	begun  int // bytes of the first of unread that have been read
	full   int // bytes of unread
	ended  bool
}

// A segment is a piece of a stream under way, and then its acknowledgement.
type segment struct {
	stream  *halfStream
	kind    Kind // Opened, Segment or Ended
	data    []byte
	size    int           // bytes of data, also after they have been handed over
	packets int           // in which it was sent
	rtt     time.Duration // of its first transmission
	acked   bool
}

// acks is how many packets acknowledge s: every second one is (RFC 1122, 4.2.3.2).
func (s *segment) acks() int { return (s.packets + 1) / 2 }

// newHalfStream makes the direction from one end to another; the stream counts for port.
func newHalfStream(from, to *conn, port uint16) *halfStream {
	a, b := from.host, to.host
	return &halfStream{
		from: from, to: to, dataPath: a.link(b), ackPath: b.link(a), sent: a.count(port), received: b.count(port),
		window: firstWindow, segment: firstWindow, congestion: cubic, maxRetry: maxRetry,
	}
}

// next is the segment to be sent next, or nil.
func (h *halfStream) next() *segment {
	switch {
	case h.resend.len() > 0:
		return *h.resend.first()
	case h.unsent.len() > 0:
		return *h.unsent.first()
	}
	return nil
}

// ready puts h in line if it has something that may be sent.
func (h *halfStream) ready(now time.Duration) {
	if h.queued || h.clogged || h.backingOff || h.busy || h.from.err != nil {
		return
	}
	s := h.next()
	if s == nil || h.inFlight > 0 && (h.tries > 0 || h.inFlight+s.size > int(h.window)) {
		return
	}
	if h.full+h.inFlight+s.size > h.from.host.net.cfg.Window {
		return
	}
	host := h.from.host
	if h.served > now+ring {
		h.busy = true
		host.net.plan(h.served-ring, (*serversFree)(h))
		return
	}
	if h.dataPath.from == h.dataPath.to { // it does not go through the radio
		h.send(now)
		return
	}
	h.queued = true
	if h.inFlight == 0 {
		host.air.fresh.push(h)
	} else {
		host.air.flows.push(h)
	}
	host.pump(now)
}

// rtt is the time there and back without queues.
func rtt(p, q *path) time.Duration { return p.oneWay() + q.oneWay() }

// retryAfter is the retransmission timeout: RFC 6298 without its estimator.
func retryAfter(p, q *path) time.Duration { return max(minRetry, 2*rtt(p, q)) }

// limit is the largest congestion window. Random loss does not lower BBR's. Otherwise it is what Mathis et al. (The macroscopic
// behavior of the TCP congestion avoidance algorithm, CCR 1997) give as
// rate = MSS/RTT * sqrt(3/2p), times RTT.
func (h *halfStream) limit(p *path) float64 {
	window, loss := h.from.host.net.cfg.Window, p.meanLoss()
	if loss == 0 || h.congestion == bbr {
		return float64(window)
	}
	mss := float64(p.mss())
	return min(max(mss*math.Sqrt(1.5/loss), mss), float64(window))
}

// segmentBytes is the size of segments on p under a window: whole packets, and so
// few that four segments fill the window well.
func (p *path) segmentBytes(window float64) int {
	size := float64(maxSegment)
	if slow := p.slowest(); slow > 0 {
		size = min(size, float64(segmentTime)/slow)
	}
	mss := p.mss()
	return max(int(min(size, window/4))/mss, 1) * mss
}

// send puts the next segment on its way.
func (h *halfStream) send(now time.Duration) {
	if h.next() == nil {
		return // the stream was abandoned while it stood in line
	}
	p, q := h.dataPath.now(now), h.ackPath.now(now)
	for _, way := range []*path{p, q} {
		if way.ok && way.clog != nil {
			h.clogged = true
			way.clog.streams = append(way.clog.streams, h)
			return
		}
	}
	if !p.ok || !q.ok || p.meanLoss() == 1 || q.meanLoss() == 1 || h.addressGone() {
		h.stall(now, p, q)
		return
	}
	s := h.take()
	limit := h.limit(p)
	h.window = min(h.window, limit)
	h.segment = p.segmentBytes(limit)
	s.packets = max(1, (s.size+p.mss()-1)/p.mss())
	wait, resent, unnoticed := h.recovery(p, q, s.packets)
	packets, bytes := s.packets+resent, s.size+tcpHeader*s.packets
	bytes += resent * min(bytes, p.mtu)
	h.sent.sent(packets, bytes)
	done := p.serve(now, packets, bytes, s.acks(), h.from.urgent)
	h.from.host.air.free = max(h.from.host.air.free, done.mine)
	h.inFlight += s.size
	h.info.Packets, h.info.Retransmitted = h.info.Packets+int64(packets), h.info.Retransmitted+int64(resent)
	due := done.through + p.delay(h.dataPath.nextSegment())
	s.rtt = due - now + q.oneWay()
	h.arrive(s, due, wait, rtt(p, q), unnoticed)
	h.served = done.served
	h.ready(now)
}

// arrive plans the arrival of s, which is due then if nothing is lost, and waits so much longer. Its
// acknowledgement tells the sender of a loss before it that nothing had told of.
func (h *halfStream) arrive(s *segment, due, wait, rtt time.Duration, unnoticed bool) {
	n := h.from.host.net
	if t := h.tail; t != nil && t.s != nil && wait == 0 && due+rtt < h.last {
		h.last = max(t.after, due+rtt)
		n.plan(h.last, t.s)
		t.s = nil
	}
	after := h.last
	h.last, h.tail = max(h.last, due+wait), nil
	if !unnoticed {
		n.plan(h.last, s)
		return
	}
	h.tail = &tailLoss{s, after}
	n.plan(h.last, h.tail)
}

// A tailLoss is a lost segment that nothing follows. It arrives after a timeout, unless something does.
type tailLoss struct {
	s     *segment      // nil once it has arrived, or will otherwise
	after time.Duration // when the one before it arrives
}

func (t *tailLoss) run(n *Net, now time.Duration) {
	if s := t.s; s != nil {
		t.s = nil
		s.run(n, now)
	}
}

// serversFree is the end of a halfStream's wait for the servers.
type serversFree halfStream

func (f *serversFree) run(_ *Net, now time.Duration) {
	h := (*halfStream)(f)
	h.busy = false
	h.ready(now)
}

// take removes the next segment from its line.
func (h *halfStream) take() *segment {
	if h.resend.len() > 0 {
		return h.resend.pop()
	}
	s := h.unsent.pop()
	h.waiting -= s.size
	if h.waiting <= h.from.host.net.cfg.Window/2 || h.waiting < h.sendMark {
		h.from.writable.open()
	}
	return s
}

// recovery draws how much later a segment arrives because packets of it were lost,
// and how many had to be sent again. As with Linux's RACK-TLP (RFC 8985), a loss costs a
// round trip if something follows for the receiver to tell, three if a probe for the tail
// finds it, and a timeout if the packet was alone: then it is unnoticed. One more loss costs a
// timeout twice as long.
func (h *halfStream) recovery(p, q *path, packets int) (wait time.Duration, resent int, unnoticed bool) {
	k := h.dataPath.nextSegment()
	loss := p.meanLoss()
	if !k.hit(forLoss, 1-math.Pow(1-loss, float64(packets))) {
		return 0, 0, false
	}
	timeout := min(retryAfter(p, q), h.maxRetry)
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
		if followed && h.congestion == bbr { // its window keeps packets flowing, which reveal the loss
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

// furtherLoss is the probability that each other packet is lost in a segment that has lost one. With it
// the expected losses of all segments add up to the link's.
func furtherLoss(loss float64, packets int) float64 {
	n := float64(packets)
	return (n*loss/(1-math.Pow(1-loss, n)) - 1) / (n - 1)
}

// stall waits before it tries again, longer each time, and gives up in the end.
func (h *halfStream) stall(now time.Duration, p, q *path) {
	if h.tries == 0 {
		h.since = now
	}
	if now-h.since >= giveUpAfter(h.maxRetry) {
		h.note(now, TimedOut, 0, 0)
		h.from.abandon(errTimedOut)
		return
	}
	wait := h.maxRetry
	if h.tries < 10 {
		wait = min(retryAfter(p, q)<<h.tries, h.maxRetry)
	}
	h.tries++
	h.backingOff = true
	n := h.from.host.net
	n.plan(now+wait, (*retryTimer)(h))
	h.note(now, Retried, 0, 0)
}

// retryTimer is the end of a halfStream's wait to try again.
type retryTimer halfStream

func (r *retryTimer) run(_ *Net, now time.Duration) {
	h := (*halfStream)(r)
	h.backingOff = false
	h.ready(now)
}

// run lets a segment arrive, and later its acknowledgement.
func (s *segment) run(_ *Net, now time.Duration) {
	h := s.stream
	if s.acked {
		h.acknowledged(now, s)
		return
	}
	if h.to.host.holds(s) {
		return
	}
	switch p := h.ackPath.now(now); {
	case !h.to.host.wired:
		h.lose(now, s)
	case !h.to.gone(s):
		h.deliver(now, s)
		s.acked = true
		h.from.host.net.plan(now+p.oneWay(), s)
	case p.ok:
		h.drop(s)
		h.from.host.net.plan(now+p.oneWay(), &reset{h.from})
	default: // the reset is lost
		h.lose(now, s)
	}
}

// lose puts s back, for there was nobody to take it.
func (h *halfStream) lose(now time.Duration, s *segment) {
	h.inFlight -= s.size
	if h.from.err != nil {
		h.drop(s)
		return
	}
	h.resend.push(s)
	if !h.backingOff {
		h.stall(now, h.dataPath.now(now), h.ackPath.now(now))
	}
}

// drop frees what s carries.
func (h *halfStream) drop(s *segment) {
	if s.data != nil {
		h.from.host.net.buffers.put(s.data)
		s.data = nil
	}
}

// deliver hands s to the receiver.
func (h *halfStream) deliver(now time.Duration, s *segment) {
	h.received.received(s.packets, s.size+tcpHeader*s.packets)
	h.received.sent(s.acks(), s.acks()*tcpHeader)
	h.note(now, s.kind, s.size, sum(s.data))
	switch s.kind {
	case Ended:
		h.ended = true
	case Segment:
		h.unread.push(s.data)
		h.full += s.size
		s.data = nil
	}
	h.to.readable.open()
}

// acknowledged opens the window again.
func (h *halfStream) acknowledged(now time.Duration, s *segment) {
	h.inFlight -= s.size
	h.tries = 0
	h.info.observeRTT(s.rtt, s.acks())
	h.sent.received(s.acks(), s.acks()*tcpHeader)
	if h.from.err != nil {
		return
	}
	h.window = min(h.window+float64(s.size), h.limit(h.dataPath.now(now)))
	if s.kind == Ended {
		h.done = true
		if h.from.closed {
			h.from.leave()
		}
		return
	}
	h.ready(now)
}

func (h *halfStream) note(now time.Duration, k Kind, size int, sum uint32) {
	h.from.host.net.note(Event{
		now, k, h.from.host.index, h.to.host.index, uint16(h.from.local.Port), uint16(h.from.remote.Port), size, sum,
	})
}

// A reset tells an end that the other is gone.
type reset struct{ to *conn }

func (r *reset) run(_ *Net, now time.Duration) {
	c := r.to
	if c.host.holds(r) || c.err != nil {
		return
	}
	c.in.note(now, Reset, 0, 0)
	c.abandon(errReset)
}
