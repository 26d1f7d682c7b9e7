package gossip

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/hashicorp/memberlist"
)

// KeyBytes is the length of a gossip key (AES-256).
const KeyBytes = 32

// MaxKeys bounds the gossip keys in use, because a foreign packet is tried against each key.
const MaxKeys = 4

func checkKeys(keys [][]byte) error {
	if len(keys) == 0 || len(keys) > MaxKeys {
		return fmt.Errorf("%w: got %d gossip keys, expected 1 to %d", ErrConfig, len(keys), MaxKeys)
	}
	for i, k := range keys {
		if len(k) != KeyBytes {
			return fmt.Errorf("%w: gossip key %d has %d bytes, not %d", ErrConfig, i, len(k), KeyBytes)
		}
	}
	return nil
}

// SetKeys replaces the gossip keys with the given keys, newest first. The first key encrypts, and
// all keys are tried for decryption. Members that lack the first key cannot read this node's
// messages. To rotate keys, distribute the new key, then move it to the front, then drop the old
// key.
//
// Errors wrap ErrConfig and leave the keys unchanged.
func (m *Membership) SetKeys(keys [][]byte) error {
	if err := checkKeys(keys); err != nil {
		return err
	}
	m.keysMu.Lock()
	defer m.keysMu.Unlock()
	return replaceKeys(m.keyring, keys)
}

// replaceKeys sets the keyring to the given keys, in order. It must avoid a data race: memberlist
// reads the keyring's slice without locking, and RemoveKey shifts that slice in place unless it
// removes the last key. replaceKeys therefore first moves the wanted keys to the front with UseKey,
// which allocates a new slice. It then removes the other keys from the end.
func replaceKeys(ring *memberlist.Keyring, keys [][]byte) error {
	for _, k := range keys {
		if err := ring.AddKey(bytes.Clone(k)); err != nil {
			return fmt.Errorf("%w: %v", ErrConfig, err)
		}
	}
	for i := len(keys) - 1; i >= 0; i-- {
		if err := ring.UseKey(keys[i]); err != nil {
			return fmt.Errorf("%w: %v", ErrConfig, err)
		}
	}
	for {
		have := ring.GetKeys()
		last := have[len(have)-1]
		if slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, last) }) {
			return nil
		}
		if err := ring.RemoveKey(last); err != nil {
			return fmt.Errorf("%w: %v", ErrConfig, err)
		}
	}
}
