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
	// windowBytes is what one stream may have in flight: 160 Mbit/s at 50 ms.
	windowBytes = 1 << 20
	// keepAlive finds connections that died while a stream on them waits in silence;
	// where an answer is due, Open watches. A swarm of a hundred has a thousand
	// connections: asked four times a minute, as they once were, they alone fill a
	// third of a radio mesh's capacity.
	keepAlive = 2 * time.Minute
	// stallTimeout is how long one write or an answer to a keep-alive may take;
	// longer than 64 KiB take at 0.05 Mbit/s.
	stallTimeout = 30 * time.Second
	// waitingStreams bounds the streams of one connection that wait to be accepted: with as
	// many that are, a member can make a Host hold 32 MiB. More are reset.
	waitingStreams = DefaultMaxStreamsPerPeer
	// rttInterval is how often yamux measures round trips to size its windows, after
	// it has at the start.
	rttInterval = 30 * time.Minute
)

// A security turns raw connections into authenticated ones that carry streams.
// It is immutable and shared.
type security struct {
	// allow bounds what the peer of an incoming connection may send unread; nil is nothing.
	allow   func(peer envelope.Key, raw net.Conn) network.PeerScope
	tls     *libp2ptls.Identity
	muxer   *yamux.Transport
	propose func(*meteredConn) (net.Conn, error) // selects TLS on a dialed connection
	alpn    []string                             // what an incoming TLS connection may carry, best first
	accept  *multistream.MultistreamMuxer[protocol.ID]
}

// newSecurity makes the identity of key. TLS by itself takes ChaCha20 where a processor has
// no AES instructions. Members of older builds may ask for Noise first, and then for TLS.
func newSecurity(key ed25519.PrivateKey) (*security, error) {
	priv, err := crypto.UnmarshalEd25519PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("p2p: key: %w", err)
	}
	id, err := libp2ptls.NewIdentity(priv, libp2ptls.WithCertTemplate(timelessCert()))
	if err != nil {
		return nil, fmt.Errorf("p2p: make a TLS certificate: %w", err)
	}
	config := *yamux.DefaultTransport.Config()
	config.MaxStreamWindowSize = windowBytes
	config.KeepAliveInterval = keepAlive
	config.ConnectionWriteTimeout = stallTimeout
	config.MeasureRTTInterval = rttInterval
	config.AcceptBacklog = waitingStreams
	muxer := (*yamux.Transport)(&config)
	s := &security{tls: id, muxer: muxer, propose: proposeTLS, alpn: []string{directALPN, yamux.ID}}
	s.accept = multistream.NewMultistreamMuxer[protocol.ID]()
	s.accept.AddHandler(libp2ptls.ID, nil)
	return s, nil
}

// timelessCert is a certificate that holds at any time: a robot's clock may say
// 1970 or 2099, and the key, not the certificate, is the identity.
func timelessCert() *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotBefore:    time.Unix(0, 0).UTC(),
		NotAfter:     time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	}
}

// upgrade proves keys over raw and starts the muxer. want is the peer that must
// answer; nil is an incoming connection, from anybody. direct lists the ALPN names to offer for a
// connection without a muxer; nil asks for yamux. It closes raw on error and when ctx ends.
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
			err = fmt.Errorf("prove keys: %w", context.Cause(ctx))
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
		_, _, err = s.accept.Negotiate(raw)
		raw.startRecords()
	}
	if err != nil {
		return nil, envelope.Key{}, fmt.Errorf("agree on encryption: %w", err)
	}
	conn, pub, err := s.overTLS(ctx, next, id, direct)
	if err != nil {
		var mismatch sec.ErrPeerIDMismatch
		if errors.As(err, &mismatch) {
			return nil, envelope.Key{}, fmt.Errorf("%w: %s", ErrWrongKey, mismatch.Actual)
		}
		return nil, envelope.Key{}, fmt.Errorf("prove keys: %w", err)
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

// errMuxer is a peer that does not choose yamux inside the handshake.
var errMuxer = errors.New("the peer does not speak " + yamux.ID)

// declined reports whether err, of upgrade, is a peer's that answered, and would not have
// what it was offered. Whoever does not answer will not have anything else either.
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
		return nil, nil, errors.New("the handshake brought no key")
	}
}

// peerID is the libp2p name of key.
func peerID(key envelope.Key) (peer.ID, error) {
	pub, err := crypto.UnmarshalEd25519PublicKey(key[:])
	if err != nil {
		return "", fmt.Errorf("key %s: %w", key.Short(), err)
	}
	return peer.IDFromPublicKey(pub)
}

// keyOf is the inverse for a key that was proved. Only ed25519 is a robot's.
func keyOf(pub crypto.PubKey) (envelope.Key, error) {
	raw, err := pub.Raw()
	if err != nil || pub.Type() != crypto.Ed25519 || len(raw) != len(envelope.Key{}) {
		return envelope.Key{}, fmt.Errorf("the peer has a key of type %s, want ed25519", pub.Type())
	}
	return envelope.Key(raw), nil
}

// PeerString is the libp2p peer id of key ("12D3Koo..."), for people.
func PeerString(key envelope.Key) string {
	id, err := peerID(key)
	if err != nil {
		return key.String()
	}
	return id.String()
}
