package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Reservation keeps a node from removing pooled images that another process needs. It holds a shared
// lock on each image's marker, so it ends with that process. Older nodes ignore it. The zero value
// reserves nothing.
type Reservation struct{ images []reservedImage }

type reservedImage struct {
	digest manifest.Digest
	added  time.Time
	marker *os.File
}

// Reserve reserves all images of the pool. It waits for a removal that is in progress.
func (p Pool) Reserve() (*Reservation, error) {
	files, err := os.ReadDir(filepath.Dir(string(p)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reserve the stored images: %w", err)
	}
	r := &Reservation{}
	for _, file := range files {
		name, isMarker := strings.CutSuffix(file.Name(), markerSuffix)
		d, invalid := manifest.ParseDigest(name)
		if !isMarker || invalid != nil {
			continue
		}
		if err := r.add(p, d); err != nil && !errors.Is(err, fs.ErrNotExist) {
			r.Release()
			return nil, fmt.Errorf("reserve image %s: %w", d.Short(), err)
		}
	}
	slices.SortStableFunc(r.images, func(a, b reservedImage) int { return b.added.Compare(a.added) })
	return r, nil
}

func (r *Reservation) add(p Pool, d manifest.Digest) error {
	f, err := p.lockMarker(d, unix.LOCK_SH)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r.images = append(r.images, reservedImage{d, filetime.Modified(info), f})
	return nil
}

func (p Pool) lockMarker(d manifest.Digest, how int) (*os.File, error) {
	f, err := os.Open(p.Marker(d))
	if err != nil {
		return nil, err
	}
	if err := retryEINTR(func() error { return unix.Flock(int(f.Fd()), how) }); err != nil {
		return nil, errors.Join(&os.PathError{Op: "lock", Path: f.Name(), Err: err}, f.Close())
	}
	return f, nil
}

// Images returns the reserved images, the most recently added first.
func (r *Reservation) Images() []manifest.Digest {
	return lists.Map(r.images, func(i reservedImage) manifest.Digest { return i.digest })
}

// Release ends the reservation of all images, except for those in keep.
func (r *Reservation) Release(keep ...manifest.Digest) {
	r.images = slices.DeleteFunc(r.images, func(i reservedImage) bool {
		if slices.Contains(keep, i.digest) {
			return false
		}
		i.marker.Close() //nolint:errcheck // open for reading only
		return true
	})
}

// IfUnreserved calls do unless the image is reserved, and reports whether it did. New reservations wait
// for do.
func (p Pool) IfUnreserved(image manifest.Digest, do func() error) (ok bool, err error) {
	f, err := p.lockMarker(image, unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return false, nil
	}
	if err == nil { // without a marker or without locks, there is no reservation either
		defer f.Close() //nolint:errcheck // open for reading only
	}
	return true, do()
}
