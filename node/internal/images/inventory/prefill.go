package inventory

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// minPrefillEntries is the number of files from which copying an image delays an update noticeably.
	minPrefillEntries = 1000
	// prefillCopies is how many copies of the image must fit on the disk, so that the copy takes no
	// space that the robot is about to need.
	prefillCopies = 3
)

// Prefill copies the image of the other slot into a slot that has never been used. The first update
// then writes only the files that change, as later updates do. The slot still counts as empty: the copy
// is not served, and never runs.
//
// Prefill does nothing for a small image, or if the disk has little room. Any other use of the slot
// cancels it. An interrupted copy is not resumed.
func (s *Slots) Prefill(ctx context.Context, slot update.Slot) error {
	from := s.At(slot.Other())
	if from == nil || !from.Sealed() || len(from.Manifest().Entries) < minPrefillEntries {
		return nil
	}
	ctx, end, ok := s.prefills[slot].begin(ctx)
	if !ok {
		return nil
	}
	defer end()
	m, dir := from.Manifest(), s.dir(slot)
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		return err
	}
	if store.Admit(dir, prefillCopies*store.WithHeadroom(m.Bytes()), s.cache.reserve) != nil || localfs.CheckInodes(dir, prefillCopies*len(m.Entries)) != nil {
		return nil
	}
	img, err := s.openImage(slot, m, false)
	if err != nil {
		return err
	}
	if err = copyAndClose(ctx, img, from); err == nil {
		s.cache.log.Info("copied the release into the unused slot, so that the next update is faster", "path", dir, "bytes", m.Bytes())
	} else if ctx.Err() != nil {
		err = nil
	}
	// The image may have private files, which a driver hides only at its next start or installation. Without a
	// journal, the next Open restores the mode even for the same image, so the journal is removed first.
	return errors.Join(err, statedir.Remove(s.journal(slot)), os.Chmod(dir, 0o700))
}

// copyAndClose fills and seals img, and closes it.
func copyAndClose(ctx context.Context, img, from *store.Image) error {
	ctx, done := context.WithCancel(ctx)
	closed := make(chan error, 1)
	context.AfterFunc(ctx, func() { closed <- img.Close() }) // this also aborts CopyFrom
	_, _, err := img.CopyFrom(from)
	if err == nil {
		err = img.Seal(ctx)
	}
	done()
	if err = errors.Join(err, <-closed); err != nil {
		return fmt.Errorf("copy the image into %s: %w", img.Dir(), err)
	}
	return nil
}

// A prefillGuard allows one prefill of a slot, and only before any other use of that slot.
type prefillGuard struct {
	mu     sync.Mutex
	used   bool
	cancel context.CancelFunc // nil if no prefill has begun
	ended  chan struct{}
}

// begin returns the context of the prefill, and the function to call when it has ended. ok is false
// if the slot has been used.
func (g *prefillGuard) begin(ctx context.Context) (_ context.Context, end func(), ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.used {
		return nil, nil, false
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	g.used, g.cancel, g.ended = true, cancel, ended
	return ctx, func() { cancel(); close(ended) }, true
}

// stop cancels the prefill and waits for its end, or prevents it.
func (g *prefillGuard) stop() {
	g.mu.Lock()
	cancel, ended := g.cancel, g.ended
	g.used = true
	g.mu.Unlock()
	if cancel != nil {
		cancel()
		<-ended
	}
}
