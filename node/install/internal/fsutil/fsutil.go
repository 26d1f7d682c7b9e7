// Package fsutil has the small file operations that the drivers share.
package fsutil

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
)

// Missing reports whether path does not exist. Any other error counts as existing.
func Missing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// Remove is os.Remove, except that a missing file is not an error.
func Remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// ReadJSON decodes the first JSON value in a file, reading at most maxBytes.
func ReadJSON(path string, maxBytes int64, into any) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return json.NewDecoder(io.LimitReader(f, maxBytes)).Decode(into)
}

// BackupPrefix starts the names of the backups inside a program's data directory.
const BackupPrefix = ".starling-backup"
