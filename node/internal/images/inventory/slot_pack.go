package inventory

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
)

// packDir returns the directory and the journal file of the component's pack.
func (s *Slots) packDir() (dir, journal string) {
	return filepath.Join(s.state, "pack"), filepath.Join(s.state, "pack.journal")
}

// OpenPack opens the component's pack directory for the pack with manifest m. The parameter into is
// the digest of the image that the pack produces. OpenPack keeps existing data of that pack and
// removes everything else from the directory.
func (s *Slots) OpenPack(m *manifest.Manifest, into manifest.Digest) (*store.Image, error) {
	s.mu.Lock()
	old := s.pack.img
	s.mu.Unlock()
	if old != nil && old.Digest() == m.Digest() {
		return old, nil
	}
	if err := s.releasePack(); err != nil {
		return nil, err
	}
	dir, journal := s.packDir()
	img, err := store.Open(store.Config{Dir: dir, Journal: journal, Manifest: m, Log: s.cache.log})
	if err != nil {
		return nil, err
	}
	h := servedImage{img: img, release: s.cache.Hold(img)}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pack, s.into = h, into
	return img, nil
}

// CheckPackSpace returns nil if the disk has space for both a pack and the image that it produces.
func (s *Slots) CheckPackSpace(pack, into *store.Image) error {
	return store.Admit(s.state, store.Need(pack.Manifest(), pack)+store.Need(into.Manifest(), into), s.cache.reserve)
}

// releasePack stops serving the pack.
func (s *Slots) releasePack() error {
	s.mu.Lock()
	h := s.pack
	s.pack, s.into = servedImage{}, manifest.Digest{}
	s.mu.Unlock()
	if h.img == nil {
		return nil
	}
	h.release()
	return h.img.Close()
}

// DropPack removes the component's delta pack, unless the pack produces the image whose digest is
// passed as the argument.
func (s *Slots) DropPack(except manifest.Digest) error {
	s.mu.Lock()
	keep := s.pack.img != nil && s.into == except
	any := s.pack.img != nil
	s.mu.Unlock()
	if keep || !any {
		return nil
	}
	return errors.Join(s.releasePack(), s.removePack())
}

func (s *Slots) removePack() error {
	dir, journal := s.packDir()
	return errors.Join(store.Remove(dir), os.RemoveAll(journal))
}

// DropBadPack removes the pack and marks it as bad, so that the same pack is not downloaded again.
func (s *Slots) DropBadPack(pack manifest.Digest) error {
	s.mu.Lock()
	s.bad = pack
	s.mu.Unlock()
	return s.DropPack(manifest.Digest{})
}

// IsBadPack reports whether a pack was marked as bad.
func (s *Slots) IsBadPack(pack manifest.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bad == pack
}

// SweepPack removes a leftover pack at startup.
func (s *Slots) SweepPack() {
	if err := s.removePack(); err != nil {
		s.cache.log.Warn("cannot remove a delta pack", "err", err)
	}
}

// usedPack returns the component's most recent pack if it has digest d, or nil.
func (s *Slots) usedPack(d manifest.Digest) *store.Image {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pack.img == nil || s.pack.img.Digest() != d {
		return nil
	}
	return s.pack.img
}

// PackFor returns the pack that produces the given image, even if the pack is incomplete. It
// returns nil if there is no such pack.
func (s *Slots) PackFor(image manifest.Digest) *store.Image {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.into != image {
		return nil
	}
	return s.pack.img
}
