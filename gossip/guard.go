package gossip

import (
	"encoding/binary"
	"errors"
	"slices"
)

// This file filters out input that makes memberlist v0.7.0 panic.
//
// The encryption version byte is not authenticated. For version 0, which Starling never sends,
// memberlist uses the last byte as a padding length without checking it. This needs no key: one
// flipped bit is enough. memberlist also indexes into an encrypted stream message that is empty.
const (
	labelType   = 244 // then the length of the label, and the label
	encryptType = 10  // on a stream: then the length of what follows in 4 bytes, big-endian
	cipherV1    = 1   // before the nonce, the cipher text and the tag
	emptyV1     = 1 + 12 + 16
)

// oldPadding reports whether a packet claims encryption version 0.
func oldPadding(b []byte) bool {
	return len(b) > 2 && b[0] == labelType && len(b) > 2+int(b[1]) && b[2+int(b[1])] == 0
}

var errHarmful = errors.New("gossip: the peer sent invalid data, or the data was corrupted in transit")

// A streamHead validates the start of a stream, which carries one message in each direction. The
// dialer's message starts with a label, and the response does not.
type streamHead struct {
	seen    []byte // buffered until there is enough to validate
	checked bool
}

// read inspects received bytes. It returns errHarmful if they must not reach memberlist.
func (h *streamHead) read(b []byte) error {
	if h.checked {
		return nil
	}
	h.seen = append(h.seen, b[:min(len(b), 2+255+6-len(h.seen))]...)
	harm, enough := harmful(h.seen)
	if harm {
		return errHarmful
	}
	if enough {
		h.checked, h.seen = true, nil
	}
	return nil
}

// harmful checks the first bytes of a stream. enough is false if it needs more bytes. memberlist
// itself rejects unencrypted messages.
func harmful(b []byte) (harm, enough bool) {
	if len(b) > 1 && b[0] == labelType {
		b = b[min(len(b), 2+int(b[1])):]
	} else if slices.Equal(b, []byte{labelType}) {
		return false, false
	}
	switch {
	case len(b) == 0:
		return false, false
	case b[0] != encryptType:
		return false, true
	case len(b) < 6:
		return false, false
	}
	return b[5] != cipherV1 || binary.BigEndian.Uint32(b[1:]) <= emptyV1, true
}
