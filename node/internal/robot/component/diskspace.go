package component

import "github.com/starling-swarm/starling/artifacts/manifest"

// CheckSpace returns nil if the disk has space for an image of the given size, and a *store.SpaceError
// otherwise. Downloads use the same check.
func (r *Runner) CheckSpace(image manifest.Digest, bytes int64) error {
	rec := &r.current.Load().record
	if rec.Runs(image) {
		return nil
	}
	return r.images.CheckSpace(rec.Spare(image), image, bytes)
}
