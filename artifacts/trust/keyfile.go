package trust

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/secure-systems-lab/go-securesystemslib/encrypted"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
)

const (
	// KeyFormat is the newest key file format this build reads and writes.
	KeyFormat = 1
	// MaxKeyBytes bounds a key file.
	MaxKeyBytes = 4 << 10

	keyKind = "starling-key"
)

// The roles of a key file state the purpose of its key. They only guard against mixing up files.
// The trust root decides what a key may sign.
const (
	RoleOwner    = "owner"
	RoleOperator = "operator"
	RoleBuilder  = "builder"
	RoleRobot    = "robot"
	// RoleSpare is the key of a standby operator node, used if the laptop is lost.
	RoleSpare = "spare"
)

// A keyFile is the stored form of a private key. Exactly one of Sealed and Plain is set.
type keyFile struct {
	Format uint         `json:"format"`
	Kind   string       `json:"kind"`
	Role   string       `json:"role"`
	Public envelope.Key `json:"public"`
	// Sealed is the secret, encrypted under a passphrase with scrypt and secretbox in the format of
	// securesystemslib/encrypted.
	Sealed json.RawMessage `json:"sealed,omitempty"`
	// Plain is the secret in hexadecimal.
	Plain string `json:"plain,omitempty"`
}

// secret returns the plaintext to encrypt: the 32-byte seed and the role. Including the role
// prevents relabelling a file for another role.
func secret(priv ed25519.PrivateKey, role string) []byte {
	return append(bytes.Clone(priv.Seed()), role...)
}

// SealKey returns the key file for priv with the given role. An owner, operator or spare key needs
// a passphrase, or else the error wraps ErrPassphrase. For a builder key, the passphrase is
// optional. A robot key must not have a passphrase, because robots start unattended; otherwise the
// error wraps ErrInvalid. The caller must write an unencrypted file with mode 0600. Encryption
// takes a few tenths of a second and 64 MiB of memory, which even small boards have.
func SealKey(priv ed25519.PrivateKey, role string, passphrase []byte) ([]byte, error) {
	if len(priv) != ed25519.PrivateKeySize {
		return nil, fmt.Errorf("%w: the private key has the wrong length (%d bytes)", ErrInvalid, len(priv))
	}
	f := keyFile{Format: KeyFormat, Kind: keyKind, Role: role, Public: envelope.KeyOf(priv)}
	switch {
	case !validRole(role):
		return nil, fmt.Errorf("%w: key role %q, expected owner, operator, builder, robot or spare", ErrInvalid, role)
	case role == RoleRobot && len(passphrase) > 0:
		return nil, fmt.Errorf("%w: a robot key cannot have a passphrase, because robots start unattended", ErrInvalid)
	case len(passphrase) > 0:
		sealed, err := encrypted.Encrypt(secret(priv, role), passphrase)
		if err != nil {
			return nil, fmt.Errorf("encrypt key: %w", err)
		}
		f.Sealed = sealed
	case role == RoleOwner || role == RoleOperator || role == RoleSpare:
		return nil, fmt.Errorf("%w: a key for role %s requires a passphrase", ErrPassphrase, role)
	default:
		f.Plain = hex.EncodeToString(priv.Seed())
	}
	data, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode key file: %w", err)
	}
	return append(data, '\n'), nil
}

// OpenKey returns the private key in a key file, and its role. The passphrase is ignored for an
// unencrypted file. Errors wrap ErrPassphrase, ErrKeyFile or canonical.ErrFuture.
func OpenKey(data, passphrase []byte) (ed25519.PrivateKey, string, error) {
	f, err := readKeyFile(data)
	if err != nil {
		return nil, "", err
	}
	var seed []byte
	if f.Plain != "" {
		if seed, err = hex.DecodeString(f.Plain); err != nil || len(seed) != ed25519.SeedSize {
			return nil, "", fmt.Errorf("%w: the private key is not %d bytes in hexadecimal", ErrKeyFile, ed25519.SeedSize)
		}
	} else {
		plain, err := decrypt(f.Sealed, passphrase)
		if err != nil {
			return nil, "", err
		}
		if len(plain) < ed25519.SeedSize || string(plain[ed25519.SeedSize:]) != f.Role {
			return nil, "", fmt.Errorf("%w: the key was not encrypted for role %s", ErrKeyFile, f.Role)
		}
		seed = plain[:ed25519.SeedSize]
	}
	priv := ed25519.NewKeyFromSeed(seed)
	if envelope.KeyOf(priv) != f.Public {
		return nil, "", fmt.Errorf("%w: the private key does not match public key %s", ErrKeyFile, f.Public.Short())
	}
	return priv, f.Role, nil
}

