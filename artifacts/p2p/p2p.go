// Package p2p provides authenticated, encrypted streams between robots, addressed by public key.
//
// A Host listens on one address and dials other hosts. Both sides of a connection authenticate with
// an ed25519 key. Network addresses are only hints for finding a peer. Each stream uses one named
// protocol, such as "/starling/meta/1". All streams between two hosts share one connection, except
// those opened with OpenDirect.
//
//	h, err := p2p.New(p2p.Config{Key: key, Listener: l, Resolve: roster.Addrs, Known: roster.Has, Admit: rules})
//	h.Handle("/starling/meta/1", p2p.Answer(64<<10, 10*time.Second, meta))
//	go h.Run(ctx)
//	answer, err := h.Call(ctx, peer, "/starling/meta/1", request, 64<<10)
//
// A peer that cannot be dialed is reached through a relay, or asked to connect back; see RelayConfig.
//
// The wire format is libp2p's: multistream-select, TLS 1.3, yamux, and multistream-select again for
// each stream. The libp2p swarm, resource manager and peer store are not used. A small connection
// table is enough, because identities are known in advance and addresses are opaque strings for
// Config.Dial.
//
// A stranger is a peer that Config.Known does not recognize as a member. A Host guarantees that:
//   - No handler runs, and nothing except a refusal is sent on a stream, until Config.Admit has
//     accepted the peer and the protocol.
//   - All strangers together are limited to MaxStrangers connections, 16 MiB of unread data and a
//     fixed rate of new streams.
//   - Sockets are tuned for lossy links; see Config.CongestionControl.
//   - A connection that died silently delays Open by one dial timeout, but does not make it fail.
//   - Two hosts that dial each other at the same time both succeed.
//   - Close ends every stream.
package p2p

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

var (
	// ErrNoAddress is returned when no address is known for the peer. Get one from the roster or
	// from another peer, or use OpenAt.
	ErrNoAddress = errors.New("p2p: no address known for the peer")
	// ErrUnreachable is returned when a connection to the peer could not be established or was
	// lost. Retry later, or try another peer.
	ErrUnreachable = errors.New("p2p: peer unreachable")
	// ErrWrongKey is returned, together with ErrUnreachable, when a host with another key responds
	// at the peer's address. The address is stale or spoofed, so look for a newer one.
	ErrWrongKey = errors.New("p2p: a different node is at this address")
	// ErrRefused is returned when the peer does not support the protocol or does not admit this
	// host to it. Retrying is useless until one side has changed.
	ErrRefused = errors.New("p2p: refused by the peer")
	// ErrBusy is returned when a limit is reached on this host or on the peer. Retry later.
	ErrBusy = errors.New("p2p: too many connections or streams")
	// ErrReset is returned by reads and writes after the peer has reset the stream or the
	// connection has ended. Open a new stream.
	ErrReset = errors.New("p2p: stream reset")
	// ErrClosed is returned after the Host has been closed.
	ErrClosed = errors.New("p2p: host closed")
)

const (
	// DefaultDialTimeout is the default timeout for dialing one address. It is also how long an
	// existing connection may stay silent while a stream is being opened on it. It is short
	// because, on a mesh, a peer that does not respond promptly is usually offline.
	DefaultDialTimeout = 3 * time.Second
	// DefaultMaxPeers is enough for the neighbors of a host that transfers images, and for all
	// members of a small swarm. An idle connection takes about 100 kB of memory.
	DefaultMaxPeers = 256
	// DefaultMaxStreamsPerPeer allows several concurrent streams of every protocol.
	DefaultMaxStreamsPerPeer = 64
	// MaxStrangers limits the total number of connections from strangers.
	MaxStrangers = 16
	// MaxStrangerStreams limits the concurrent streams of one stranger.
	MaxStrangerStreams = 4
	// DefaultIdleTimeout is the default time after which a connection without streams is closed.
	DefaultIdleTimeout = time.Minute
	// StrangerAge is the maximum lifetime of a stranger's connection, even a busy one, so that
	// other strangers get a turn.
	StrangerAge = time.Minute

	// handshakeTimeout limits the handshake, which takes two round trips and 4 KB. It is long
	// because a round trip takes seconds on a saturated radio channel. Handshakes that time out
	// there are retried and keep the channel saturated.
	handshakeTimeout = 30 * time.Second
	// openTimeout limits the protocol negotiation for a stream on a working connection.
	openTimeout = 30 * time.Second
	// maxHandshakes limits concurrent incoming handshakes. Further connections are closed
	// immediately. A single address other than loopback may use a quarter of the limit.
	maxHandshakes = 64
	// strangersPerSec and strangersBurst limit the combined rate of new connections and streams
	// from all strangers.
	strangersPerSec, strangersBurst = 10, 40
	// maxProtocol is the longest protocol name, in bytes.
	maxProtocol = 120
	// maxAddrs is how many addresses of one peer are tried.
	maxAddrs = 8
	// sweepInterval is the time between checks for idle connections.
	sweepInterval = 10 * time.Second
)

