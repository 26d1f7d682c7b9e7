package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	writeBits = 0o222
	// ownerFile and ownerDir are the permissions that the owner needs while an image is being
	// written.
	ownerFile, ownerDir = 0o600, 0o700
)

// sealedMode returns the mode of an entry in a sealed image. That is the manifest's mode without
// write permissions. The owner always keeps read access, which is needed to serve the image.
func sealedMode(e *manifest.Entry) uint32 {
	if e.Kind == manifest.Dir {
		return uint32(e.Mode)&^writeBits | 0o500
	}
	return uint32(e.Mode)&^writeBits | 0o400
}

// prepare creates the directories, and creates the files that span several chunks as sparse files
// of full size. It leaves inherited files as they are. A file within a single chunk is created when that
// chunk is written. Seal handles symbolic links, empty files and unlisted entries.
func (i *Image) prepare() error {
	i.shaping <- struct{}{}
	defer func() { <-i.shaping }()
	t, done := i.t.withDirCache()
	defer done()
	if err := errors.Join(t.scanMounts(), t.chmod(".", ownerDir)); err != nil { // the image may have private files
		return err
	}
	for e := range i.m.Entries {
		entry := &i.m.Entries[e]
		if entry.Kind == manifest.Link || entry.Kind == manifest.File && (entry.Bytes == 0 || i.inherits(e) || i.inOneChunk(e)) {
			continue
		}
		if err := i.ensure(t, e); err != nil {
			return err
		}
	}
	return nil
}

// inspect returns the chunks that overlap a missing or unusable file, such as a file of the wrong
// size. These chunks are lost, because Image.ensure will have to create or resize the file.
func (i *Image) inspect() (lost manifest.Bitmap) {
	t, done := i.t.withDirCache()
	defer done()
	for e := range i.m.Entries {
		if i.m.Entries[e].Bytes == 0 || i.intact(t, e) {
			continue
		}
		for n, end := i.chunksOf(e); n < end; n++ {
			lost = lost.With(n)
		}
	}
	return lost
}

// intact reports whether the file for entry e exists as a regular file with the right size and a
// single hard link. Image.ensure keeps the contents of such a file.
func (i *Image) intact(t *tree, e int) bool {
	s, err := t.stat(i.m.Entries[e].Path)
	return err == nil && s.kind == manifest.File && s.links == 1 && s.size == int64(i.m.Entries[e].Bytes)
}

// repairEntry repairs the file entry e and its parent directories while the image is in use. If the
// file must be recreated, its chunks are marked as missing.
func (i *Image) repairEntry(e int) error {
	i.shaping <- struct{}{}
	defer func() { <-i.shaping }()
	if err := errors.Join(i.t.scanMounts(), i.t.chmod(".", 0o755)); err != nil {
		return err
	}
	p := i.m.Entries[e].Path
	for k := range p {
		if p[k] != '/' {
			continue
		}
		if err := i.ensure(i.t, i.find(p[:k])); err != nil {
			return err
		}
	}
	if !i.intact(i.t, e) && i.dropEntry(e) {
		if err := i.flush(); err != nil {
			return err
		}
	}
	return i.ensure(i.t, e)
}

// dropEntry marks the chunks that overlap the file entry e as missing, and reports whether any were
// held.
func (i *Image) dropEntry(e int) (any bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	for n, end := i.chunksOf(e); n < end; n++ {
		any = i.heldChunks.drop(n) || any
	}
	if any {
		i.unsaved, i.sealed = true, false
	}
	return any
}

