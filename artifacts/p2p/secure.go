package p2p

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	"github.com/multiformats/go-multistream"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

const (
	// windowBytes limits the data in flight on one stream. It allows 160 Mbit/s at a round-trip
	// time of 50 ms.
	windowBytes = 1 << 20
	// keepAlive is the interval of the keep-alives that detect dead connections under idle streams.
	// Open has its own, faster check. The interval is long because a swarm of a hundred robots has
	// a thousand connections. At four keep-alives a minute, they would use a third of a radio
	// mesh's capacity.
	keepAlive = 2 * time.Minute
	// stallTimeout is the timeout for one write or keep-alive response. It exceeds the time to send
	// 64 KiB at 0.05 Mbit/s.
	stallTimeout = 30 * time.Second
	// acceptBacklog limits the streams of one connection that are waiting to be accepted. Further
	// streams are reset. Together with as many accepted streams, a member can make a Host buffer 32
	// MiB.
	acceptBacklog = DefaultMaxStreamsPerPeer
	// rttInterval is how often yamux repeats its initial round-trip measurement, which it uses to
	// size its windows.
	rttInterval = 30 * time.Minute
)

// A security upgrades raw connections to authenticated connections that carry streams. It is
// immutable and shared.
type security struct {
	// allow returns the budget for unread data on an incoming connection. Nil means no limit.
	allow   func(peer envelope.Key, raw net.Conn) network.PeerScope
	key     envelope.Key
	tls     *libp2ptls.Identity
	muxer   *yamux.Transport
	propose func(*meteredConn) (net.Conn, error) // selects TLS on a dialed connection
	alpn    []string                             // ALPN names accepted on incoming connections, in order of preference
	accept  *multistream.MultistreamMuxer[protocol.ID]
}

// newSecurity creates the TLS identity for key. It sets no cipher preference, because crypto/tls
// already selects ChaCha20 on processors without AES instructions. A peer with an older build may
// propose the Noise protocol first. This host rejects Noise, and the peer then falls back to TLS.
func newSecurity(key ed25519.PrivateKey) (*security, error) {
	priv, err := crypto.UnmarshalEd25519PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("p2p: key: %w", err)
	}
	id, err := libp2ptls.NewIdentity(priv, libp2ptls.WithCertTemplate(nonExpiringCert()))
	if err != nil {
		return nil, fmt.Errorf("p2p: create a TLS certificate: %w", err)
	}
	config := *yamux.DefaultTransport.Config()
	config.MaxStreamWindowSize = windowBytes
	config.KeepAliveInterval = keepAlive
	config.ConnectionWriteTimeout = stallTimeout
	config.MeasureRTTInterval = rttInterval
	config.AcceptBacklog = acceptBacklog
	muxer := (*yamux.Transport)(&config)
	s := &security{key: envelope.KeyOf(key), tls: id, muxer: muxer, propose: proposeTLS, alpn: []string{directALPN, yamux.ID}}
	s.accept = multistream.NewMultistreamMuxer[protocol.ID]()
	s.accept.AddHandler(libp2ptls.ID, nil)
	s.accept.AddHandler(probeProtocol, nil)
	return s, nil
}

// nonExpiringCert returns a certificate template that is valid at any time. A robot's clock may
// read 1970 or 2099, and the identity is the key rather than the certificate.
func nonExpiringCert() *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotBefore:    time.Unix(0, 0).UTC(),
		NotAfter:     time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	}
}

// upgrade authenticates both ends of the connection raw and starts the multiplexer. want is the
// expected key of the peer, or nil to accept any peer on an incoming connection. If direct is nil,
// upgrade offers the yamux multiplexer. Otherwise it offers the ALPN protocol names in direct, for
// a connection without a multiplexer. If the handshake fails or ctx ends first, upgrade closes raw.
func (s *security) upgrade(ctx context.Context, raw *meteredConn, want *envelope.Key, direct []string) (network.MuxedConn, envelope.Key, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	mux, key, err := s.handshake(ctx, raw, want, direct)
	if !stop() && err == nil {
		mux.Close()
		err = ctx.Err()
	}
	if err != nil {
		raw.Close()
		if ctx.Err() != nil {
			err = fmt.Errorf("authenticate the peer: %w", context.Cause(ctx))
		}
		return nil, envelope.Key{}, err
	}
	return mux, key, nil
}

