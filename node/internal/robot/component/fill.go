package component

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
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

// interruptible runs fetch, and watch next to it. If watch returns true, fetch is cancelled. The first
// result reports whether fetch has failed after that, and not because ctx has ended.
func interruptible(ctx context.Context, fetch func(context.Context) error, watch func(context.Context) bool) (interrupted bool, err error) {
	during, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		if watch(during) {
			cancel()
		}
	})
	err = fetch(during)
	interrupted = err != nil && during.Err() != nil && ctx.Err() == nil
	cancel()
	watching.Wait()
	return interrupted, err
}

// fillRemote downloads the parts of an image that are not available locally. If nothing is missing,
// it does not wait for the download conditions. If a delta pack becomes available during the
// download, it downloads the pack instead of the remaining chunks.
func (r *Runner) fillRemote(ctx context.Context, release manifest.Digest, slot update.Slot, img *store.Image, progress func(permille int)) error {
	fetch := func(ctx context.Context) error { return r.fetchFromPeers(ctx, img, progress) }
	download := func(ctx context.Context) error { return r.underConditions(ctx, release, fetch) }
	for first := true; ; first = false {
		later := r.patch(ctx, release, slot, img, progress)
		if img.Complete() {
			r.node.Downloads.Announce(ctx, img, announceFanOut) // no download will advertise this image
			return fetch(ctx)
		}
		if !first || !later {
			return download(ctx)
		}
		if packed, err := interruptible(ctx, download, func(ctx context.Context) bool { return r.awaitPack(ctx, slot, img) }); !packed {
			return err
		}
	}
}

// CheckSpace returns nil if the disk has space for an image of the given size, and a *store.SpaceError
// otherwise. Downloads use the same check.
func (r *Runner) CheckSpace(image manifest.Digest, bytes int64) error {
	rec := &r.current.Load().record
	if rec.Runs(image) {
		return nil
	}
	return r.images.CheckSpace(rec.Spare(image), image, bytes)
}

const (
	// availabilityPollInterval is how often a download is checked for unavailable pieces. They are
	// reported only after unavailableAfter, because members come and go and advertise their pieces
	// at different times.
	availabilityPollInterval = 5 * time.Second
	unavailableAfter         = 30 * time.Second
)

// fetchFromPeers downloads the rest of an image from other members. If no member has the missing
// pieces, the robot's status reports that they are unavailable.
func (r *Runner) fetchFromPeers(ctx context.Context, img *store.Image, progress func(permille int)) error {
	during, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { r.watchAvailability(during, img) })
	err := r.node.Downloads.Fetch(ctx, img, progress)
	cancel()
	watch.Wait()
	return err
}

func (r *Runner) watchAvailability(ctx context.Context, img *store.Image) {
	since, reported := time.Now(), 0 // the number of pieces
	defer func() {
		if reported > 0 {
			r.setWaitCause(cause.Cause{})
		}
	}()
	for range async.Ticks(ctx, availabilityPollInterval) {
		missing, all := r.node.Downloads.UnavailablePieces(img.Digest())
		var c cause.Cause
		if missing == 0 {
			since = time.Now()
		} else {
			c = cause.Cause{Code: cause.PiecesUnavailable, Count: missing, Total: all}
		}
		if missing == reported || missing > 0 && time.Since(since) < unavailableAfter {
			continue
		}
		if reported == 0 {
			r.note("fetch-waits", r.cfg.Name+": "+cause.DescribeRobot(c))
		}
		reported = missing
		r.setWaitCause(c)
		r.Reconcile() // a rollout may offer a substitute for a rollback target
	}
}

// conditionPollInterval is how often download conditions are checked. Polling is needed because
// locks and conditions expire without a notification.
const conditionPollInterval = time.Second

// underConditions calls the function fetch, and lets it run only while the release's download
// conditions are met. If a condition is no longer met, the download is cancelled. When all
// conditions are met again, the download resumes and keeps its data. underConditions returns the
// error of fetch or ctx.
func (r *Runner) underConditions(ctx context.Context, release manifest.Digest, fetch func(context.Context) error) error {
	lacks := func() string { return r.node.Downloads.UnmetCondition(release) }
	for {
		if err := r.awaitConditions(ctx, lacks); err != nil {
			return err
		}
		if lost, err := interruptible(ctx, fetch, func(ctx context.Context) bool { return awaitUnmet(ctx, lacks) }); !lost {
			return err
		}
	}
}

// awaitUnmet returns true when a download condition stops holding, and false when ctx ends.
func awaitUnmet(ctx context.Context, lacks func() string) bool {
	for range async.Ticks(ctx, conditionPollInterval) {
		if lacks() != "" {
			return true
		}
	}
	return false
}

// awaitConditions blocks until the download conditions hold. It records events when it starts to
// wait and when it resumes.
func (r *Runner) awaitConditions(ctx context.Context, lacks func() string) error {
	why := lacks()
	if why == "" {
		return nil
	}
	defer r.setWaitCause(cause.Cause{})
	tick := time.NewTicker(conditionPollInterval)
	defer tick.Stop()
	for said := ""; ; why = lacks() {
		if why == "" {
			r.note("fetch-goes-on", r.cfg.Name+": download resumed: its conditions are met")
			return nil
		}
		if why != said {
			said = why
			r.setWaitCause(cause.Cause{Code: cause.DownloadPaused, Detail: why})
			r.note("fetch-waits", r.cfg.Name+": download paused: "+why)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// setWaitCause sets why the download is blocked. The zero Cause clears it.
func (r *Runner) setWaitCause(c cause.Cause) {
	r.waitCause.Store(&c)
	r.node.Reporter.SendReport()
}
