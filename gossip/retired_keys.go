package gossip

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"net"
	"slices"

	"github.com/hashicorp/memberlist"
)

var errRetiredKey = errors.New("gossip: a host that is not a member has used a retired key")

// RetireKeys sets whether the first key of SetKeys has replaced the others. Retired keys are accepted
// only from the IP addresses of admitted members, which may switch to the first key later. A revoked
// member cannot decrypt the responses to its probes, and would report all other members as failed.
func (m *Membership) RetireKeys(retired bool) { m.retired.Store(retired) }

// requiredKey returns the only key that a sender may use, or nil if it may use any key.
func (m *Membership) requiredKey(from net.Addr) []byte {
	if !m.retired.Load() || m.cfg.Admit == nil || from == nil {
		return nil
	}
	a, err := parseAddrPort(from.String())
	host := a.Addr().String()
	if err == nil && slices.ContainsFunc(m.table.all(), func(row Member) bool { return row.Host == host && m.cfg.Admit(row.Index, host) }) {
		return nil
	}
	return m.keyring.GetPrimaryKey()
}

// packetUses reports whether a packet is encrypted with key.
func packetUses(key, packet []byte) bool {
	payload, label, err := memberlist.RemoveLabelHeaderFromPacket(packet)
	return err == nil && decrypts(key, payload, []byte(label))
}

// decrypts reports whether key authenticates a payload, which consists of a version byte, a nonce and
// the output of AES-GCM.
func decrypts(key, payload, additional []byte) bool {
	block, err := aes.NewCipher(key)
	if err != nil || len(payload) < emptyV1 {
		return false
	}
	gcm, err := cipher.NewGCM(block)
	if err == nil {
		_, err = gcm.Open(nil, payload[1:][:gcm.NonceSize()], payload[1+gcm.NonceSize():], additional)
	}
	return err == nil
}

// A streamKey checks the key of the message on an inbound stream. The zero value accepts any key.
type streamKey struct {
	required []byte
	seen     []byte // bounded by streamBytes
}

// read inspects received bytes. It returns errRetiredKey if they complete a message with another key.
func (k *streamKey) read(b []byte) error {
	const header = 1 + 4 // encryptType and the length
	if k.required == nil {
		return nil
	}
	k.seen = append(k.seen, b...)
	message, label, err := memberlist.RemoveLabelHeaderFromPacket(k.seen)
	if err != nil || len(message) < header || uint64(len(message)-header) < uint64(binary.BigEndian.Uint32(message[1:])) {
		return nil // incomplete
	}
	if !decrypts(k.required, message[header:][:binary.BigEndian.Uint32(message[1:])], slices.Concat(message[:header], []byte(label))) {
		return errRetiredKey
	}
	*k = streamKey{}
	return nil
}
