package trust

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/secure-systems-lab/go-securesystemslib/encrypted"

	"github.com/starling-swarm/starling/artifacts/canonical"
)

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
	var data []byte
	err := recoverPanic(func() (err error) {
		data, err = encrypted.Decrypt(f.Sealed, passphrase)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w, or the file is damaged: %v", ErrPassphrase, err)
	}
	return data, nil
}