// ensure makes a file writable, and gives entry e the type and size that the manifest specifies. It
// removes any conflicting entry at that path. The parent directories must already be correct. The
// caller holds the semaphore i.shaping.
func (i *Image) ensure(t *tree, e int) error {
	entry := &i.m.Entries[e]
	if t.isPlaceholder(entry) {
		return nil
	}
	s, err := t.stat(entry.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err == nil {
		right, err := reusable(t, entry, s)
		if err != nil {
			return err
		}
		if right {
			return adjust(t, entry, s)
		}
		if err := t.remove(entry.Path); err != nil {
			return err
		}
	}
	i.mu.Lock()
	i.reshaped = true
	i.mu.Unlock()
	switch entry.Kind {
	case manifest.Dir:
		return t.mkdir(entry.Path)
	case manifest.Link:
		return t.symlink(entry.Path, entry.Target)
	}
	return t.create(entry.Path, int64(entry.Bytes))
}

// reusable reports whether the file system object that already exists at entry's path can be kept.
// A file with a second hard link is never kept, because that link may be outside the tree.
func reusable(t *tree, entry *manifest.Entry, s status) (bool, error) {
	if s.kind != entry.Kind {
		return false, nil
	}
	switch s.kind {
	case manifest.Link:
		target, err := t.readlink(entry.Path)
		return target == entry.Target, err
	case manifest.File:
		return s.links == 1, nil
	}
	return true, nil
}

// adjust corrects the size and the owner's permissions of an entry that has the right type.
func adjust(t *tree, entry *manifest.Entry, s status) error {
	var need uint32
	switch entry.Kind {
	case manifest.File:
		need = ownerFile
	case manifest.Dir:
		need = ownerDir &^ writeBits // tree.change adds them where they are needed
	}
	if s.mode&need != need {
		if err := t.chmod(entry.Path, s.mode&0o777|need); err != nil {
			return err
		}
	}
	if entry.Kind == manifest.File && s.size != int64(entry.Bytes) {
		return t.resize(entry.Path, int64(entry.Bytes))
	}
	return nil
}

// complete creates all entries, including symbolic links, and sets their final modes. It removes
// entries that the manifest does not list. The caller holds the semaphore i.shaping.
func (i *Image) complete() error {
	t, done := i.t.withDirCache()
	defer done()
	if err := errors.Join(t.scanMounts(), t.chmod(".", 0o755)); err != nil {
		return err
	}
	for e := range i.m.Entries {
		if err := i.finalizeEntry(t, e); err != nil {
			return err
		}
	}
	err := i.strays(t, func(p string) error {
		i.log.Warn("removed a file that is not part of the image", "path", p)
		return t.remove(p)
	})
	if err != nil {
		return err
	}
	for e := len(i.m.Entries) - 1; e >= 0; e-- { // children before their parent
		if entry := &i.m.Entries[e]; entry.Kind == manifest.Dir && !t.isPlaceholder(entry) {
			if s, err := t.stat(entry.Path); err == nil && s.mode == sealedMode(entry) {
				continue
			}
			if err := t.chmod(entry.Path, sealedMode(entry)); err != nil {
				return err
			}
		}
	}
	return t.chmod(".", 0o555)
}

// finalizeEntry is like ensure, but gives a file its final mode. Most files are created with that
// mode.
func (i *Image) finalizeEntry(t *tree, e int) error {
	entry := &i.m.Entries[e]
	if entry.Kind != manifest.File || t.isPlaceholder(entry) {
		return i.ensure(t, e)
	}
	s, err := t.stat(entry.Path)
	if err != nil || s.kind != manifest.File || s.links != 1 || s.size != int64(entry.Bytes) {
		if err := i.ensure(t, e); err != nil {
			return err
		}
		s.mode = 0
	}
	if s.mode == sealedMode(entry) {
		return nil
	}
	return t.chmod(entry.Path, sealedMode(entry))
}

// strays calls f for each entry in the tree's directories that the manifest does not list. It omits mount
// points, their parents and their contents.
func (b *contents) strays(t *tree, f func(p string) error) error {
	for e := range b.m.Entries {
		if entry := &b.m.Entries[e]; entry.Kind == manifest.Dir && !t.isPlaceholder(entry) {
			if err := b.straysIn(t, entry.Path, f); err != nil {
				return err
			}
		}
	}
	return b.straysIn(t, ".", f)
}

func (b *contents) straysIn(t *tree, dir string, f func(p string) error) error {
	names, err := t.names(dir)
	for _, name := range names {
		switch p := path.Join(dir, name); {
		case err != nil:
			return err
		case b.find(p) >= 0 || t.mountOver(p) != "":
		case t.hasMountBelow(p):
			err = b.straysIn(t, p, f)
		default:
			err = f(p)
		}
	}
	return err
}

// compareShape returns an error for the first difference between the tree and the manifest. It
// compares names, file types, sizes, link targets, and modes without write permissions.
func (b *contents) compareShape() error {
	t, done := b.t.withDirCache()
	defer done()
	if err := t.scanMounts(); err != nil {
		return err
	}
	for e := range b.m.Entries {
		entry := &b.m.Entries[e]
		s, unread := t.stat(entry.Path)
		if err := b.compareEntry(t, entry, s, unread); err != nil {
			return err
		}
	}
	return b.strays(t, func(p string) error { return fmt.Errorf("%w: %q is not in the manifest", ErrDamaged, p) })
}

// compareEntry compares e with s and err, the results of stat for its path.
func (b *contents) compareEntry(t *tree, e *manifest.Entry, s status, err error) error {
	if t.isPlaceholder(e) {
		return nil
	}
	if err != nil {
		if transient(err) {
			return err
		}
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if s.kind != e.Kind {
		return fmt.Errorf("%w: %q is %s, the manifest lists %s", ErrDamaged, e.Path, kindName(s.kind), kindName(e.Kind))
	}
	switch e.Kind {
	case manifest.Link:
		if target, err := t.readlink(e.Path); err != nil || target != e.Target {
			return fmt.Errorf("%w: link %q points to %q, expected %q", ErrDamaged, e.Path, target, e.Target)
		}
		return nil
	case manifest.File:
		if s.size != int64(e.Bytes) {
			return fmt.Errorf("%w: %q has %d bytes, expected %d", ErrDamaged, e.Path, s.size, e.Bytes)
		}
	}
	floor := sealedMode(&manifest.Entry{Kind: e.Kind})
	private := s.mode&^writeBits == sealedMode(e)&0o700 && b.mayBePrivate(e)
	if got := s.mode&^writeBits | floor; got != sealedMode(e) && !private {
		return fmt.Errorf("%w: %q has mode %#o, expected %#o", ErrDamaged, e.Path, s.mode, e.Mode)
	}
	return nil
}

// mayBePrivate reports whether a driver may have hidden the entry from other users, because it has
// environment values. The env files of a compose release can have any name.
func (b *contents) mayBePrivate(e *manifest.Entry) bool {
	switch {
	case e.Kind != manifest.File:
		return false
	case e.Path == manifest.SettingsFile, e.Path == "starling-release.yaml", e.Path == "starling-release.yml":
		return true
	case b.find(manifest.ComposeImages) < 0:
		return false
	}
	return e.Mode&0o100 == 0 || slices.Contains(manifest.ComposeFiles, e.Path) || strings.Contains(path.Base(e.Path), "env")
}

func kindName(k manifest.Kind) string {
	return [...]string{"a special file", "a file", "a directory", "a link"}[k&3]
}
