package component

import (
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// A linker is a driver with a link to the slot that runs, or is about to.
type linker interface {
	Current() (update.Slot, bool)
}

// Runs returns the release of the program that runs now, or zero. Unlike Snapshot.Running, it does not wait
// for the driver to report a start, because the new program may ask first.
func (r *Runner) Runs() manifest.Digest {
	s := r.current.Load()
	if !s.busy || s.history.release.IsZero() {
		return s.Running.Digest
	}
	if d, ok := r.cfg.Installer.(linker); ok {
		if slot, linked := d.Current(); linked && s.record.Slots[slot].Release.Digest != s.history.release {
			return s.Running.Digest // the previous program is still stopping
		}
	}
	return s.history.release
}
