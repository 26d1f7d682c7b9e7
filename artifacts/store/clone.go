package store

import (
	"errors"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// cloneFiles makes reflink copies of the files that have the same path and size in the image old,
// so that unchanged data costs neither space nor time. It skips files of which this image already
// holds a chunk. The file system must support reflinks, as btrfs and XFS do. cloneFiles returns the
// cloned entries, indexed like Manifest.Entries, or nil if there are none.
//
// Cloning marks no chunk as held. Image.adopt later verifies the chunks in place, and chunks that
// differ are overwritten.
func (i *Image) cloneFiles(old *Image) manifest.Bitmap {
	if i == old || i.readOnly {
		return nil
	}
	var cloned manifest.Bitmap
	for e := range i.m.Entries {
		entry := &i.m.Entries[e]
		from := old.find(entry.Path)
		if entry.Kind != manifest.File || entry.Bytes == 0 || from < 0 || old.m.Entries[from].Kind != manifest.File || old.m.Entries[from].Bytes != entry.Bytes || i.holdsSome(e) {
			continue
		}
		if err := i.t.clone(entry.Path, old.t); err != nil {
			if len(cloned) == 0 {
				return nil // cloning is probably unsupported; copying reports any real error
			}
			continue
		}
		cloned = cloned.With(e)
	}
	return cloned
}

// holdsSome reports whether any held chunk overlaps entry e.
func (i *Image) holdsSome(e int) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	held, _ := i.count(i.heldChunks.held, e)
	return held > 0
}

// adopt marks chunk n as held if the chunk lies entirely in cloned files and matches its digest. It
// reports whether the chunk was marked.
func (i *Image) adopt(n int, cloned manifest.Bitmap, buf []byte) bool {
	for _, x := range i.layout.Extents(n) {
		if !cloned.Has(x.Entry) {
			return false
		}
	}
	if _, err := i.load(n, buf); err != nil {
		return false // the caller copies the chunk, which reports any real error
	}
	i.markWritten(n)
	return true
}

// clone makes the regular file p in t a reflink copy of the file with the same path in the source
// tree. If p does not exist in t, clone creates it. Otherwise both files must already have the same
// size.
func (t *tree) clone(p string, from *tree) error {
	if err := t.faultHook.step("clone", p); err != nil {
		return err
	}
	src, was, err := from.open(p, unix.O_RDONLY)
	if err != nil {
		return err
	}
	defer unix.Close(src) // read-only, so a close error loses nothing
	dst, is, err := t.open(p, unix.O_WRONLY)
	if errors.Is(err, unix.ENOENT) { // small files are not created until they are written
		if err = t.create(p, was.size); err == nil {
			dst, is, err = t.open(p, unix.O_WRONLY)
		}
	}
	if err != nil {
		return err
	}
	if err = errShort; was.size == is.size {
		err = retryEINTR(func() error { return cloneFile(dst, src) })
	}
	if e := unix.Close(dst); err == nil {
		err = e
	}
	return t.pathError("clone", p, err)
}
