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
	}
}

// conditionPollInterval is how often download conditions are checked. Polling is needed because
// locks and conditions expire without a notification.
const conditionPollInterval = time.Second

// errConditions cancels a download whose conditions have stopped holding.
var errConditions = errors.New("node: the download conditions are no longer met")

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
		during, cancel := context.WithCancelCause(ctx)
		var watch sync.WaitGroup
		watch.Go(func() { watchConditions(during, lacks, cancel) })
		err := fetch(during)
		lost := errors.Is(context.Cause(during), errConditions) && ctx.Err() == nil
		cancel(nil)
		watch.Wait()
		if err == nil || !lost {
			return err
		}
	}
}

// watchConditions cancels a download when one of its conditions stops holding.
func watchConditions(ctx context.Context, lacks func() string, end context.CancelCauseFunc) {
	for range async.Ticks(ctx, conditionPollInterval) {
		if lacks() != "" {
			end(errConditions)
			return
		}
	}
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
			r.node.History.RecordEvent(r.cfg.Name, "fetch-goes-on", r.cfg.Name+": download resumed: its conditions are met")
			return nil
		}
		if why != said {
			said = why
			r.setWaitCause(cause.Cause{Code: cause.DownloadPaused, Detail: why})
			r.node.History.RecordEvent(r.cfg.Name, "fetch-waits", r.cfg.Name+": download paused: "+why)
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
