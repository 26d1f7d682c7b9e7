package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// The longest delay before a failed download is retried, in multiples of Timing.Pull. Each attempt
// contacts many members, so images that no robot needs are retried rarely.
const neededBackoff, unneededBackoff = 2, 120

// A task keeps one image, and the delta pack that leads to it, in the cache.
type task struct {
	target
	m     *Mirror
	retry chan struct{} // capacity 1; ends the delay before the next attempt
	state               // guarded by m.mu

	// Each request for an optional document is made once, because the response rarely changes. These
	// fields belong to the goroutine of run.
	noticeRequested, provenanceRequested bool
}

// state is the part of a task that other goroutines read.
type state struct {
	busy     bool   // in its first attempt, or receiving data; less urgent tasks wait meanwhile
	missing  int64  // bytes that the running download lacks
	progress uint16 // of the image, in per mille; at most 999
	problem  string // why the last attempt failed for the image or its pack; cleared when data arrives
	diskFull bool   // problem is a lack of disk space
}

func (t *task) update(change func(*state)) {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	change(&t.state)
}

// run repeats sync until ctx ends. After a success it still does so periodically, which repairs an image
// that was found damaged.
func (t *task) run(ctx context.Context) {
	timing, reported := t.m.Cluster.Timing, ""
	longest := unneededBackoff * timing.Pull
	if t.needed {
		longest = neededBackoff * timing.Pull
	}
	for backoff, first := timing.Retry, true; ; first = false {
		err := t.sync(ctx)
		if ctx.Err() != nil {
			return
		}
		problem, delay := describe(err), timing.Pull
		if err != nil {
			delay, backoff = backoff, min(2*backoff, longest)
		} else {
			backoff = timing.Retry
		}
		t.update(func(s *state) {
			s.busy, s.missing, s.problem, s.diskFull = false, 0, problem, errors.Is(err, store.ErrFull)
		})
		t.m.turns.Wake()
		if err != nil && !first && problem != reported { // the first attempt often precedes the first peer
			t.m.Log.Warn("cannot download a release for the robots", "release", t.name(), "err", err)
			t.m.History.NotifyChange()
		}
		if !first {
			reported = problem
		}
		if !async.Sleep(ctx, timing.Retry) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-t.retry:
		case <-time.After(delay - timing.Retry):
		}
	}
}

// describe returns the cause of a failed download for users, or "" if err is nil.
func describe(err error) string {
	var full *store.SpaceError
	switch {
	case err == nil:
		return ""
	case errors.As(err, &full):
		return fmt.Sprintf("not enough disk space: free %s more (%s are reserved)", human.FormatBytes(full.Lack()), human.FormatBytes(full.Reserve))
	case errors.Is(err, store.ErrFull):
		return "not enough disk space"
	case errors.Is(err, errNoSource), errors.Is(err, verified.ErrNoDocument):
		return errNoSource.Error()
	}
	return human.OneLine(err.Error(), maxProblemBytes)
}

func (t *target) name() string {
	return model.DescribeImage(model.ReleaseByRef(t.component, t.release), t.variant)
}

// sync downloads whatever is missing.
func (t *task) sync(ctx context.Context) error {
	m, v := t.m, t.m.Cluster.View()
	if t.image.IsZero() {
		_, err := m.Documents.Release(ctx, v, t.release)
		if err == nil {
			async.Signal(m.replan)
		}
		return err
	}
	if !t.plan.IsZero() && m.Plans.Cache.Get(t.plan) == nil { // it may limit the transfer rates
		if _, err := m.Documents.Plan(ctx, v, t.plan); err != nil {
			return fmt.Errorf("download the rollout's plan: %w", err)
		}
	}
	notice, packErr := t.syncPack(ctx, v)
	during, stop := ctx, func() bool { return false }
	if notice == nil && packErr == nil {
		during, stop = t.untilPack(ctx)
	}
	err := t.syncImage(during, notice)
	if packed := stop(); packed {
		notice, packErr = t.syncPack(ctx, m.Cluster.View())
		err = t.syncImage(ctx, notice)
	}
	if err != nil {
		return err
	}
	if rel := m.Cluster.Releases.Get(t.release.Digest); rel != nil && !rel.Provenance.IsZero() && !t.provenanceRequested {
		t.provenanceRequested = m.Documents.Want(join.ProvenanceDocument, rel.Provenance) // for exports
	}
	return packErr
}

// syncPack downloads the delta pack that produces the image. It returns nil and no error if the
// operator has built no such pack.
func (t *task) syncPack(ctx context.Context, v *verified.View) (*delta.Notice, error) {
	if t.oldImage.IsZero() {
		return nil, nil
	}
	cache := t.m.Images.Cache
	notice, err := cache.Notice(v, t.oldImage, t.image)
	if err != nil && (!t.noticeRequested || t.purpose == rollingOut) { // packs are built after a rollout has started
		t.noticeRequested = true
		notice, err = t.m.Transfer.Notice(ctx, t.oldImage, t.image)
	}
	if err != nil {
		t.m.Log.Debug("no delta pack available", "release", t.name(), "err", err)
		return nil, nil
	}
	if err := t.download(ctx, notice.Pack, func(in *inventory.Incoming) error { return notice.Fits(in.Manifest()) }); err != nil {
		return nil, fmt.Errorf("download the delta pack: %w", err)
	}
	return notice, nil
}

// untilPack returns a context that ends when the operator has built a delta pack for the image, which may
// take minutes after the start of a rollout. stop ends the wait, and reports whether a pack has appeared.
func (t *task) untilPack(ctx context.Context) (during context.Context, stop func() (packed bool)) {
	cache := t.m.Images.Cache
	if t.purpose != rollingOut || !cache.Complete(t.oldImage) || cache.Complete(t.image) {
		return ctx, func() bool { return false }
	}
	during, cancel := context.WithCancel(ctx)
	found := make(chan bool, 1)
	go func() {
		_, err := t.m.Transfer.AwaitNotice(during, t.oldImage, t.image) // it fails only when the wait is stopped
		found <- err == nil
		cancel()
	}()
	return during, func() bool {
		cancel()
		return <-found
	}
}

// syncImage downloads the image. Like a robot, it first uses the previous image and the delta pack.
func (t *task) syncImage(ctx context.Context, notice *delta.Notice) error {
	cache := t.m.Images.Cache
	return t.download(ctx, t.image, func(in *inventory.Incoming) error {
		old := cache.At(t.oldImage)
		if old == nil {
			return nil
		}
		_, _, err := in.CopyFrom(old)
		if err == nil && notice != nil && !in.Complete() {
			if pack := cache.At(notice.Pack); pack != nil {
				_, err = inventory.ApplyPack(ctx, notice, pack, old, in.Image, func(_, _ int64) {})
			}
		}
		if err != nil && ctx.Err() == nil { // the chunks are downloaded instead
			t.m.Log.Warn("cannot build an image from the previous release", "release", t.name(), "err", err)
		}
		return nil
	})
}

// stored records that the image or pack d has been added to the cache.
func (t *task) stored(d manifest.Digest) {
	if d == t.image {
		t.m.Log.Info("release stored for the robots", "release", t.name())
		t.m.History.Record(model.Event{Kind: "store", Component: t.component, Release: t.release.Version, Text: t.name() + " is downloaded, and robots can now download it from this machine"})
	}
}
