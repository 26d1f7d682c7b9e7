package component

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// imageCheckInterval is how often the running image is checked for modifications. It is also
	// checked after each commit.
	imageCheckInterval = time.Hour
	// firstImageCheck is the delay of the first check after the node starts.
	firstImageCheck = time.Minute
)

// modifications lists the files that a program has changed in or added to its own slot.
type modifications struct{ changed, added []string }

// cause describes the modifications for a health report. Changed files take priority over added
// files, because other members download the image's files from this slot.
func (w *modifications) cause() cause.Cause {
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
	var of manifest.Ref
	var w modifications
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-next.C:
		case <-r.committed:
		}
		next.Reset(imageCheckInterval)
		now := r.current.Load()
		if now.Committed != of {
			of, w = now.Committed, modifications{}
		}
		if !now.record.HasCommitted {
			continue
		}
		changed, err := r.images.Modified(ctx, now.record.Committed)
		added, listing := r.images.Added(ctx, now.record.Committed)
		if err = errors.Join(err, listing); err != nil && !errors.Is(err, context.Canceled) {
			r.log.Warn("cannot check the running release for modified files", "err", err)
		}
		r.noteModified(of.Version, &w.changed, changed, "image-changed", "modified files of its release", "other members cannot download these files from this robot, and the next update discards the changes")
		r.noteModified(of.Version, &w.added, added, "image-added", "added files to its release directory", "the next update discards these files")
		why := w.cause()
		if old := r.modified.Swap(&why); old == nil && why.Code != "" || old != nil && !reflect.DeepEqual(*old, why) {
			r.node.Reporter.SendReport()
		}
	}
}

// noteModified logs each modified file in the list names that is not yet in the list known. It then
// adds those files to the list known.
func (r *Runner) noteModified(version string, known *[]string, names []string, kind, what, then string) {
	names = slices.DeleteFunc(names, func(n string) bool { return slices.Contains(*known, n) })
	if len(names) == 0 {
		return
	}
	*known = append(*known, names...)
	r.log.Warn("the program modifies files in its release directory", "kind", kind, "files", human.JoinFirst(names, 10, ", "))
	r.note(kind, fmt.Sprintf("%s %s %s (%s): %s; store persistent data in $STARLING_DATA", r.cfg.Name, version, what, human.JoinFirst(names, 10, ", "), then))
}
