package statedir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/starling-swarm/starling/artifacts/durable"
)

// Load reads a JSON file that Save wrote. ok is false if the file does not exist.
func Load[T any](path string) (v T, ok bool, err error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return v, false, nil
	}
	if err != nil {
		return v, false, fmt.Errorf("read %s: %w", path, err)
	}
	if err := json.Unmarshal(data, &v); err != nil {
		return v, false, fmt.Errorf("read %s: %w", path, err)
	}
	return v, true, nil
}

// Save atomically writes v as JSON.
func Save(path string, v any) error { return saveBy(durable.WriteFile, path, v) }

// SaveVital is like Save, but uses the reserved space if the disk is full.
func SaveVital(path string, v any) error { return saveBy(durable.WriteVital, path, v) }

func saveBy(write func(string, []byte, fs.FileMode) error, path string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return write(path, append(data, '\n'), 0o600)
}

// ReadOptional reads a file, and returns nil without an error if it does not exist.
func ReadOptional(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// Remove removes a file if it exists. It checks first, because removing a missing file fails on a
// read-only file system.
func Remove(path string) error {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
