package freeze

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// The file holds two copies of the newest token, in separate blocks. A block consists of the
// SHA-256 of the rest of the block, a two-byte length, the signed token, and zero padding.
//
// The file is preallocated and overwritten in place, one block at a time. Writes therefore succeed
// on a full disk, and a power cut leaves one block intact.
const (
	fileName   = "freeze"
	blockBytes = 4096
	sumBytes   = len(manifest.Digest{})
)

// A file is the token file. It is locked while it is open; see ServiceRunning.
type file struct {
	path string
	f    *os.File // nil while the file cannot be opened
}

func block(sealed []byte) []byte {
	b := make([]byte, blockBytes)
	binary.BigEndian.PutUint16(b[sumBytes:], uint16(len(sealed)))
	copy(b[sumBytes+2:], sealed)
	sum := manifest.Sum(b[sumBytes:])
	copy(b, sum[:])
	return b
}

func (f *file) open() (err error) {
	if _, err := os.Stat(f.path); errors.Is(err, fs.ErrNotExist) {
		if err := errors.Join(f.close(), durable.WriteFile(f.path, slices.Repeat(block(nil), 2), 0o600)); err != nil {
			return err
		}
	}
	if f.f != nil {
		return nil
	}
	if f.f, err = os.OpenFile(f.path, os.O_RDWR, 0); err != nil {
		return err
	}
	return syscall.Flock(int(f.f.Fd()), syscall.LOCK_EX)
}

func (f *file) write(sealed []byte) error {
	if err := f.open(); err != nil {
		return err
	}
	was, next := make([]byte, 2*blockBytes), block(sealed)
	_, _ = f.f.ReadAt(was, 0) // an unreadable block is treated as torn
	for _, at := range toWrite(was, next) {
		if _, err := f.f.WriteAt(next, int64(at)); err != nil {
			return err
		}
		if err := f.f.Sync(); err != nil {
			return err
		}
	}
	return nil
}

// toWrite returns the offsets of the file's blocks that must be overwritten, in write order. The
// parameter was is the file's current content, and the parameter next is the new content of a
// block. If the file's two blocks differ from each other, the block that readers use is written
// last.
func toWrite(was, next []byte) []int {
	order := []int{0, blockBytes}
	if _, whole := parseBlock(was); whole && !bytes.Equal(was[:blockBytes], was[blockBytes:]) {
		slices.Reverse(order)
	}
	return slices.DeleteFunc(order, func(at int) bool { return bytes.Equal(was[at:at+blockBytes], next) })
}

// parseBlock returns the token in the first block of data, and whether the block is intact.
func parseBlock(data []byte) (sealed []byte, whole bool) {
	body := data[sumBytes:blockBytes]
	n := int(binary.BigEndian.Uint16(body))
	if manifest.Sum(body) != manifest.Digest(data[:sumBytes]) || n+2 > len(body) {
		return nil, false
	}
	return append(sealed, body[2:2+n]...), true
}

func (f *file) close() (err error) {
	if f.f != nil {
		err, f.f = f.f.Close(), nil
	}
	return err
}

// StoredToken returns the newest token that a Service has stored in a node's directory, or nil if there is
// none. It does not verify the token.
func StoredToken(d statedir.Dir) ([]byte, error) {
	data, err := statedir.ReadOptional(d.Path(fileName))
	if err != nil || data == nil {
		return nil, err
	}
	for ; len(data) >= blockBytes; data = data[blockBytes:] {
		if sealed, whole := parseBlock(data); whole {
			return sealed, nil
		}
	}
	return nil, fmt.Errorf("%s is damaged", d.Path(fileName))
}

// ServiceRunning reports whether a Service is running for a node's directory.
func ServiceRunning(d statedir.Dir) bool {
	f, err := os.Open(d.Path(fileName))
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
