package component

import (
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
)

// CheckSpace returns nil if the disk has space for an image of the given size, and a *store.SpaceError
// otherwise. Downloads use the same check.
func (r *Runner) CheckSpace(image manifest.Digest, bytes int64) error {
	rec := &r.current.Load().record
	if rec.Runs(image) {
		return nil
	}
	return r.images.CheckSpace(rec.Spare(image), image, bytes)
}

// describeFailure returns the text of err for a health report. If the disk is read-only or faulty,
// that cause comes first, because reports truncate the text.
func describeFailure(err error) string {
	if cause := localfs.Fault(err); cause != nil && cause != syscall.ENOSPC {
		return cause.Error() + ": " + strings.TrimSuffix(err.Error(), ": "+cause.Error())
	}
	return err.Error()
}
