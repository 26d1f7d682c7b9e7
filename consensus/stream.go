package consensus

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// Streams opens and accepts connections between voters. It must authenticate the peer's key. The
// replica decides which keys are allowed.
type Streams interface {
	// Dial connects to the voter with key to.
	Dial(ctx context.Context, to envelope.Key) (net.Conn, error)
	// Accept waits for a connection and returns it with the peer's key. It always fails after
	// Close.
	Accept() (net.Conn, envelope.Key, error)
	// Close unblocks Accept. The replica calls it when Run ends, possibly twice.
	Close() error
}

const (
	// maxInbound bounds the connections from one voter; Raft uses three. Further connections are
	// closed immediately.
	maxInbound = 8
	// helloTag starts every connection. It is followed by the genesis digest and the server ID
	// being dialled, so that one robot never acts as two Raft servers.
	helloTag = "starling/raft/1\x00"
)

// address returns a voter's Raft address, which is its key and server ID, not a network address.
func address(v order.Voter) raft.ServerAddress {
	return raft.ServerAddress(v.Key.String() + "/" + v.Server)
}

// parseAddress is the inverse of address.
func parseAddress(a raft.ServerAddress) (envelope.Key, string, error) {
	var k envelope.Key
	digits, server, ok := strings.Cut(string(a), "/")
	if !ok || server == "" || len(server) > 255 || len(digits) != 2*len(k) {
		return k, "", fmt.Errorf("%w: address %.80q", ErrStranger, string(a))
	}
	if _, err := hex.Decode(k[:], []byte(digits)); err != nil {
		return k, "", fmt.Errorf("%w: address %.80q", ErrStranger, string(a))
	}
	return k, server, nil
}

// streamLayer implements raft.StreamLayer over Streams. It accepts only connections from voters,
// and only for this genesis and this server ID.
type streamLayer struct {
	ctx          context.Context // ends with Run; Raft's interface passes no context
	streams      Streams
	self         raft.ServerAddress
	genesis      manifest.Digest
	server       string
	isVoter      func(envelope.Key) bool
	helloTimeout time.Duration // for reading the handshake
	ready        chan net.Conn // from readHello to Accept; unbuffered, never closed

	mu    sync.Mutex
	conns []*conn // open connections, oldest first
	shut  bool
}

// conn is a connection that a streamLayer tracks.
type conn struct {
	net.Conn
	key     envelope.Key
	inbound bool
	layer   *streamLayer
}

func newStreamLayer(ctx context.Context, r *Replica, helloTimeout time.Duration) *streamLayer {
	return &streamLayer{
		ctx: ctx, streams: r.cfg.Streams, self: address(r.self), genesis: r.cfg.GenesisDigest, server: r.cfg.Server,
		isVoter: r.isVoter, helloTimeout: helloTimeout, ready: make(chan net.Conn),
	}
}

// hello returns the handshake that starts a connection to server.
func (l *streamLayer) hello(server string) []byte {
	b := append([]byte(helloTag), l.genesis[:]...)
	return append(append(b, byte(len(server))), server...)
}

// track registers c for Close and prune. It reports false if c must be closed instead.
func (l *streamLayer) track(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := lists.Count(l.conns, func(o *conn) bool { return o.inbound && c.inbound && o.key == c.key })
	if l.shut || n >= maxInbound {
		return false
	}
	l.conns = append(l.conns, c)
	return true
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.layer.mu.Lock()
	c.layer.conns = slices.DeleteFunc(c.layer.conns, func(o *conn) bool { return o == c })
	c.layer.mu.Unlock()
	return c.Conn.Close()
}

// accept accepts connections until Streams is closed. It reads each handshake in a goroutine that
// it starts with the function spawn.
func (l *streamLayer) accept(spawn func(func())) error {
	for {
		raw, key, err := l.streams.Accept()
		if l.ctx.Err() != nil {
			if err == nil {
				_ = raw.Close() // shutting down
			}
			return nil
		}
		if err != nil {
			return fmt.Errorf("consensus: accept connections from voters: %w", err)
		}
		c := &conn{Conn: raw, key: key, inbound: true, layer: l}
		if !l.isVoter(key) || !l.track(c) {
			_ = raw.Close() // rejected without reading or replying
			continue
		}
		spawn(func() { l.readHello(c) })
	}
}

// readHello checks the handshake and passes the connection to Raft.
func (l *streamLayer) readHello(c *conn) {
	want := l.hello(l.server)
	got := make([]byte, len(want))
	err := c.SetReadDeadline(time.Now().Add(l.helloTimeout))
	if err == nil {
		_, err = io.ReadFull(c, got)
	}
	if err != nil || !bytes.Equal(got, want) || c.SetReadDeadline(time.Time{}) != nil {
		_ = c.Close() // wrong generation or server ID, or timed out; the dialer retries
		return
	}
	select {
	case l.ready <- c:
	case <-l.ctx.Done():
		_ = c.Close()
	}
}

// Accept implements net.Listener for raft.
func (l *streamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-l.ready:
		return c, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Dial implements raft.StreamLayer.
func (l *streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	key, server, err := parseAddress(to)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	raw, err := l.streams.Dial(ctx, key)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: raw, key: key, layer: l}
	if !l.track(c) {
		return nil, errors.Join(net.ErrClosed, raw.Close())
	}
	err = c.SetWriteDeadline(time.Now().Add(timeout))
	if err == nil {
		_, err = c.Write(l.hello(server))
	}
	if err == nil {
		err = c.SetWriteDeadline(time.Time{})
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// prune closes inbound connections from removed voters.
func (l *streamLayer) prune() {
	l.closeIf(func(c *conn) bool { return c.inbound && !l.isVoter(c.key) })
}

func (l *streamLayer) closeIf(f func(*conn) bool) {
	l.mu.Lock()
	out := slices.Clone(l.conns)
	l.mu.Unlock()
	for _, c := range out {
		if f(c) {
			_ = c.Close() // its reader gets an error
		}
	}
}

// Close implements net.Listener. It also closes every connection.
func (l *streamLayer) Close() error {
	l.mu.Lock()
	shut := l.shut
	l.shut = true
	l.mu.Unlock()
	if shut {
		return nil
	}
	l.closeIf(func(*conn) bool { return true })
	return l.streams.Close()
}

// Addr implements net.Listener.
func (l *streamLayer) Addr() net.Addr { return voterAddr(l.self) }

type voterAddr string

func (voterAddr) Network() string  { return "starling" }
func (a voterAddr) String() string { return string(a) }
