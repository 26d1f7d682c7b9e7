package component

import (
	"context"
	"errors"
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/update"
)

// errImported cancels a download whose image was imported locally in the meantime.
var errImported = errors.New("node: the image was imported")

// fill completes an image in its slot from these sources, in order: the other slot, the local
// cache, a delta pack, and other members. If the image is imported meanwhile, for example from a
// USB stick, fill stops downloading or waiting for the download conditions, and copies the imported
// image instead.
func (r *Runner) fill(ctx context.Context, release manifest.Digest, slot update.Slot, img *store.Image, progress func(permille int)) error {
	r.images.CopyFrom(slot.Other(), img)
	for {
		during, cancel := context.WithCancelCause(ctx)
		done := r.env.Cache.Watch(img.Digest(), func() { cancel(errImported) })
		r.env.Cache.CopyTo(img) // after Watch, so that no import is missed
		err := r.fillRemote(during, release, slot, img, progress)
		done()
		again := err != nil && errors.Is(context.Cause(during), errImported) && ctx.Err() == nil
		cancel(nil)
		if !again {
			return err
		}
	}
}

// errPacked cancels a download because a new delta pack is smaller than the remaining chunks.
var errPacked = errors.New("node: a delta pack was created")

// fillRemote downloads the parts of an image that are not available locally. If nothing is missing,
// it does not wait for the download conditions. If a delta pack becomes available during the
// download, it downloads the pack instead of the remaining chunks.
func (r *Runner) fillRemote(ctx context.Context, release manifest.Digest, slot update.Slot, img *store.Image, progress func(permille int)) error {
	fetch := func(ctx context.Context) error { return r.fetchFromPeers(ctx, img, progress) }
	for first := true; ; first = false {
		later := r.patch(ctx, release, slot, img, progress)
		if img.Complete() {
			r.node.Downloads.Announce(ctx, img, announceFanOut) // no download will advertise this image
			return fetch(ctx)
		}
		during, cancel := context.WithCancelCause(ctx)
		var watch sync.WaitGroup
		if first && later {
			watch.Go(func() {
				if r.awaitPack(during, slot, img) {
					cancel(errPacked)
				}
			})
		}
		err := r.underConditions(during, release, fetch)
		packed := err != nil && errors.Is(context.Cause(during), errPacked) && ctx.Err() == nil
		cancel(nil)
		watch.Wait()
		if !packed {
			return err
		}
	}
}
