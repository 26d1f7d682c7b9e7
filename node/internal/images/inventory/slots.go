package inventory

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// Slots holds the images in a component's two slots and its most recent delta pack. They are served
// to other members while they are on disk.
type Slots struct {
	cache    *Cache
	dir      func(update.Slot) string // returns the driver's directory for a slot
	state    string                   // the component's state directory, for journals and the pack
	prefills [2]prefillGuard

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
// the files that m shares with it.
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
	img, err := s.openImage(slot, m, readOnly)
	if err != nil {
		return nil, err
	}
	h := servedImage{img, s.cache.Hold(img), readOnly}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held[slot] = h
	return img, nil
}

func (s *Slots) openImage(slot update.Slot, m *manifest.Manifest, readOnly bool) (*store.Image, error) {
	return store.Open(store.Config{
		Dir: s.dir(slot), Journal: s.journal(slot), Index: filepath.Join(s.state, "index-"+slot.String()), Manifest: m, Log: s.cache.log,
		ReadOnly: readOnly,
	})
}

func (s *Slots) journal(slot update.Slot) string {
	return filepath.Join(s.state, "journal-"+slot.String())
}

// drop stops serving the image in the slot. It precedes every other use of the slot's directory.
func (s *Slots) drop(slot update.Slot) error {
	s.prefills[slot].stop()
	s.mu.Lock()
	h := s.held[slot]
	s.held[slot] = servedImage{}
	s.mu.Unlock()
	return h.close()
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

// TouchChanged makes the files of a slot that differ from the other slot's look new. Call it before a switch
// to the slot. An error is only logged, because most programs do not depend on the times.
func (s *Slots) TouchChanged(ctx context.Context, slot update.Slot) {
	img := s.At(slot)
	if img == nil {
		return
	}
	if err := img.TouchChanged(ctx, s.At(slot.Other())); err != nil && ctx.Err() == nil {
		s.cache.log.Warn("the program may take some changed files for unchanged", "slot", slot, "err", err)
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

// maxModified limits the paths that Modified returns.
const maxModified = 100

// Modified returns the files in a slot that no longer match its image.
func (s *Slots) Modified(ctx context.Context, slot update.Slot) ([]string, error) {
	img := s.At(slot)
	if img == nil {
		return nil, nil
	}
	paths, err := img.Altered(ctx)
	return paths[:min(len(paths), maxModified)], err
}

// Intact reports whether a slot holds a sealed image with this digest, and none of its files is modified.
// Added files do not count.
func (s *Slots) Intact(ctx context.Context, slot update.Slot, image manifest.Digest) bool {
	img := s.At(slot)
	if img == nil || img.Digest() != image || !img.Sealed() {
		return false
	}
	altered, err := img.Altered(ctx)
	if err != nil {
		s.cache.log.Warn("cannot check a slot for modified files", "slot", slot, "err", err)
	}
	return err == nil && len(altered) == 0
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
	return h.close()
}

// DropPack removes the component's delta pack, unless the pack produces the image whose digest is
// passed as the argument.
func (s *Slots) DropPack(except manifest.Digest) error {
	s.mu.Lock()
	keep := s.pack.img == nil || s.into == except
	s.mu.Unlock()
	if keep {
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