func (s *security) handshake(ctx context.Context, raw *meteredConn, want *envelope.Key, direct []string) (network.MuxedConn, envelope.Key, error) {
	var id peer.ID
	var next net.Conn = raw
	var err error
	if want != nil {
		if id, err = peerID(*want); err != nil {
			return nil, envelope.Key{}, err
		}
		next, err = s.propose(raw)
	} else {
		var chosen protocol.ID
		if chosen, _, err = s.accept.Negotiate(raw); chosen == probeProtocol {
			_, err = raw.Write(s.key[:])
			return nil, envelope.Key{}, errors.Join(errProbed, err)
		}
		raw.startRecords()
	}
	if err != nil {
		return nil, envelope.Key{}, fmt.Errorf("negotiate encryption: %w", err)
	}
	conn, pub, err := s.overTLS(ctx, next, id, direct)
	if err != nil {
		if mismatch, ok := errors.AsType[sec.ErrPeerIDMismatch](err); ok {
			var actual wrongKeyError // stays zero for another type of key
			if pub, err := mismatch.Actual.ExtractPublicKey(); err == nil {
				actual.key, _ = keyOf(pub)
			}
			return nil, envelope.Key{}, actual
		}
		return nil, envelope.Key{}, fmt.Errorf("authenticate the peer: %w", err)
	}
	key, err := keyOf(pub)
	if err != nil {
		return nil, envelope.Key{}, err
	}
	if c, ok := conn.(*tls.Conn); ok && c.ConnectionState().NegotiatedProtocol != yamux.ID {
		return newDirect(c, raw, want == nil), key, nil
	}
	if raw.tuner != nil {
		raw.tuner.setMultiplexed()
	}
	var scope network.PeerScope
	if want == nil && s.allow != nil {
		scope = s.allow(key, raw)
	}
	mux, err := s.muxer.NewConn(secureConn{conn, raw}, want == nil, scope)
	if err != nil {
		return nil, envelope.Key{}, fmt.Errorf("start the muxer: %w", err)
	}
	return mux, key, nil
}

// errMuxer means that the peer selected no ALPN protocol during the handshake.
var errMuxer = errors.New("the peer does not support " + yamux.ID)

// declined reports whether an error from upgrade means that the peer responded but rejected the
// offered protocols. Only then is it worth offering another protocol.
func declined(err error) bool {
	var alert *net.OpError
	return errors.Is(err, errNoTLS) || errors.Is(err, errMuxer) || errors.As(err, &alert) && alert.Op == "remote error"
}

func (s *security) overTLS(ctx context.Context, raw net.Conn, want peer.ID, direct []string) (net.Conn, crypto.PubKey, error) {
	config, keys := s.tls.ConfigForPeer(want)
	var conn *tls.Conn
	switch {
	case want == "":
		config.NextProtos = s.alpn
		conn = tls.Server(raw, config)
	case direct != nil:
		config.NextProtos = direct
		conn = tls.Client(raw, config)
	default:
		config.NextProtos = []string{yamux.ID}
		conn = tls.Client(raw, config)
	}
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, nil, err
	}
	if conn.ConnectionState().NegotiatedProtocol == "" {
		return nil, nil, errMuxer
	}
	select {
	case pub := <-keys:
		return conn, pub, nil
	default:
		return nil, nil, errors.New("the peer presented no key")
	}
}

// peerID returns the libp2p peer ID of key.
func peerID(key envelope.Key) (peer.ID, error) {
	pub, err := crypto.UnmarshalEd25519PublicKey(key[:])
	if err != nil {
		return "", fmt.Errorf("key %s: %w", key.Short(), err)
	}
	return peer.IDFromPublicKey(pub)
}

// keyOf converts an authenticated libp2p public key. It accepts only ed25519 keys.
func keyOf(pub crypto.PubKey) (envelope.Key, error) {
	raw, err := pub.Raw()
	if err != nil || pub.Type() != crypto.Ed25519 || len(raw) != len(envelope.Key{}) {
		return envelope.Key{}, fmt.Errorf("the peer has a key of type %s, expected ed25519", pub.Type())
	}
	return envelope.Key(raw), nil
}

// PeerString returns the libp2p peer ID of key ("12D3Koo...") for display.
func PeerString(key envelope.Key) string {
	id, err := peerID(key)
	if err != nil {
		return key.String()
	}
	return id.String()
}

// errNoTLS means that the peer rejected the proposal to use TLS.
var errNoTLS = errors.New("the peer does not support " + libp2ptls.ID)

// proposeTLS proposes TLS to the peer with libp2p's multistream-select negotiation. It does not
// wait for the response, which saves a round trip. Waiting is unnecessary because every released
// version accepts TLS and there is no other protocol to fall back to.
func proposeTLS(raw *meteredConn) (net.Conn, error) {
	_, err := raw.Write(hello(libp2ptls.ID))
	return &proposedTLS{meteredConn: raw}, err
}

// A proposedTLS is a connection whose first Read consumes the response to the proposal.
type proposedTLS struct {
	*meteredConn
	accepted bool
}

func (p *proposedTLS) Read(b []byte) (int, error) {
	if !p.accepted {
		got, err := readHello(p.meteredConn)
		if err != nil {
			return 0, fmt.Errorf("negotiate encryption: %w", err)
		}
		if got != libp2ptls.ID {
			return 0, errNoTLS
		}
		p.accepted = true
		p.startRecords()
	}
	return p.meteredConn.Read(b)
}