// Config holds a Host's identity, its access to the network and its admission rules.
type Config struct {
	// Key is the robot's private key and identity. Several hosts may share it.
	Key ed25519.PrivateKey
	// Listener accepts raw connections. The Host owns it after New. If it is nil, the Host only
	// dials.
	Listener net.Listener
	// Dial opens a raw connection to an address of the form "host:port". Nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Resolve returns the addresses to try for a peer, best first. Nil means that no addresses are
	// known.
	Resolve func(envelope.Key) []string
	// Relay enables connections through other hosts. It may be nil.
	Relay *RelayConfig
	// Admit is called for every incoming stream before any response is sent. An error resets the
	// stream. Nil admits all peers to all protocols.
	Admit func(peer envelope.Key, protocol string) error
	// Known reports whether a key belongs to a member. Other peers are strangers, and are subject
	// to MaxStrangers, MaxStrangerStreams and a rate limit. The streams that a member has opened
	// are closed soon after Known starts to return false for it. Nil treats all peers as strangers.
	Known func(envelope.Key) bool
	// IdleTimeout is the time after which a connection without streams is closed. An open
	// connection costs memory and a keep-alive every two minutes. Reconnecting costs a handshake of
	// 4 KB. Zero means DefaultIdleTimeout.
	IdleTimeout time.Duration
	// DialTimeout is the timeout for dialing one address. Zero means DefaultDialTimeout.
	DialTimeout time.Duration
	// MaxStreamsPerPeer limits the concurrent incoming streams of one member. Further streams are
	// reset. Zero means DefaultMaxStreamsPerPeer.
	MaxStreamsPerPeer int
	// MaxPeers limits the number of connected peers, incoming and outgoing together. At the limit,
	// the connection that has been idle longest is closed. If none is idle, the new connection is
	// refused. The same limit applies separately to direct connections; see OpenDirect. Zero means
	// DefaultMaxPeers.
	MaxPeers int
	// DirectProtocols are the protocols that peers may select during the TLS handshake of a direct
	// connection; see OpenDirectOr.
	DirectProtocols []string
	// CongestionControl is the TCP congestion control algorithm of all connections: "auto" or empty
	// for BBR, "system" for the host's default, or the kernel's name for one. If the kernel refuses
	// it, the host's default is used; see Host.CongestionControl.
	CongestionControl string
	// Wrote is called with the size of each write to a raw connection. It is called concurrently
	// and must not block. It may be nil.
	Wrote func(bytes int)
	// Refused is called when a connection or stream is rejected because of a limit. peer is zero if
	// the peer has not authenticated yet, addr is its address, and why describes the limit. Refused
	// must not block, because a flood calls it for every connection and stream. It may be nil.
	Refused func(peer envelope.Key, addr, why string)
	// Log receives log messages. Nil discards them.
	Log *slog.Logger
}

// Validate returns an error that lists all invalid fields of c.
func (c Config) Validate() error {
	var errs []error
	if len(c.Key) != ed25519.PrivateKeySize {
		errs = append(errs, fmt.Errorf("p2p: key of %d bytes, expected an ed25519 private key of %d", len(c.Key), ed25519.PrivateKeySize))
	}
	if c.IdleTimeout < 0 || c.DialTimeout < 0 || c.MaxStreamsPerPeer < 0 || c.MaxPeers < 0 {
		errs = append(errs, errors.New("p2p: IdleTimeout, DialTimeout, MaxStreamsPerPeer and MaxPeers cannot be negative; zero is the default"))
	}
	return errors.Join(errs...)
}

// withDefaults returns c with zero fields replaced by their defaults.
func (c Config) withDefaults() Config {
	if c.Dial == nil {
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", addr)
		}
	}
	if c.Resolve == nil {
		c.Resolve = func(envelope.Key) []string { return nil }
	}
	if c.Admit == nil {
		c.Admit = func(envelope.Key, string) error { return nil }
	}
	if c.Known == nil {
		c.Known = func(envelope.Key) bool { return false }
	}
	if c.Refused == nil {
		c.Refused = func(envelope.Key, string, string) {}
	}
	c.IdleTimeout = cmp.Or(c.IdleTimeout, DefaultIdleTimeout)
	c.DialTimeout = cmp.Or(c.DialTimeout, DefaultDialTimeout)
	c.MaxStreamsPerPeer = cmp.Or(c.MaxStreamsPerPeer, DefaultMaxStreamsPerPeer)
	c.MaxPeers = cmp.Or(c.MaxPeers, DefaultMaxPeers)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}
