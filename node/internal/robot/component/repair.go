package component

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// repairAfterFailures is the number of consecutive failures after which the program's files are
	// verified.
	repairAfterFailures = 2
	// stableRunTime is the run time after which an exit no longer suggests damaged files.
	stableRunTime = time.Minute
	// repairInterval is the minimum time between two verifications, each of which reads the whole
	// image.
	repairInterval = 10 * time.Minute
	// repairTimeout limits one verification and the download of damaged chunks. The program's start
	// waits for both.
	repairTimeout = 5 * time.Minute
)

// repair runs before a program is started. If the program has failed repeatedly, repair verifies
// its image and downloads damaged chunks from other members. Calls never overlap, because repair is
// called only as part of a start, and starts never overlap.
func (r *Runner) repair(ctx context.Context, slot update.Slot, c update.SlotRecord) {
	v := r.node.Swarm.View()
	if r.fails.Load() < repairAfterFailures || c.State != update.Whole || c.Manifest.IsZero() || v == nil || v.Frozen() || time.Since(r.verifiedAt) < repairInterval {
		return
	}
	r.verifiedAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	files, err := os.ReadDir(r.cfg.Installer.SlotDir(slot))
	isNew := len(files) == 0 && (err == nil || errors.Is(err, fs.ErrNotExist)) // the component has another directory
	damaged, err := r.restore(ctx, slot, c, nil)
	async.Signal(r.committed)
	what := fmt.Sprintf("the files of %s %s in slot %s were corrupted on disk", r.cfg.Name, c.Release.Version, slot)
	switch {
	case isNew && err != nil:
		r.log.Error("the slot is empty, and its release could not be downloaded", "slot", slot, "err", err)
	case isNew:
		r.log.Info("downloaded the release into an empty slot", "slot", slot)
	case err != nil && damaged:
		r.log.Error("the program's files are damaged and not repaired yet", "slot", slot, "err", err)
		r.note("image-damaged", what+" and could not be downloaded again: "+err.Error())
	case err != nil:
		r.log.Warn("cannot verify the program's files", "slot", slot, "err", err)
	case damaged:
		r.log.Warn("repaired the program's damaged files", "slot", slot)
		r.note("image-mended", what+" and have been downloaded again")
	}
}

// restore makes the image in a slot match its manifest, and reports whether it was damaged. It prefers the
// chunks of intact, which may be nil.
func (r *Runner) restore(ctx context.Context, slot update.Slot, c update.SlotRecord, intact *store.Image) (damaged bool, err error) {
	m, err := r.node.Documents.Manifest(ctx, c.Manifest)
	if err != nil {
		return false, err
	}
	img, err := r.images.Reopen(slot, m, false)
	if err != nil {
		return false, err
	}
	buf := make([]byte, manifest.MaxChunkBytes)
	for i := range m.Chunks {
		if ctx.Err() != nil {
			return damaged, ctx.Err()
		}
		if _, err := img.ReadChunk(i, buf); err != nil {
			damaged = true
		}
	}
	if intact != nil {
		if _, _, err := img.CopyFrom(intact); err != nil {
			return damaged, err
		}
	}
	if !img.Complete() {
		damaged = true
		if err := r.fill(ctx, c.Release.Digest, slot, img, func(int) {}); err != nil {
			return true, err
		}
	}
	if err := img.Seal(ctx); !errors.Is(err, store.ErrDamaged) && !errors.Is(err, store.ErrIncomplete) {
		return damaged, err
	}
	// Seal found further damage. Download those chunks too.
	if err := r.fill(ctx, c.Release.Digest, slot, img, func(int) {}); err != nil {
		return true, err
	}
	return true, img.Seal(ctx)
}

const (
	// imageCheckInterval is how often the running image is checked for modifications. It is also
	// checked after each commit.
	imageCheckInterval = time.Hour
	// firstImageCheck is the delay of the first check after the node starts.
	firstImageCheck = time.Minute
)

