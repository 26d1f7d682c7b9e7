package keystore

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

// PublicKey returns the public key in a key file, or zero if the file does not exist.
func PublicKey(path string) (envelope.Key, error) {
	data, err := ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return envelope.Key{}, nil
	}
	if err != nil {
		return envelope.Key{}, err
	}
	k, _, err := trust.PublicOf(data)
	if err != nil {
		return k, fmt.Errorf("read %s: %w", path, err)
	}
	return k, nil
}

// FinishRotation completes a key rotation. If the trust metadata (set) lists a role's replacement
// key, FinishRotation makes that key the role's current key. It reports whether it did so.
func FinishRotation(h swarmdir.Dir, role string, set *trust.Set) (replaced bool, err error) {
	next, err := PublicKey(h.NextKeyFile(role))
	if err != nil || !(&People{set.Keyring()}).HasRole(next) {
		return false, err
	}
	path := safefile.Resolve(h.KeyFile(role))
	if role == trust.RoleOwner && MayHaveSecrets(h, set) {
		if err := retire(path); err != nil {
			return false, fmt.Errorf("keep the replaced owner key for decrypting secrets: %w", err)
		}
	}
	if err := os.Rename(h.NextKeyFile(role), path); err != nil {
		return false, err
	}
	return true, durable.SyncDir(filepath.Dir(path))
}

// finishPendingRotation calls FinishRotation with the trust metadata stored in h.
func finishPendingRotation(h swarmdir.Dir, role string) error {
	if safefile.Missing(h.NextKeyFile(role)) {
		return nil
	}
	set, err := h.Trust()
	if err == nil {
		_, err = FinishRotation(h, role, set)
	}
	return err
}

// OpenAmong decrypts a role's current key and, during a key rotation, the replacement key. It
// decrypts only keys whose public keys are in the list wanted.
func (s *Store) OpenAmong(h swarmdir.Dir, role string, wanted []envelope.Key) (keys []ed25519.PrivateKey, err error) {
	for _, path := range []string{h.KeyFile(role), h.NextKeyFile(role)} {
		public, err := PublicKey(path)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(wanted, public) {
			continue
		}
		key, err := s.openAt(h, role, path)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func (s *Store) openAt(h swarmdir.Dir, role, path string) (ed25519.PrivateKey, error) {
	if path == h.KeyFile(role) {
		return s.Open(h, role)
	}
	data, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	key, _, err := s.unseal(path, data)
	return key, err
}

// Ensure returns the public key in the key file at path. If the file is missing, Ensure creates a
// new key there, encrypted with the same passphrase as the other keys.
func (s *Store) Ensure(h swarmdir.Dir, role, path string) (envelope.Key, error) {
	if !safefile.Missing(path) {
		return PublicKey(path)
	}
	ask := s.NewPassphrase
	if !safefile.Missing(h.KeyFile(trust.RoleOperator)) {
		ask = func() ([]byte, error) { return s.operatorPassphrase(h) }
	}
	p, err := ask()
	if err != nil {
		return envelope.Key{}, err
	}
	key, err := Generate(path, role, p)
	if err != nil {
		return envelope.Key{}, err
	}
	s.Passphrase = p
	return envelope.KeyOf(key), nil
}
