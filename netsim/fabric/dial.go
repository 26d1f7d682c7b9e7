package fabric

import (
	"context"
	"net"
	"os"
	"slices"
	"time"
)

// backlog is the length of a listener's accept queue. A dialler that finds it full retries.
const backlog = 128

// Connection requests are retransmitted after 1, 2, 4, ... seconds, as on Linux.
const (
	firstDialRetry = time.Second
	maxDialRetries = 6
)

// A listener is a listening stream socket.
type listener struct {
	host   *Host
	addr   *net.TCPAddr
	urgent bool

	// The fields below are guarded by Net.mu.
	arrived    fifo[*conn]
	acceptable condition
	deadline   time.Time
	err        error
}

// Listen opens a listening stream socket at "host:port". Port 0 selects a free port. Listen fails
// with EADDRINUSE if another socket of this host listens on the port.
func (h *Host) Listen(ctx context.Context, addr string) (net.Listener, error) {
	return h.listen(ctx, addr, false)
}

func (h *Host) listen(ctx context.Context, addr string, urgent bool) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	ip, port, err := h.bind(ctx, addr, func(p uint16) bool { return h.ports.streams[p] != nil })
	if err != nil {
		return nil, opError("listen", "tcp", nil, nil, err)
	}
	l := &listener{host: h, addr: &net.TCPAddr{IP: ip, Port: int(port)}, urgent: urgent}
	h.ports.streams[port] = l
	return l, nil
}

func (l *listener) Addr() net.Addr { return l.addr }

// Accept waits for the next connection.
func (l *listener) Accept() (net.Conn, error) {
	n := l.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		switch {
		case l.err != nil:
			return nil, opError("accept", "tcp", nil, l.addr, l.err)
		case expired(l.deadline):
			return nil, opError("accept", "tcp", nil, l.addr, os.ErrDeadlineExceeded)
		case l.arrived.len() > 0:
			return l.arrived.pop(), nil
		}
		n.wait(&l.acceptable, l.deadline)
	}
}

// SetDeadline makes Accept fail after t. The zero time means no deadline.
func (l *listener) SetDeadline(t time.Time) error {
	n := l.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if l.err != nil {
		return opError("set", "tcp", nil, l.addr, l.err)
	}
	l.deadline = t
	l.acceptable.broadcast()
	return nil
}

// Close closes the socket and resets the connections that have not been accepted.
func (l *listener) Close() error {
	n := l.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if l.err != nil {
		return opError("close", "tcp", nil, l.addr, l.err)
	}
	l.fail(net.ErrClosed)
	now := n.now()
	for l.arrived.len() > 0 {
		c := l.arrived.pop()
		if c.err != nil {
			continue
		}
		c.closed = true
		c.abort(net.ErrClosed)
		if p := c.out.dataPath.currentPath(now); p.ok {
			n.schedule(now+p.oneWay(), &reset{c.in.from})
		}
	}
	return nil
}

func (l *listener) fail(err error) {
	l.err = err
	if port := uint16(l.addr.Port); l.host.ports.streams[port] == l {
		delete(l.host.ports.streams, port)
	}
	l.acceptable.broadcast()
}

// enqueue adds c to the accept queue. It reports false if the listener is closed or the queue is
// full.
func (l *listener) enqueue(c *conn) bool {
	if l.err != nil || l.arrived.len() >= 2*backlog { // the queue had space when the request arrived
		return false
	}
	c.register()
	l.arrived.push(c)
	l.acceptable.broadcast()
	return true
}

// matches reports whether l accepts connections addressed to ip.
func (l *listener) matches(ip net.IP) bool { return l.addr.IP.IsUnspecified() || l.addr.IP.Equal(ip) }

// A dial is a connection attempt in progress.
type dial struct {
	from      *Host
	to        *Host // nil if no host has the address
	ip        net.IP
	port      uint16
	urgent    bool
	step      func(d *dial, now time.Duration)
	tries     int
	at        *listener     // the listener that responded
	toBoot    int           // the boot counter of the remote host when it responded
	done      chan struct{} // closed by complete
	completed bool
	conn      *conn // conn and err are guarded by Net.mu
	err       error
}

// Dial opens a stream to "host:port", where host is a name or an IP address. Connecting takes one
// round trip, and so does a refusal when no socket is listening. If the remote host does not
// respond, Dial blocks until ctx ends or 127 s have passed.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return h.dialAs(ctx, addr, false)
}

func (h *Host) dialAs(ctx context.Context, addr string, urgent bool) (net.Conn, error) {
	d, err := h.dial(ctx, addr, urgent)
	if err != nil {
		return nil, opError("dial", "tcp", nil, nil, err)
	}
	select {
	case <-d.done:
	case <-ctx.Done():
	}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if !d.completed {
		d.complete(nil, ctx.Err())
	}
	if d.err != nil {
		return nil, opError("dial", "tcp", nil, &net.TCPAddr{IP: d.ip, Port: int(d.port)}, d.err)
	}
	return d.conn, nil
}

