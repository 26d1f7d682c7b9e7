package databackup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// maxReadBytes limits the contents that a checksum covers. The program is stopped while they are read,
// and a reflink copy of any size must fit into the deadline of a trial.
const maxReadBytes = 1 << 30

// A checksum covers the names, types and sizes in a directory tree, the targets of its symlinks, and the
// contents of its smallest files, up to ReadBytes in total. For the other files it covers the modification
// time. It omits owners and modes, because many programs set them recursively when they start.
type checksum struct {
	Digest    manifest.Digest `json:"digest"`
	ReadBytes int64           `json:"read_bytes"`
}

var errChanged = errors.New("its files have changed")

// verify returns an error unless dir has the checksum c.
func (c checksum) verify(ctx context.Context, dir string) error {
	now, err := checksumOf(ctx, dir, c.ReadBytes)
	if err == nil && now != c {
		return errChanged
	}
	return err
}

func checksumOf(ctx context.Context, dir string, readBytes int64) (checksum, error) {
	var sizes []int64
	err := walkTree(ctx, dir, func(_ string, info fs.FileInfo) error {
		if info.Mode().IsRegular() {
			sizes = append(sizes, info.Size())
		}
		return nil
	})
	if err != nil {
		return checksum{}, err
	}
	toRead := smallest(sizes, readBytes)
	h, buffer := sha256.New(), make([]byte, 128<<10)
	err = walkTree(ctx, dir, func(path string, info fs.FileInfo) error {
		fmt.Fprintf(h, "\n%q %d ", strings.TrimPrefix(path, dir), info.Mode().Type())
		switch size := info.Size(); {
		case info.Mode().Type() == fs.ModeSymlink:
			target, err := os.Readlink(path)
			fmt.Fprintf(h, "%q", target)
			return err
		case !info.Mode().IsRegular():
		case toRead[size] > 0:
			toRead[size]--
			fmt.Fprintf(h, "%d contents ", size)
			return readInto(h, path, size, buffer)
		default:
			fmt.Fprintf(h, "%d time %d", size, info.ModTime().UnixNano())
		}
		return nil
	})
	return checksum{manifest.Digest(h.Sum(nil)), readBytes}, err
}

// smallest selects the smallest sizes that fit into total, and returns how many it has selected of each.
func smallest(sizes []int64, total int64) map[int64]int {
	slices.Sort(sizes)
	counts := map[int64]int{}
	for _, size := range sizes {
		if total -= size; total < 0 {
			break
		}
		counts[size]++
	}
	return counts
}

// walkTree calls f for dir and everything below it, in lexical order.
func walkTree(ctx context.Context, dir string, f func(path string, info fs.FileInfo) error) error {
	return filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		return f(path, info)
	})
}

func readInto(w io.Writer, path string, size int64, buffer []byte) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(w, io.LimitReader(f, size), buffer)
	return errors.Join(err, f.Close())
}
