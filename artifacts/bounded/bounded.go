// Package bounded reads an input into memory up to a limit, so that a wrong or endless file
// causes an error instead of exhausting memory. cmd/docs/reference/limits.md lists the limits.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package bounded

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// ErrTooLarge is wrapped by the error for an input that exceeds its limit.
var ErrTooLarge = errors.New("too large")

// ReadFile is like os.ReadFile, but accepts at most limit bytes. path may be a file, a pipe or a
// device. The parameter kind describes the expected content for error messages, and includes the
// article: "an invite". Every error includes the path.
func ReadFile(path, kind string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return Read(f, path, kind, limit)
}

// ReadHead returns the first n bytes of a file, or the whole file if it is shorter.
func ReadHead(path string, n int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, n))
}

// Read is like ReadFile, but reads an input that is already open. The parameter name identifies the
// input in errors, for example "standard input". If the input is a regular file that exceeds the
// limit, Read rejects it without reading it.
func Read(r io.Reader, name, kind string, limit int64) ([]byte, error) {
	if f, ok := r.(fs.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Size() > limit {
			return nil, tooLarge(name, kind, limit)
		}
	}
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > limit {
		return nil, tooLarge(name, kind, limit)
	}
	return data, nil
}

func tooLarge(name, kind string, limit int64) error {
	units := []string{"bytes", "KiB", "MiB", "GiB"}
	for len(units) > 1 && limit >= 1024 && limit%1024 == 0 {
		limit, units = limit/1024, units[1:]
	}
	return fmt.Errorf("%s is %w for %s (the limit is %d %s): check that this is the right file",
		name, ErrTooLarge, kind, limit, units[0])
}
