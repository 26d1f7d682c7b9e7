package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
)

// Open opens an image. If the journal belongs to this manifest, Open resumes from the recorded
// state. Otherwise it empties Dir, except for the files that Config.Index lets it keep. It changes nothing
// outside Dir, the journal and the index.
//
// Chunks that the journal lists count as held without being read. Other chunks are hashed if their
// position in the tree holds data rather than a hole, and count as held if they match. Open
// therefore hashes only the data written since the last flush, or the whole image if the journal is
// corrupt. A corrupt journal is not an error. For a sealed image, Open checks only names, file
// types, sizes and modes. Use Verify to check its contents.
func Open(cfg Config) (*Image, error) { return open(cfg, nil) }

func open(cfg Config, s faultHook) (*Image, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	log := cfg.Log
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	i := &Image{
		manifest:  cfg.Manifest,
		digest:    cfg.Manifest.Digest(),
		journal:   cfg.Journal,
		index:     cfg.Index,
		readOnly:  cfg.ReadOnly,
		log:       log,
		faultHook: s,
		flushing:  make(chan struct{}, 1),
		shaping:   make(chan struct{}, 1),
		progress:  progress{heldChunks: newHeldChunks(cfg.Manifest)},
		dirty:     map[int]struct{}{},
		pending:   map[int]struct{}{},
		flushed:   time.Now(),
	}
	start := i.resume
	if cfg.ReadOnly {
		start = i.attach
	}
	t, err := openTree(cfg.Dir, !cfg.ReadOnly, s)
	if err != nil {
		return nil, noSpace(fmt.Errorf("open image: %w", err))
	}
	i.contents = newContents(cfg.Manifest, t)
	if err := start(); err != nil {
		return nil, noSpace(fmt.Errorf("open image %s: %w", cfg.Dir, errors.Join(err, t.close())))
	}
	return i, nil
}

// attach opens an existing tree read-only. If the tree was only partly written or partly removed,
// attach marks the absent chunks as missing. Otherwise this node would announce pieces that it
// cannot send, and peers would ban it.
func (i *Image) attach() error {
	i.holdAll()
	if i.journal == "" {
		return nil
	}
	saved, err := loadJournal(i.journal)
	known := err == nil && saved.isFor(i.digest, len(i.m.Chunks))
	if i.sealed = known && saved.sealed; i.sealed {
		return nil
	}
	lost := i.inspect()
	for n := range i.m.Chunks {
		if lost.Has(n) || known && !saved.held.Has(n) {
			i.heldChunks.drop(n)
		}
	}
	return nil
}

func (i *Image) holdAll() {
	for n := range i.m.Chunks {
		i.heldChunks.add(n)
	}
}

// resume restores the tree and heldChunks from the journal and the files on disk.
func (i *Image) resume() error {
	saved, err := loadJournal(i.journal)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && !saved.isFor(i.digest, len(i.m.Chunks)):
		return i.reset()
	case err != nil:
		i.log.Warn("cannot read the image's journal; hashing its files instead", "path", i.journal, "err", err)
		saved = record{}
	}
	if saved.sealed {
		err := i.compareShape()
		if err == nil {
			i.sealed = true
			i.holdAll()
			i.journaled = saved.held
			return nil
		}
		i.log.Warn("a verified image was modified", "path", i.t.dir, "err", err)
	}
	if err := i.sweepJournals(); err != nil {
		return err
	}
	lost := i.inspect()
	for n := range i.m.Chunks {
		if saved.held.Has(n) && !lost.Has(n) {
			i.heldChunks.add(n)
		}
	}
	// prepare recreates files at their full size, so a later Open could not detect that their data
	// is gone. The journal must record the loss first.
	now := record{image: i.digest, held: i.heldChunks.held.Clone()}
	if saved.sealed || saved.image != now.image || !bytes.Equal(saved.held, now.held) {
		if err := i.saveJournal(now); err != nil {
			return err
		}
	}
	i.journaled = now.held
	if err := i.prepare(); err != nil {
		return err
	}
	return i.rehash()
}

// reset removes all that cannot be kept, and starts a new journal. It removes the old journal first, so
// that after a crash the next Open resets again.
func (i *Image) reset() error {
	if err := i.removeJournal(); err != nil {
		return err
	}
	if err := i.inherit(); err != nil {
		return err
	}
	i.journaled = i.heldChunks.held.Clone()
	if err := i.saveJournal(record{image: i.digest, held: i.journaled}); err != nil {
		return err
	}
	if err := durable.SyncDir(filepath.Dir(filepath.Clean(i.t.dir))); err != nil {
		return err
	}
	return i.prepare()
}

// rehash recovers chunks that were written to disk but are not listed in the journal. It hashes
// each such chunk whose position in the tree holds data, and marks the chunk as written if the
// digest matches. Recovered chunks may not be synced to disk yet.
func (i *Image) rehash() error {
	t, done := i.t.withDirCache()
	defer done()
	var doubtful []int
	for n := range i.m.Chunks {
		if !i.heldChunks.has(n) && !i.unwritten(t, n) {
			doubtful = append(doubtful, n)
		}
	}
	// Open takes no context. The work is bounded by the size of the image, and nothing can be
	// served until it is done.
	bad, err := i.findDamaged(context.Background(), doubtful, false)
	if err != nil {
		return err
	}
	for _, n := range doubtful {
		if !bad.Has(n) {
			i.markWritten(n)
		}
	}
	if len(doubtful) > 0 {
		i.log.Info("resuming an incomplete image", "path", i.t.dir, "hashed", len(doubtful), "damaged", bad.Count())
	}
	return nil
}
