package inventory

import (
	"context"
	"errors"
	"path/filepath"
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// Slots holds the images in a component's two slots and its most recent delta pack. They are served
// to other members while they are on disk.
type Slots struct {
	cache *Cache
	dir   func(update.Slot) string // returns the driver's directory for a slot
	state string                   // the component's state directory, for journals and the pack

	mu   sync.Mutex // guards the fields below; never held across I/O
	held [2]servedImage
	pack servedImage     // the most recent pack, served to other members
	into manifest.Digest // the image that pack produces
	bad  manifest.Digest // a pack that produced wrong data; not downloaded again until a restart
}

// Slots registers and returns the slots of a component. It must be called before any image is
// served.
func (s *Cache) Slots(dir func(update.Slot) string, state string) *Slots {
	out := &Slots{cache: s, dir: dir, state: state}
	s.slots = append(s.slots, out)
	return out
}

// Open opens the slot for writing image m. It stops serving the slot's previous image, and keeps
// any data of m that is already there.
func (s *Slots) Open(slot update.Slot, m *manifest.Manifest) (*store.Image, error) {
	if err := s.CheckInodes(slot, m); err != nil {
		return nil, err
	}
	s.mu.Lock()
	h := s.held[slot]
	s.mu.Unlock()
	if h.img != nil && !h.readOnly && h.img.Digest() == m.Digest() {
		return h.img, nil
	}
	return s.Reopen(slot, m, false)
}

// Reopen reopens the slot and serves it. Set readOnly if the slot's program may be running, so that
// nothing is written to the slot.
func (s *Slots) Reopen(slot update.Slot, m *manifest.Manifest, readOnly bool) (*store.Image, error) {
	if err := s.drop(slot); err != nil {
		return nil, err
	}
	img, err := store.Open(store.Config{
		Dir: s.dir(slot), Journal: s.journal(slot), Manifest: m, Log: s.cache.log,
		ReadOnly: readOnly,
	})
	if err != nil {
		return nil, err
	}
	h := servedImage{img, s.cache.Hold(img), readOnly}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held[slot] = h
	return img, nil
}

func (s *Slots) journal(slot update.Slot) string {
	return filepath.Join(s.state, "journal-"+slot.String())
}

// drop stops serving the image in the slot.
func (s *Slots) drop(slot update.Slot) error {
	s.mu.Lock()
	h := s.held[slot]
	s.held[slot] = servedImage{}
	s.mu.Unlock()
	if h.img == nil {
		return nil
	}
	h.release()
	return h.img.Close()
}

// At returns the image in a slot, complete or not, or nil if the slot is not served.
func (s *Slots) At(slot update.Slot) *store.Image {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held[slot].img
}

// CopyFrom copies chunks from the image in the given slot to the image given as "into", if both
// images contain them. Errors are only logged, because the caller downloads what is still missing.
func (s *Slots) CopyFrom(slot update.Slot, into *store.Image) {
	old := s.At(slot)
	if old == nil {
		return
	}
	chunks, bytes, err := into.CopyFrom(old)
	if err != nil {
		s.cache.log.Warn("cannot reuse chunks from the installed image", "err", err)
	}
	if chunks > 0 {
		s.cache.log.Info("copied from the installed image", "chunks", chunks, "bytes", bytes)
	}
}

// Resume runs after a restart and serves the slots that the update record marks as complete. If a
// manifest is missing, Resume requests the manifest from other members and returns false. The
// caller should then retry.
func (s *Slots) Resume(rec update.Record) (all bool) {
	all = true
	for slot, c := range rec.Slots {
		if c.State != update.Whole || c.Manifest.IsZero() || s.At(update.Slot(slot)) != nil { // adopted software has no manifest
			continue
		}
		data, err := s.cache.docs.Get(join.ManifestDocument, c.Manifest)
		if err != nil {
			s.cache.log.Warn("cannot serve an image until its manifest is downloaded again", "release", c.Release.Version, "err", err)
			s.cache.want(join.ManifestDocument, c.Manifest)
			all = false
			continue
		}
		m, err := manifest.Decode(data)
		if err == nil {
			_, err = s.Reopen(update.Slot(slot), m, true)
		}
		if err != nil {
			s.cache.log.Warn("cannot serve an image", "release", c.Release.Version, "err", err)
		}
	}
	return all
}

// Modified returns the files of the slot's image that were modified since the last check.
func (s *Slots) Modified(ctx context.Context, slot update.Slot) ([]string, error) {
	img := s.At(slot)
	if img == nil {
		return nil, nil
	}
	return img.Altered(ctx)
}

// Added returns the files in a slot that do not belong to its image.
func (s *Slots) Added(ctx context.Context, slot update.Slot) ([]string, error) {
	img := s.At(slot)
	if img == nil {
		return nil, nil
	}
	return img.Added(ctx)
}

// Close stops serving all images.
func (s *Slots) Close() error {
	return errors.Join(s.releasePack(), s.drop(update.A), s.drop(update.B))
}

// inSlot returns the complete image with this digest from any slot, or nil.
func (s *Cache) inSlot(d manifest.Digest) *store.Image {
	for _, r := range s.slots {
		for _, slot := range []update.Slot{update.A, update.B} {
			if img := r.At(slot); img != nil && img.Digest() == d && img.Sealed() && img.Complete() {
				return img
			}
		}
	}
	return nil
}

// InSlot reports whether any slot holds and serves the complete image.
func (s *Cache) InSlot(d manifest.Digest) bool { return s.inSlot(d) != nil }
