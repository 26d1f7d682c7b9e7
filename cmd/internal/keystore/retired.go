package keystore

import (
	"crypto/ed25519"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

// Secrets are encrypted for the owners' keys, in files that may be anywhere. A key rotation therefore
// keeps the replaced owner key, which can still decrypt them but no longer signs anything.

const retiredPrefix, retiredSuffix = "retired-owner-", ".key"

// MayHaveSecrets reports whether the swarm or this laptop has a fleet configuration.
func MayHaveSecrets(h swarmdir.Dir, set *trust.Set) bool {
	return !safefile.Missing(h.FleetConfig()) || slices.ContainsFunc(set.Releases(), func(l trust.Listed) bool { return l.Component == fleetconfig.Component })
}

// ChangesOwners reports whether a line of DescribeChange adds or removes an owner key.
func ChangesOwners(line string) bool {
	return strings.HasPrefix(line, "role owner: add ") || strings.HasPrefix(line, "role owner: remove ")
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
	return safefile.Write(filepath.Join(filepath.Dir(path), retiredPrefix+public.Short()+retiredSuffix), data, 0o600)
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
	paths := []string{h.KeyFile(trust.RoleOwner)}
	dir := filepath.Dir(safefile.Resolve(paths[0]))
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), retiredPrefix) && strings.HasSuffix(e.Name(), retiredSuffix) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	for _, path := range paths {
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

// OpenOwnerKey decrypts a key that OwnerKeys has listed.
func (s *Store) OpenOwnerKey(h swarmdir.Dir, k OwnerKey) (ed25519.PrivateKey, error) {
	return s.openAt(h, trust.RoleOwner, k.Path)
}
