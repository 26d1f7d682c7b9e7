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
	"github.com/starling-swarm/starling/node/internal/statedir"
)

// A datagram is a word and its sender's signature, under AES-256-GCM. That key comes from the swarm's name
// and root of trust, so that a robot whose node has long been dead still has it. It only keeps strangers from
// reading along and from getting answers; what counts is signed.
const (
	protocol    = "/starling/freeze/1"
	wordFormat  = 1
	maxDatagram = 2 << 10
)

// A word says which token its sender has. It stays true, so it may be heard twice.
type word struct {
	Format  uint         `cbor:"0,keyasint"`
	From    envelope.Key `cbor:"1,keyasint"`
	Counter uint64       `cbor:"2,keyasint"`
	Token   []byte       `cbor:"3,keyasint"` // sealed; empty where the other has it
	Asks    bool         `cbor:"4,keyasint"` // for an answer
}

func cipherOf(m statedir.Membership) (cipher.AEAD, error) {
	key := manifest.Sum(slices.Concat([]byte(protocol), m.Root[:], []byte(m.Swarm)))
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// signed is what a signature on a word covers.
func signed(body []byte) []byte { return append([]byte(protocol+"\x00"), body...) }

func (s *Swarm) seal(w word) []byte {
	w.Format, w.From, w.Token = wordFormat, envelope.KeyOf(s.key), append([]byte{}, w.Token...)
	body := canonical.Encode(&w)
	return s.aead.Seal(nil, nil, append(ed25519.Sign(s.key, signed(body)), body...), nil)
}

// unseal is nil for what is no word of this swarm.
func (s *Swarm) unseal(datagram []byte) *word {
	plain, err := s.aead.Open(nil, nil, datagram, nil)
	if err != nil || len(plain) < ed25519.SignatureSize {
		return nil
	}
	w, body := &word{}, plain[ed25519.SignatureSize:]
	if canonical.DecodeFormat(body, maxDatagram, "word", wordFormat, w) != nil || !ed25519.Verify(w.From[:], signed(body), plain[:ed25519.SignatureSize]) {
		return nil
	}
	return w
}

// sendWithin bounds the wait for room in a socket, which datagrams to absent neighbours fill.
const sendWithin = 10 * time.Millisecond

func send(conn *net.UDPConn, datagram []byte, to netip.AddrPort) error {
	if err := conn.SetWriteDeadline(time.Now().Add(sendWithin)); err != nil {
		return err
	}
	_, err := conn.WriteToUDPAddrPort(datagram, to)
	return err
}

// listen hands on the words that come for a while.
func (s *Swarm) listen(conn *net.UDPConn, buf []byte, while time.Duration, hear func(*word, netip.AddrPort)) error {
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