// PublicOf returns the public key and role in a key file, and needs no passphrase. It does not
// check that they match the private key. Only OpenKey does that.
func PublicOf(data []byte) (envelope.Key, string, error) {
	f, err := readKeyFile(data)
	if err != nil {
		return envelope.Key{}, "", err
	}
	return f.Public, f.Role, nil
}

func readKeyFile(data []byte) (*keyFile, error) {
	if len(data) > MaxKeyBytes {
		return nil, fmt.Errorf("%w: %d bytes, the limit is %d", ErrKeyFile, len(data), MaxKeyBytes)
	}
	var head struct {
		Format uint   `json:"format"`
		Kind   string `json:"kind"`
	}
	if err := json.Unmarshal(data, &head); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrKeyFile, err)
	}
	if head.Kind != keyKind || head.Format == 0 {
		return nil, fmt.Errorf("%w: unexpected kind (%q) or format (%d)", ErrKeyFile, head.Kind, head.Format)
	}
	if head.Format > KeyFormat {
		return nil, fmt.Errorf("key file: %w: format %d, this build reads up to %d; update starling", canonical.ErrFuture, head.Format, KeyFormat)
	}
	var f keyFile
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&f); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrKeyFile, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: unexpected data after the JSON document", ErrKeyFile)
	}
	if !validRole(f.Role) || f.Public.IsZero() || (len(f.Sealed) > 0) == (f.Plain != "") {
		return nil, fmt.Errorf("%w: role %q, key %s: expected a valid role, a public key, and either \"sealed\" or \"plain\"", ErrKeyFile, f.Role, f.Public.Short())
	}
	return &f, nil
}

func validRole(role string) bool {
	return slices.Contains([]string{RoleOwner, RoleOperator, RoleBuilder, RoleRobot, RoleSpare}, role)
}

const (
	// BackupFormat is the newest backup file format that this build reads and writes.
	BackupFormat = 1
	// MaxBackupBytes bounds a backup file.
	MaxBackupBytes = 16 << 20

	backupKind = "starling-backup"
)

// ErrBackup is wrapped by errors for data that is not a backup. Use another copy.
var ErrBackup = errors.New("trust: not a backup file")

// A backupFile holds the data that an operator needs to regain access. Like a key file, it is
// encrypted under a passphrase with scrypt and secretbox. Only its kind and format are readable
// without the passphrase.
type backupFile struct {
	Format uint            `json:"format"`
	Kind   string          `json:"kind"`
	Sealed json.RawMessage `json:"sealed"`
}

// SealBackup returns a backup file with data encrypted under passphrase.
func SealBackup(data, passphrase []byte) ([]byte, error) {
	if len(passphrase) == 0 {
		return nil, fmt.Errorf("%w: a backup requires a passphrase", ErrPassphrase)
	}
	sealed, err := encrypted.Encrypt(data, passphrase)
	if err != nil {
		return nil, fmt.Errorf("encrypt the backup: %w", err)
	}
	out, err := json.Marshal(backupFile{BackupFormat, backupKind, sealed})
	if err != nil {
		return nil, fmt.Errorf("encode the backup: %w", err)
	}
	return append(out, '\n'), nil
}

// IsBackup reports whether file is marked as a backup, in any format version.
func IsBackup(file []byte) bool {
	var f backupFile
	return json.Unmarshal(file, &f) == nil && f.Kind == backupKind
}

// OpenBackup decrypts a file made by SealBackup. Errors wrap ErrBackup, ErrPassphrase or
// canonical.ErrFuture.
func OpenBackup(file, passphrase []byte) ([]byte, error) {
	var f backupFile
	if err := json.Unmarshal(file, &f); err != nil || len(file) > MaxBackupBytes || f.Kind != backupKind || f.Format == 0 {
		return nil, fmt.Errorf("%w: unexpected size (%d bytes), kind (%q) or format (%d)", ErrBackup, len(file), f.Kind, f.Format)
	}
	if f.Format > BackupFormat {
		return nil, fmt.Errorf("backup: %w: format %d, this build reads up to %d; update starling", canonical.ErrFuture, f.Format, BackupFormat)
	}
	return decrypt(f.Sealed, passphrase)
}

// decrypt opens the sealed part of a key file or backup. The library may panic on damaged input.
func decrypt(sealed, passphrase []byte) (data []byte, err error) {
	err = recoverPanic(func() (err error) {
		data, err = encrypted.Decrypt(sealed, passphrase)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w, or the file is damaged: %v", ErrPassphrase, err)
	}
	return data, nil
}