// dial validates the address and schedules the first connection request.
func (h *Host) dial(ctx context.Context, addr string, urgent bool) (*dial, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if err := h.checkUsable(); err != nil {
		return nil, err
	}
	ip, port, err := h.resolve(addr)
	if err != nil {
		return nil, err
	}
	if ip.IsUnspecified() {
		ip = net.IPv4(127, 0, 0, 1).To4()
	}
	d := &dial{from: h, to: h.hostAt(ip), ip: ip, port: port, urgent: urgent, done: make(chan struct{})}
	h.ports.dials = append(h.ports.dials, d)
	d.step = (*dial).request
	h.net.schedule(h.net.now(), d)
	return d, nil
}

// complete ends the connection attempt with a connection or an error.
func (d *dial) complete(c *conn, err error) {
	d.completed, d.conn, d.err = true, c, err
	if i := slices.Index(d.from.ports.dials, d); i >= 0 {
		d.from.ports.dials = slices.Delete(d.from.ports.dials, i, i+1)
	}
	close(d.done)
}

func (d *dial) run(_ *Net, now time.Duration) {
	if !d.completed {
		d.step(d, now)
	}
}

// after schedules step as the next step of the handshake.
func (d *dial) after(at time.Duration, step func(*dial, time.Duration)) {
	d.step = step
	d.from.net.schedule(at, d)
}

// request sends the connection request (SYN).
func (d *dial) request(now time.Duration) {
	if d.from.deferIfPaused(d) {
		return
	}
	if len(d.from.net.sites) > 0 { // either host may have moved since the last request
		d.to = d.from.hostAt(d.ip)
	}
	if d.to == nil {
		d.retry(now)
		return
	}
	out, back := d.from.link(d.to), d.to.link(d.from)
	p, q := out.currentPath(now), back.currentPath(now)
	k := out.nextSegment()
	if !p.ok || !q.ok || p.clog != nil || q.clog != nil || k.hit(forLoss, p.meanLoss()) || k.hit(forRetry, q.meanLoss()) {
		d.retry(now)
		return
	}
	d.from.count(d.port).sent(1, tcpHeader)
	d.from.net.meter(p, d.port, 1, tcpHeader, 0)
	done := p.serve(now, 1, tcpHeader, 0, d.urgent)
	d.after(done.lastHop+p.delay(k), (*dial).arrive)
}

// retry schedules a retransmission of the request, or fails the attempt after the last retry.
func (d *dial) retry(now time.Duration) {
	to := -1
	if d.to != nil {
		to = d.to.index
	}
	e := Event{At: now, Kind: Retried, From: d.from.index, To: to, ToPort: d.port}
	wait := firstDialRetry << d.tries
	if d.tries++; d.tries > maxDialRetries+1 {
		e.Kind = TimedOut
		d.from.net.record(e)
		d.complete(nil, errTimedOut)
		return
	}
	d.from.net.record(e)
	d.after(now+wait, (*dial).request)
}

// arrive handles the request at the remote host.
func (d *dial) arrive(now time.Duration) {
	if d.to.deferIfPaused(d) {
		return
	}
	d.at = d.to.ports.streams[d.port]
	if d.at != nil && !d.at.matches(d.ip) {
		d.at = nil
	}
	if !d.to.powered || d.at != nil && d.at.arrived.len() >= backlog {
		d.retry(now)
		return
	}
	d.to.count(d.port).received(1, tcpHeader)
	d.to.count(d.port).sent(1, tcpHeader)
	d.toBoot = d.to.boot
	back := d.to.link(d.from)
	p := back.currentPath(now)
	d.from.net.meter(p, d.port, 1, tcpHeader, 0)
	done := p.serve(now, 1, tcpHeader, 0, d.at != nil && d.at.urgent)
	d.after(done.lastHop+p.delay(back.nextSegment()), (*dial).receiveResponse)
}

// receiveResponse handles the response (SYN-ACK or RST) at the dialling host.
func (d *dial) receiveResponse(now time.Duration) {
	if d.from.deferIfPaused(d) {
		return
	}
	d.from.count(d.port).received(1, tcpHeader)
	if d.at == nil {
		d.from.net.record(Event{At: now, Kind: Refused, From: d.from.index, To: d.to.index, ToPort: d.port})
		d.complete(nil, errRefused)
		return
	}
	port, err := d.from.ports.pick(func(p uint16) bool { return d.from.ports.used[p] > 0 || d.from.ports.streams[p] != nil })
	if err != nil {
		d.complete(nil, err)
		return
	}
	here, there := &net.TCPAddr{IP: d.from.ip, Port: int(port)}, &net.TCPAddr{IP: d.ip, Port: int(d.port)}
	if d.ip.IsLoopback() {
		here.IP = d.ip
	}
	a := &conn{host: d.from, boot: d.from.boot, numbered: d.from.renumbered, local: here, remote: there, urgent: d.urgent}
	b := &conn{host: d.to, boot: d.toBoot, numbered: d.to.renumbered, local: there, remote: here, listener: d.at, urgent: d.at.urgent}
	if r := d.from.routerTo(d.to); r != nil {
		r.mapStream(now, a, b)
	}
	a.out, b.out = newHalfStream(a, b, d.port), newHalfStream(b, a, d.port)
	a.in, b.in = b.out, a.out
	handshake := rtt(a.out.dataPath.currentPath(now), a.out.ackPath.currentPath(now))
	a.out.info.observeRTT(handshake, 0)
	b.out.info.observeRTT(handshake, 0)
	a.register()
	a.out.control(now, Opened)
	d.complete(a, nil)
}
