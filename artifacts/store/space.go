package store

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// headroomDivisor adds 1/20 to the disk space required for an image. File systems round each file
// up to whole blocks and need space for metadata.
const headroomDivisor = 20

// A SpaceError reports that there is not enough disk space for an image. It wraps ErrFull. At least
// Lack bytes must be freed.
type SpaceError struct {
	Need    int64 // bytes that the image still needs, including headroom
	Free    int64 // bytes available to the current user
	Reserve int64 // bytes kept free for records, the log and the freeze file
}

func (e *SpaceError) Error() string {
	return fmt.Sprintf("store: no space: free %d MiB more; %d MiB are reserved", mebibytes(e.Lack()), mebibytes(e.Reserve))
}

// Lack returns how many bytes must be freed.
func (e *SpaceError) Lack() int64 { return e.Need + e.Reserve - e.Free }

// mebibytes converts bytes to MiB, rounding up.
func mebibytes(n int64) int64 { return (n + 1<<20 - 1) >> 20 }

// Unwrap returns ErrFull.
func (e *SpaceError) Unwrap() error { return ErrFull }

// Need returns the disk space required to complete the image m: the bytes missing from img, plus 5
// %. A nil img counts as empty.
func Need(m *manifest.Manifest, img *Image) int64 {
	var missing int64
	if img == nil {
		missing = m.Bytes()
	} else {
		_, missing = img.Missing()
	}
	return WithHeadroom(missing)
}

// WithHeadroom returns the disk space required for the given number of missing bytes.
func WithHeadroom(missing int64) int64 { return missing + missing/headroomDivisor }

// Admit checks that the file system of dir has at least need+reserve bytes free, and returns a
// *SpaceError if not. Call it before a download starts. If dir does not exist, its nearest existing
// ancestor is used.
func Admit(dir string, need, reserve int64) error { return AdmitAfter(dir, nil, need, reserve) }

// AdmitAfter is like Admit, but counts the space used by the directories listed in gone as free.
// Files that share blocks with other files (see Image.CopyFrom) count with their full size,
// although removing them frees less.
func AdmitAfter(dir string, gone []string, need, reserve int64) error {
	free, _, err := Disk(dir)
	if err == nil && free-reserve < need { // measuring a tree is slow
		var more int64
		more, err = freedBy(dir, gone)
		free += min(more, math.MaxInt64-free)
	}
	if err != nil {
		return fmt.Errorf("admit image: %w", err)
	}
	if need <= 0 || (free >= reserve && free-reserve >= need) {
		return nil
	}
	return &SpaceError{Need: need, Free: free, Reserve: reserve}
}

// freedBy returns how many bytes the file system of dir gains if the listed directories are
// removed. Directories on other file systems count as zero.
func freedBy(dir string, gone []string) (sum int64, err error) {
	if len(gone) == 0 {
		return 0, nil
	}
	disk, err := device(dir)
	if err != nil {
		return 0, err
	}
	for _, g := range gone {
		if d, err := device(g); err != nil {
			return 0, err
		} else if d != disk {
			continue
		}
		n, err := Size(g)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// device returns the device number of the file system that holds dir. If dir does not exist, its
// nearest existing ancestor is used.
func device(dir string) (uint64, error) {
	var st unix.Stat_t
	err := statNearest(dir, "file system", func(dir string) error { return unix.Stat(dir, &st) })
	return uint64(st.Dev), err //nolint:unconvert // its type differs by system
}

// statNearest calls the function stat for dir. If dir does not exist, it uses the nearest existing
// ancestor. The string what appears in error messages as the name of the requested property.
func statNearest(dir, what string, stat func(dir string) error) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	for ; ; dir = filepath.Dir(dir) {
		err := retryEINTR(func() error { return stat(dir) })
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.ENOENT) || dir == filepath.Dir(dir) {
			return fmt.Errorf("%s of %s: %w", what, dir, err)
		}
	}
}

// Disk returns the space available to the current user, and the total size, of the file system that
// holds dir, in bytes. If dir does not exist, its nearest existing ancestor is used.
func Disk(dir string) (free, total int64, err error) {
	var st unix.Statfs_t
	if err := statNearest(dir, "free space", func(dir string) error { return unix.Statfs(dir, &st) }); err != nil {
		return 0, 0, err
	}
	return blockBytes(int64(st.Bavail), int64(st.Bsize)), blockBytes(int64(st.Blocks), int64(st.Bsize)), nil
}

// blockBytes returns blocks times size, or math.MaxInt64 if the product overflows.
func blockBytes(blocks, size int64) int64 {
	if size > 0 && blocks > math.MaxInt64/size {
		return math.MaxInt64
	}
	return blocks * size
}

// Size returns the disk usage of the files below dir, in bytes. Holes and missing files count as
// zero.
func Size(dir string) (bytes int64, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			if os.IsNotExist(err) {
				return nil
			}
			return err
		}
		var st unix.Stat_t
		if err := retryEINTR(func() error { return unix.Lstat(path, &st) }); err != nil {
			if err == unix.ENOENT {
				return nil
			}
			return &os.PathError{Op: "stat", Path: path, Err: err}
		}
		bytes += st.Blocks * 512
		return nil
	})
	return bytes, err
}
