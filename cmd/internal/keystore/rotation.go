package keystore

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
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

// OpenAmong decrypts a role's current key, the replacement key during a key rotation, and the keys of
// KeepOwnerKey. It decrypts only keys whose public keys are in the list wanted.
func (s *Store) OpenAmong(h swarmdir.Dir, role string, wanted []envelope.Key) (keys []ed25519.PrivateKey, err error) {
	paths := []string{h.KeyFile(role), h.NextKeyFile(role)}
	if role == trust.RoleOwner {
		others, err := otherOwnerFiles(h)
		if err != nil {
			return nil, err
		}
		paths = append(paths, others...)
	}
	for _, path := range paths {
		public, err := PublicKey(path)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(wanted, public) {
			continue
		}
		key, err := s.OpenAt(h, role, path)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// OpenAt decrypts the key file at path, which holds a role's current key or another key of that role.
func (s *Store) OpenAt(h swarmdir.Dir, role, path string) (ed25519.PrivateKey, error) {
	if path == h.KeyFile(role) {
		return s.Open(h, role)
	}
	data, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	k, err := s.unseal(path, data, nil)
	return k.Key, err
}

// Ensure returns the public key in the key file at path. If the file is missing, Ensure creates a
// new key there, encrypted with the same passphrase as the other keys.
func (s *Store) Ensure(h swarmdir.Dir, role, path string) (envelope.Key, error) {
	if !safefile.Missing(path) {
		return PublicKey(path)
	}
	key := NewKey()
	return envelope.KeyOf(key), s.Save(h, role, path, key)
}

// Save writes a new key to path, encrypted with the same passphrase as the other keys. It refuses to
// replace a file.
func (s *Store) Save(h swarmdir.Dir, role, path string, key ed25519.PrivateKey) error {
	ask := s.NewPassphrase
	if !safefile.Missing(h.KeyFile(trust.RoleOperator)) {
		ask = func() ([]byte, error) { return s.operatorPassphrase(h) }
	}
	p, err := ask()
	if err != nil {
		return err
	}
	if !safefile.Missing(path) { // another command has created it during a prompt
		return fmt.Errorf("save the new key as %s: %w", path, fs.ErrExist)
	}
	s.Passphrase = p
	return writeKey(path, role, key, p)
}

// Secrets are encrypted for the owners' keys, in files that may be anywhere. A key rotation therefore
// keeps the replaced owner key, which can still decrypt them but no longer signs anything.

const retiredPrefix, retiredSuffix = "retired-owner-", ".key"

// MayHaveSecrets reports whether the swarm or this laptop has a fleet configuration.
func MayHaveSecrets(h swarmdir.Dir, set *trust.Set) bool {
	return !safefile.Missing(h.FleetConfig()) || slices.ContainsFunc(set.Releases(), func(l trust.Listed) bool { return l.Component == fleetconfig.Component })
}

// retire copies the owner key at path to a file next to it, so that a key on a USB stick stays there.
func retire(path string) error {
	data, err := ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	public, _, err := trust.PublicOf(data)
	if err != nil {
		return nil // a damaged key decrypts nothing, and may be the reason for the rotation
	}
	return safefile.Write(retiredFile(path, public), data, 0o600)
}

func retiredFile(ownerFile string, key envelope.Key) string {
	return filepath.Join(filepath.Dir(ownerFile), retiredPrefix+key.Short()+retiredSuffix)
}

// KeepOwnerKey stores the owner key of a lost laptop beside the retired keys, unless it is there. It then
// decrypts secrets, and signs drafts for as long as it is valid.
func (s *Store) KeepOwnerKey(h swarmdir.Dir, key ed25519.PrivateKey) error {
	path := retiredFile(safefile.Resolve(h.KeyFile(trust.RoleOwner)), envelope.KeyOf(key))
	if !safefile.Missing(path) {
		return nil
	}
	return s.Save(h, trust.RoleOwner, path, key)
}

// An OwnerKey is the file of an owner key on this laptop.
type OwnerKey struct {
	Path   string
	Public envelope.Key
	// Retired is set if the key is not an owner's key any more.
	Retired bool
}

// OwnerKeys lists this laptop's owner key, followed by the owner keys that it has replaced.
func OwnerKeys(h swarmdir.Dir, set *trust.Set) (all []OwnerKey, err error) {
	if _, err := FinishRotation(h, trust.RoleOwner, set); err != nil {
		return nil, err
	}
	others, err := otherOwnerFiles(h)
	if err != nil {
		return nil, err
	}
	for _, path := range append([]string{h.KeyFile(trust.RoleOwner)}, others...) {
		public, err := PublicKey(path)
		if err != nil {
			return nil, err
		}
		if !public.IsZero() {
			all = append(all, OwnerKey{path, public, !slices.Contains(set.Owner().Keys, public)})
		}
	}
	return all, nil
}

// otherOwnerFiles returns the paths of the owner keys that were retired or restored.
func otherOwnerFiles(h swarmdir.Dir) (paths []string, err error) {
	dir := filepath.Dir(safefile.Resolve(h.KeyFile(trust.RoleOwner)))
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), retiredPrefix) && strings.HasSuffix(e.Name(), retiredSuffix) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, nil
}
