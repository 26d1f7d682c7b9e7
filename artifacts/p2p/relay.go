package p2p

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// A circuit carries a connection through a relay, in two streams that the relay splices. The two ends
// authenticate each other inside it, so the relay sees only ciphertext. The design is that of libp2p's
// circuit relay, whose implementation needs the libp2p swarm.
const (
	// CircuitProtocol requests a circuit. The request is the peer's key, and the response is one zero
	// byte. Config.Admit decides who may request circuits.
	CircuitProtocol = "/starling/circuit/1"
	// circuitEndProtocol is the stream from the relay to the peer.
	circuitEndProtocol = "/starling/circuit-end/1"

	// maxCircuits limits the incoming streams of circuits, and maxPeerCircuits those of one member. They
	// do not count towards Config.MaxStreamsPerPeer. Further streams are reset.
	maxCircuits, maxPeerCircuits = 1024, 256
	spliceBytes                  = 16 << 10
)

// ErrNoCircuit is returned by OpenAt, together with ErrUnreachable and ErrWrongKey, when the host at the
// address is a relay that cannot reach the peer. The peer is probably offline.
var ErrNoCircuit = errors.New("p2p: the relay cannot reach the peer")

// RelayConfig lets a Host connect through relays, and act as a relay.
type RelayConfig struct {
	// Relays returns the hosts that may be able to relay a connection to the peer, best first.
	Relays func(peer envelope.Key) []envelope.Key
	// ConnectBack, if not nil, is tried before the relays. It asks the peer to call Host.Connect, and
	// returns when the peer has done so.
	ConnectBack func(ctx context.Context, peer envelope.Key) error
	// Allow reports whether this host relays a connection between two others.
	Allow func(from, to envelope.Key) bool
	// Pace, if not nil, blocks until this host may forward that many bytes.
	Pace func(ctx context.Context, bytes int) error
	// TryStrangerAt makes OpenAt use the host at the address as a relay if it is not the peer. It applies
	// only while Config.Known does not know that host, as on a robot that has not joined yet.
	TryStrangerAt bool
}

// Relayed reports whether new streams to peer would go through a relay.
func (h *Host) Relayed(peer envelope.Key) bool {
	c := h.best(peer)
	return c != nil && c.isRelayed()
}

// Connect dials a new shared connection to peer without a relay. It replaces the existing connections.
// Errors are as for Open.
func (h *Host) Connect(ctx context.Context, peer envelope.Key) error {
	if err := h.ready(ctx, peer, CircuitProtocol); err != nil {
		return err
	}
	_, err := h.dialShared(ctx, peer, h.directRoutes(peer))
	return err
}

func (h *Host) relaysTo(peer envelope.Key) []envelope.Key {
	if h.cfg.Relay == nil {
		return nil
	}
	return h.cfg.Relay.Relays(peer)
}

// routeThrough returns the route that tries RelayConfig.ConnectBack, and then each relay.
func (h *Host) routeThrough(relays []envelope.Key, peer envelope.Key) route {
	return route{open: func(ctx context.Context) opened {
		var errs []error
		if ask := h.cfg.Relay.ConnectBack; ask != nil {
			c, err := h.awaitConnectBack(ctx, peer, ask)
			if err == nil {
				return opened{conn: c}
			}
			errs = append(errs, fmt.Errorf("ask the peer to connect: %v", err))
		}
		for _, relay := range relays {
			raw, err := h.openCircuit(ctx, "", relay, peer)
			if err == nil {
				return opened{raw: raw}
			}
			errs = append(errs, fmt.Errorf("through %s: %v", relay.Short(), err))
		}
		return opened{err: errors.Join(errs...)}
	}}
}

