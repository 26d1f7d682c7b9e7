package fabric

import (
	"cmp"
	"context"
	"net"
	"os"
	"time"
)

// socketBuffer is the receive buffer of a datagram socket, in bytes. Further packets are dropped.
const socketBuffer = 1 << 20

// maxPacket is the maximum payload of a datagram, in bytes.
const maxPacket = 65507

// A packetConn is a datagram socket.
type packetConn struct {
	host   *Host
	addr   *net.UDPAddr // the bound address, possibly unspecified
	src    *net.UDPAddr // the source address that receivers see
	urgent bool

	// The fields below are guarded by Net.mu.
	arrived  fifo[*packet]
	bytes    int // total size of arrived
	readable condition
	deadline time.Time
	err      error // set when the socket is closed or its host crashes
}

// ListenPacket opens a datagram socket at "host:port". Port 0 selects a free port. ListenPacket
// fails with EADDRINUSE if another socket of this host is bound to the port.
func (h *Host) ListenPacket(ctx context.Context, addr string) (net.PacketConn, error) {
	return h.listenPacket(ctx, addr, false)
}

func (h *Host) listenPacket(ctx context.Context, addr string, urgent bool) (net.PacketConn, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	ip, port, err := h.bind(ctx, addr, func(p uint16) bool { return h.ports.packets[p] != nil })
	if err != nil {
		return nil, opError("listen", "udp", nil, nil, err)
	}
	src := ip
	if ip.IsUnspecified() {
		src = h.ip
	}
	p := &packetConn{
		host: h, addr: &net.UDPAddr{IP: ip, Port: int(port)}, src: &net.UDPAddr{IP: src, Port: int(port)}, urgent: urgent,
	}
	h.ports.packets[port] = p
	return p, nil
}

func (p *packetConn) LocalAddr() net.Addr { return p.addr }

// ReadFrom reads one packet. Bytes that do not fit into b are discarded.
func (p *packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	n := p.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		switch {
		case p.err != nil:
			return 0, nil, opError("read", "udp", p.addr, nil, p.err)
		case expired(p.deadline):
			return 0, nil, opError("read", "udp", p.addr, nil, os.ErrDeadlineExceeded)
		case p.arrived.len() > 0:
			q := p.arrived.pop()
			p.bytes -= len(q.data)
			size := copy(b, q.data)
			n.buffers.put(q.data)
			return size, cmp.Or(q.translated, q.from.src), nil
		}
		n.wait(&p.readable, p.deadline)
	}
}

// WriteTo sends one packet. It never blocks: if the queue is full, the packet is dropped.
func (p *packetConn) WriteTo(b []byte, addr net.Addr) (int, error) {
	n := p.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	ip, port, err := p.destination(addr)
	switch {
	case p.err != nil:
		err = p.err
	case err == nil && len(b) > maxPacket:
		err = errLong
	}
	if err != nil {
		return 0, opError("write", "udp", p.addr, addr, err)
	}
	now := n.now()
	q := &packet{
		from: p, fromPort: uint16(p.addr.Port), toPort: port, boot: p.host.boot,
		data: append(n.buffers.get(len(b)), b...),
	}
	to, why := q.route(now, ip)
	if to == nil {
		q.drop(now, why)
		return len(b), nil
	}
	q.link = p.host.link(to)
	p.host.queue(now, q)
	return len(b), nil
}

func (p *packetConn) destination(addr net.Addr) (net.IP, uint16, error) {
	if a, ok := addr.(*net.UDPAddr); ok && a != nil {
		return a.IP, uint16(a.Port), nil
	}
	if addr == nil {
		return nil, 0, errUnspecified
	}
	return p.host.resolve(addr.String())
}

// Close closes the socket. Packets that were already written are still sent.
func (p *packetConn) Close() error {
	n := p.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.err != nil {
		return opError("close", "udp", p.addr, nil, p.err)
	}
	p.fail(net.ErrClosed)
	return nil
}

func (p *packetConn) fail(err error) {
	p.err = err
	if port := uint16(p.addr.Port); p.host.ports.packets[port] == p {
		delete(p.host.ports.packets, port)
	}
	for p.arrived.len() > 0 {
		p.host.net.buffers.put(p.arrived.pop().data)
	}
	p.bytes = 0
	p.readable.broadcast()
}

// SetReadDeadline makes reads fail after t. The zero time means no deadline.
func (p *packetConn) SetReadDeadline(t time.Time) error {
	n := p.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.err != nil {
		return opError("set", "udp", p.addr, nil, p.err)
	}
	p.deadline = t
	p.readable.broadcast()
	return nil
}

// SetWriteDeadline has no effect, because writes never block.
func (p *packetConn) SetWriteDeadline(time.Time) error { return nil }

// SetDeadline is equivalent to SetReadDeadline.
func (p *packetConn) SetDeadline(t time.Time) error { return p.SetReadDeadline(t) }
