package freeze

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"errors"
	"math"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// A datagram is a message and its sender's signature, encrypted with AES-256-GCM. The key is
// derived from the swarm's name and root of trust, so it stays valid on a robot whose node has been
// down for a long time. Encryption only keeps outsiders from reading datagrams and from getting
// responses. Authority comes from the signatures.
const (
	protocol      = "/starling/freeze/1"
	messageFormat = 1
	maxDatagram   = 2 << 10
)

// A message states which halt token its sender has. Replaying it is harmless.
type message struct {
	Format    uint         `cbor:"0,keyasint"`
	From      envelope.Key `cbor:"1,keyasint"`
	Counter   uint64       `cbor:"2,keyasint"`
	Token     []byte       `cbor:"3,keyasint"` // the signed token; empty if the receiver already has it
	WantReply bool         `cbor:"4,keyasint"` // the sender requests a response
}

func cipherOf(m statedir.Membership) (cipher.AEAD, error) {
	key := manifest.Sum(slices.Concat([]byte(protocol), m.Root[:], []byte(m.Swarm)))
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// signedBytes returns the bytes that a message's signature covers.
func signedBytes(body []byte) []byte { return append([]byte(protocol+"\x00"), body...) }

func (s *Swarm) seal(w message) []byte {
	w.Format, w.From, w.Token = messageFormat, envelope.KeyOf(s.key), append([]byte{}, w.Token...)
	body := canonical.Encode(&w)
	return s.aead.Seal(nil, nil, append(ed25519.Sign(s.key, signedBytes(body)), body...), nil)
}

// unseal decrypts and verifies a datagram. It returns nil unless the datagram is a valid message of
// this swarm.
func (s *Swarm) unseal(datagram []byte) *message {
	plain, err := s.aead.Open(nil, nil, datagram, nil)
	if err != nil || len(plain) < ed25519.SignatureSize {
		return nil
	}
	w, body := &message{}, plain[ed25519.SignatureSize:]
	if canonical.DecodeFormat(body, maxDatagram, "word", messageFormat, w) != nil || !ed25519.Verify(w.From[:], signedBytes(body), plain[:ed25519.SignatureSize]) {
		return nil
	}
	return w
}

// sendTimeout limits the wait for socket buffer space, which datagrams to absent neighbours can
// fill.
const sendTimeout = 10 * time.Millisecond

func send(conn *net.UDPConn, datagram []byte, to netip.AddrPort) error {
	if err := conn.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}
	_, err := conn.WriteToUDPAddrPort(datagram, to)
	return err
}

// listen receives messages for the given duration, and passes each message to the callback.
func (s *Swarm) listen(conn *net.UDPConn, buf []byte, while time.Duration, hear func(*message, netip.AddrPort)) error {
	if err := conn.SetReadDeadline(time.Now().Add(while)); err != nil {
		return err
	}
	for {
		n, from, err := conn.ReadFromUDPAddrPort(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return err
		}
		if w := s.unseal(buf[:n]); w != nil {
			hear(w, from)
		}
	}
}

// burst is how many datagrams are sent before responses are read. More would overflow the socket's
// receive buffer.
const burst = 32

// Broadcast sends a freeze token to the freeze services of all members. Until ctx ends, it resends
// the token to members that do not respond. The parameter host is where the local service listens,
// as in Config. The function heard is called once for each member that acknowledges the token, with
// the member's name. If a member presents a newer valid token, the error wraps halt.ErrOld and
// includes that token's counter.
func (s *Swarm) Broadcast(ctx context.Context, host string, sealed []byte, heard func(name string)) error {
	t, err := s.Open(sealed)
	if err != nil {
		return err
	}
	conn, err := net.ListenUDP("udp", nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	here, err := netip.ParseAddr(host)
	if err != nil || here.IsUnspecified() {
		here = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	all := append([]peer{{envelope.KeyOf(s.key), netip.AddrPortFrom(here, s.port)}}, s.peers...)
	have, known := map[envelope.Key]bool{}, t.Counter
	hear := func(w *message, _ netip.AddrPort) {
		if newer, err := s.Open(w.Token); err == nil {
			known = max(known, newer.Counter)
		}
		if name := s.names[w.From]; name != "" && w.Counter == t.Counter && !have[w.From] {
			have[w.From] = true
			heard(name)
		}
	}
	news, buf := s.seal(message{WantReply: true, Counter: t.Counter, Token: sealed}), make([]byte, maxDatagram)
	for i := 0; known == t.Counter; i = (i + 1) % len(all) {
		if !have[all[i].key] {
			_ = send(conn, news, all[i].at) // an unreachable member simply never acknowledges
		}
		switch {
		case i == len(all)-1:
			err = s.listen(conn, buf, roundInterval, hear)
		case i%burst == burst-1:
			err = s.listen(conn, buf, sendTimeout, hear)
		default:
			continue
		}
		if ctx.Err() != nil && known == t.Counter {
			return nil
		}
		if ctx.Err() == nil && err != nil {
			return err
		}
	}
	return legacy.FreezeOutdatedError(halt.ErrOld, t.Counter, known)
}

// Ping checks that the freeze service of the member with the key peer responds at an address. It
// resends its request until ctx ends. m and key identify this node. The service's state does not change.
func Ping(ctx context.Context, m statedir.Membership, key ed25519.PrivateKey, peer envelope.Key, at netip.AddrPort) (err error) {
	s := &Swarm{key: key}
	if s.aead, err = cipherOf(m); err != nil {
		return err
	}
	conn, err := net.ListenUDP("udp", nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	// With the highest counter and no token, the request is neither an acknowledgement nor news.
	request, buf := s.seal(message{WantReply: true, Counter: math.MaxUint64}), make([]byte, maxDatagram)
	responded := false
	for err == nil {
		if err = send(conn, request, at); err != nil {
			break
		}
		err = s.listen(conn, buf, roundInterval, func(w *message, _ netip.AddrPort) {
			if w.From == peer {
				responded = true
				conn.Close() // ends listen
			}
		})
	}
	switch {
	case responded:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return err
}