func (h *Host) awaitConnectBack(ctx context.Context, peer envelope.Key, ask func(context.Context, envelope.Key) error) (*conn, error) {
	if err := ask(ctx, peer); err != nil {
		return nil, err
	}
	timeout := time.After(h.cfg.DialTimeout) // the end of the handshake may arrive after the response
	for {
		registered := h.registered.Next()
		if c := h.best(peer); c != nil {
			return c, nil
		}
		select {
		case <-registered:
		case <-timeout:
			return nil, errors.New("its connection has not arrived")
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// openCircuit returns a raw connection to peer through relay, which is dialed at addr unless that is
// empty. Its errors describe the relay, so callers must not pass them on as the peer's.
func (h *Host) openCircuit(ctx context.Context, addr string, relay, peer envelope.Key) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	s, err := h.tryOpen(ctx, addr, relay, CircuitProtocol, nil)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	if _, err = s.Write(peer[:]); err == nil {
		_, err = io.ReadFull(s.s, make([]byte, 1)) // Stream.Read hides the code of a reset
	}
	if stop() && err == nil {
		return circuitConn{s}, nil
	}
	_ = s.Reset()
	if err = openError(err); errors.Is(err, ErrRefused) {
		return nil, err
	}
	return nil, ErrNoCircuit
}

// serveCircuit splices s to a new stream to the requested peer.
func (h *Host) serveCircuit(ctx context.Context, s *Stream) {
	defer s.Reset()
	to, out, err := h.extendCircuit(ctx, s)
	if err != nil {
		h.cfg.Log.Debug("connection not relayed", "peer", s.Peer().Short(), "to", to.Short(), "err", err)
		return
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		h.splice(ctx, s, out)
	}()
	h.splice(ctx, out, s)
	<-ended
}

func (h *Host) extendCircuit(ctx context.Context, s *Stream) (to envelope.Key, out *Stream, err error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	if _, err := io.ReadFull(s, to[:]); err != nil {
		return to, nil, err
	}
	known := h.cfg.Known(s.Peer())
	// A stranger that has arrived through a circuit must not extend it, or it could build loops.
	if to == s.Peer() || !known && s.c.isRelayed() || !h.cfg.Relay.Allow(s.Peer(), to) {
		return to, nil, errors.Join(ErrRefused, s.reset(network.StreamGated))
	}
	if known && !h.countAsCircuit(s) { // a stranger keeps its low limit of streams
		return to, nil, ErrBusy
	}
	if out, err = h.Open(ctx, to, circuitEndProtocol); err != nil {
		return to, nil, err
	}
	if _, err := s.Write([]byte{0}); err != nil {
		return to, nil, errors.Join(err, out.Reset())
	}
	return to, out, nil
}

// splice copies one direction of a circuit until either stream fails, and then resets both.
func (h *Host) splice(ctx context.Context, to, from *Stream) {
	defer to.Reset()
	defer from.Reset()
	for buf := make([]byte, spliceBytes); ; {
		n, err := from.Read(buf)
		if err == nil && h.cfg.Relay.Pace != nil {
			err = h.cfg.Relay.Pace(ctx, n)
		}
		if err == nil {
			_, err = to.Write(buf[:n])
		}
		if err != nil {
			return
		}
	}
}

// acceptCircuit treats the stream from a relay as an incoming connection.
func (h *Host) acceptCircuit(ctx context.Context, s *Stream) {
	if !h.countAsCircuit(s) {
		_ = s.Reset()
		return
	}
	h.handshake(ctx, circuitConn{s})
}

// countAsCircuit moves the incoming stream s from its peer's limit of streams to the limits of circuits.
// It reports false if one of those has been reached.
func (h *Host) countAsCircuit(s *Stream) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	total := 0
	for _, n := range h.circuits {
		total += n
	}
	if s.countedIn == nil || total >= maxCircuits || h.circuits[s.c.key] >= maxPeerCircuits {
		return false
	}
	s.uncount()
	s.countedIn = &h.circuits
	h.circuits[s.c.key]++
	return true
}

// A circuitConn is one end of a circuit.
type circuitConn struct{ *Stream }

// Close implements net.Conn.
func (c circuitConn) Close() error { return c.Reset() }

// RemoteAddr implements net.Conn. It is no IP address, so that nothing mistakes it for the peer's.
func (c circuitConn) RemoteAddr() net.Addr { return circuitAddr(c.Peer()) }

type circuitAddr envelope.Key

func (circuitAddr) Network() string  { return "circuit" }
func (a circuitAddr) String() string { return "relay " + envelope.Key(a).Short() }

func (c *conn) isRelayed() bool {
	_, ok := c.raw.Conn.(circuitConn)
	return ok
}

// A wrongKeyError is an ErrWrongKey with the key that the host has proved.
type wrongKeyError struct{ key envelope.Key }

func (e wrongKeyError) Error() string { return ErrWrongKey.Error() + ": " + PeerString(e.key) }
func (wrongKeyError) Unwrap() error   { return ErrWrongKey }

// dialAt connects to peer at addr, or through the host at addr; see RelayConfig.TryStrangerAt.
func (h *Host) dialAt(ctx context.Context, addr string, peer envelope.Key) (*conn, error) {
	c, err := h.dialShared(ctx, peer, []route{h.routeTo(addr)})
	var other wrongKeyError
	if !errors.As(err, &other) || h.cfg.Relay == nil || !h.cfg.Relay.TryStrangerAt || h.cfg.Known(other.key) || other.key.IsZero() {
		return c, err
	}
	c, again := h.dialShared(ctx, peer, []route{{open: func(ctx context.Context) opened {
		raw, err := h.openCircuit(ctx, addr, other.key, peer)
		if err != nil && !errors.Is(err, ErrNoCircuit) && !errors.Is(err, ErrBusy) {
			err = fmt.Errorf("through %s: %v", other.key.Short(), err)
		}
		return opened{raw: raw, err: err}
	}}})
	if again != nil {
		return nil, errors.Join(err, again)
	}
	return c, nil
}
