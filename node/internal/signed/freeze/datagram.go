package freeze

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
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
