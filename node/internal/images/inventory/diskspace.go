package inventory

import (
	"errors"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// CheckSpace returns nil if the slot's disk has space for an image of the given size, and a
// *store.SpaceError otherwise. Data that Open and DropPack would remove counts as free space. The
// result is therefore the same whether CheckSpace is called ahead of time or just before the
// download.
func (s *Slots) CheckSpace(slot update.Slot, image manifest.Digest, bytes int64) error {
	s.mu.Lock()
	img, pack := s.held[slot].img, s.pack.img != nil && s.into != image
	s.mu.Unlock()
	var gone []string
	if img != nil && img.Digest() == image {
		_, bytes = img.Missing()
	} else {
		gone = append(gone, s.dir(slot))
	}
	if pack {
		dir, _ := s.packDir()
		gone = append(gone, dir)
	}
	return store.AdmitAfter(s.dir(slot), gone, store.WithHeadroom(bytes), s.cache.reserve)
}

// CheckInodes returns a *localfs.InodeError if the slot's disk has too few inodes for the image m.
// It then empties the slot, so that the running program can use the inodes of a partial download.
// Call it only for a slot that is being overwritten.
func (s *Slots) CheckInodes(slot update.Slot, m *manifest.Manifest) error {
	short := localfs.CheckInodes(s.dir(slot), len(m.Entries))
	if short == nil || localfs.CountFiles(s.dir(slot)) == 0 {
		return short
	}
	if err := errors.Join(s.drop(slot), statedir.Remove(s.journal(slot)), store.Remove(s.dir(slot)), localfs.MkdirAll(s.dir(slot))); err != nil {
		s.cache.log.Warn("cannot remove an incomplete image", "slot", slot, "err", err)
	}
	return short
}
