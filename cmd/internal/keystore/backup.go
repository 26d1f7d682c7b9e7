package keystore

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/phrase"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// Backup is the decrypted content of a backup file.
type Backup struct {
	Format uint            `cbor:"0,keyasint"`
	Swarm  string          `cbor:"1,keyasint"`
	Root   manifest.Digest `cbor:"2,keyasint"`
	// Owner and Operator are key files, sealed under the passphrase of the backup. Owner is empty
	// if the laptop did not have that key.
	Owner    []byte `cbor:"3,keyasint"`
	Operator []byte `cbor:"4,keyasint"`
	// Spare is the key seed of the spare node, which takes over from the member Replaces on
	// restore.
	Spare    []byte    `cbor:"5,keyasint"`
	Replaces member.ID `cbor:"6,keyasint"`
	Config   string    `cbor:"7,keyasint"` // operator.yaml
	// Documents are the swarm's documents from a node.Handover, as of Made (Unix seconds).
	Documents []byte `cbor:"8,keyasint"`
	Made      int64  `cbor:"9,keyasint"`

	passphrase []byte // set by OpenBackup
}

// OwnerKey decrypts the owner key of a backup from OpenBackup. Owner must not be empty.
func (b *Backup) OwnerKey() (key ed25519.PrivateKey, err error) {
	err = phrase.Try(b.passphrase, func(p []byte) (err error) { key, _, err = trust.OpenKey(b.Owner, p); return err })
	return key, err
}

// BackupFormat is the newest format of a backup that this build reads and writes.
const BackupFormat = 1

// BackupPassphrase returns the passphrase of a backup. It tries the given file, then the
// environment, and then the function ask, which prompts at a terminal. Without a terminal it falls
// back to the passphrase of the keys.
func (s *Store) BackupPassphrase(file string, ask func() ([]byte, error)) ([]byte, error) {
	if file != "" {
		data, err := phrase.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("read the backup's passphrase: %w", err)
		}
		return bytes.TrimRight(data, "\r\n"), nil
	}
	if p := os.Getenv("STARLING_BACKUP_PASSPHRASE"); p != "" {
		return []byte(p), nil
	}
	if s.Interactive {
		return ask()
	}
	p, err := s.givenPassphrase()
	if err == nil && p == nil {
		return ask() // fails with an error about the missing terminal
	}
	return p, err
}

// SpareKey returns the key of the spare node, which is the identity that a new laptop takes on when
// it restores a backup. All backups of this laptop use the same key. A new key is written to disk
// before the node is added to the swarm, so that an interrupted backup can be repeated.
func (s *Store) SpareKey(h swarmdir.Dir) (ed25519.PrivateKey, error) {
	path := h.KeyFile(trust.RoleSpare)
	if safefile.Missing(path) {
		p, err := s.operatorPassphrase(h)
		if err != nil {
			return nil, err
		}
		return Generate(path, trust.RoleSpare, p)
	}
	return s.Open(h, trust.RoleSpare)
}

// OpenBackup reads and decrypts a backup. secret is the path of a passphrase file, and may be
// empty.
func (s *Store) OpenBackup(file, secret string) (*Backup, error) {
	data, err := bounded.ReadFile(file, "a backup", trust.MaxBackupBytes)
	if err != nil {
		return nil, fmt.Errorf("read the backup: %w", err)
	}
	if !trust.IsBackup(data) {
		return nil, problem.New(api.Usage, "give a file from \"starling key backup\", or a copy of the \"keys\" directory", "%s is not a backup file, or is damaged", file)
	}
	p, err := s.BackupPassphrase(secret, func() ([]byte, error) { return s.Ask("Passphrase for " + file) })
	if err != nil {
		return nil, err
	}
	var plain []byte
	err = phrase.Try(p, func(p []byte) (err error) { plain, err = trust.OpenBackup(data, p); return err })
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", file, err)
	}
	b := Backup{passphrase: p}
	if err := canonical.DecodeFormat(plain, trust.MaxBackupBytes, "backup", BackupFormat, &b); err != nil {
		return nil, err
	}
	return &b, nil
}

// Save writes a role's key file, unless data is empty.
func Save(h swarmdir.Dir, role string, data []byte) error {
	if len(data) == 0 {
		return nil
	}
	if err := durable.MkdirAll(h.Path("keys"), 0o700); err != nil {
		return fmt.Errorf("write the %s key: %w", role, err)
	}
	return safefile.Write(h.KeyFile(role), data, 0o600)
}

// Copy copies the owner and operator keys from another swarm directory into h. It skips any key
// that h already has.
func Copy(h swarmdir.Dir, from swarmdir.Dir) error {
	for _, role := range []string{trust.RoleOwner, trust.RoleOperator} {
		data, err := ReadFile(from.KeyFile(role))
		if errors.Is(err, os.ErrNotExist) || !safefile.Missing(h.KeyFile(role)) {
			continue
		}
		if err != nil {
			return fmt.Errorf("read the %s key: %w", role, err)
		}
		if err := Save(h, role, data); err != nil {
			return err
		}
	}
	return nil
}