// modifications lists the files that a program has changed in or added to its own slot.
type modifications struct {
	of             manifest.Ref // the committed release at the time of the check
	changed, added []string
}

// cause describes the modifications for a health report. Changed files take priority over added
// files, because other members download the image's files from this slot.
func (w modifications) cause() cause.Cause {
	switch {
	case len(w.changed) > 0:
		return cause.Cause{Code: cause.FilesModified, Detail: human.JoinFirst(w.changed, 1, ", ")}
	case len(w.added) > 0:
		return cause.Cause{Code: cause.FilesAdded, Detail: human.JoinFirst(w.added, 1, ", ")}
	}
	return cause.Cause{}
}

// watchImage periodically checks whether the program writes into its slot.
func (r *Runner) watchImage(ctx context.Context) error {
	next := time.NewTimer(firstImageCheck)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-next.C:
		case <-r.committed:
		}
		next.Reset(imageCheckInterval)
		r.CheckImage(ctx)
	}
}

// CheckImage checks the committed slot for modifications, and updates the component's status.
func (r *Runner) CheckImage(ctx context.Context) {
	select {
	case r.checking <- struct{}{}:
		defer func() { <-r.checking }()
	case <-ctx.Done():
		return
	}
	now := r.current.Load()
	if !now.record.HasCommitted {
		return
	}
	old := r.modificationsOf(now.Committed)
	changed, err := r.images.Modified(ctx, now.record.Committed)
	if err != nil {
		changed = old.changed
	}
	added, listing := r.images.Added(ctx, now.record.Committed)
	if err = errors.Join(err, listing); err != nil && ctx.Err() == nil {
		r.log.Warn("cannot check the running release for modified files", "err", err)
	}
	r.noteModified(now.Committed.Version, old.changed, changed, "image-changed", "modified files of its release", "other members cannot download these files from this robot, and the next update discards the changes")
	added = r.noteModified(now.Committed.Version, old.added, added, "image-added", "added files to its release directory", "the next update discards these files")
	w := modifications{now.Committed, changed, slices.Concat(old.added, added)}
	if r.modified.Store(&w); len(added) > 0 || !slices.Equal(changed, old.changed) {
		r.node.Reporter.SendReport()
	}
}

// modificationsOf returns the result of the last check, if that was a check of the given release.
func (r *Runner) modificationsOf(release manifest.Ref) modifications {
	if w := r.modified.Load(); w != nil && w.of == release {
		return *w
	}
	return modifications{}
}

// noteModified logs and returns the files in the list names that are not in the list known.
func (r *Runner) noteModified(version string, known, names []string, kind, what, then string) []string {
	names = slices.DeleteFunc(slices.Clone(names), func(n string) bool { return slices.Contains(known, n) })
	if len(names) > 0 {
		r.log.Warn("the program modifies files in its release directory", "kind", kind, "files", human.JoinFirst(names, 10, ", "))
		r.note(kind, fmt.Sprintf("%s %s %s (%s): %s; store persistent data in $STARLING_DATA", r.cfg.Name, version, what, human.JoinFirst(names, 10, ", "), then))
	}
	return names
}

// markModified prevents a commit in place on modified files. A rollback is exempt, because it must not
// depend on a download.
func (r *Runner) markModified(ctx context.Context, e update.Event) update.Event {
	w, ok := e.(update.Wanted)
	now := r.current.Load()
	if !ok || !w.MayArm || w.Kind == update.Revert || w.Variant == nil || w.Release.Digest == now.Committed.Digest || !now.record.Runs(w.Variant.Manifest) {
		return e
	}
	r.CheckImage(ctx)
	w.Modified = len(r.modificationsOf(now.Committed).changed) > 0
	return w
}

// Installed reports whether the image in a slot was completely installed, even if it is damaged now.
func (r *Runner) Installed(slot update.Slot) bool {
	return r.current.Load().record.Slots[slot].State == update.Whole
}
