package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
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
		tried := t.m.Cluster.Reachable(t.m.Cluster.View())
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
		if !async.Sleep(ctx, timing.Retry) || !t.pause(ctx, delay-timing.Retry, err != nil && t.m.Cluster.OperatorNode, tried) {
			return
		}
	}
}

// pause waits for the next attempt, and reports false if ctx has ended. With watch, it also ends when a
// member outside tried is online, because a robot on a shelf is only on for a short time.
func (t *task) pause(ctx context.Context, delay time.Duration, watch bool, tried []envelope.Key) bool {
	c, end := t.m.Cluster, time.After(delay)
	for {
		var check <-chan time.Time
		if watch && !c.IsLarge(c.View()) {
			if slices.ContainsFunc(c.Reachable(c.View()), func(k envelope.Key) bool { return !slices.Contains(tried, k) }) {
				return true
			}
			check = time.After(c.Timing.Retry)
		}
		select {
		case <-ctx.Done():
			return false
		case <-t.retry:
			return true
		case <-end:
			return true
		case <-check:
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
	return wording.DescribeImage(t.component, model.ReleaseByRef(t.component, t.release).String(), t.variant)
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
		async.Signal(m.replan) // it may name settings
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

const (
	// checkInterval is how often a download checks its conditions, the free disk space and its progress.
	checkInterval = time.Second
	// stallCalls is how long a download without a source continues, in multiples of Timing.Call.
	stallCalls = 3
	// announceFanOut is how many members are notified of an image that was built from local data.
	announceFanOut = 2
)

// The reasons for interrupting a download.
var (
	errNoSource = errors.New("no online member has the image")
	errPaused   = errors.New("the download must wait")
	errImported = errors.New("the image was imported")
)

// download adds the image or pack d to the cache, unless it is complete there. It calls prepare before
// it requests any chunk.
func (t *task) download(ctx context.Context, d manifest.Digest, prepare func(*inventory.Incoming) error) error {
	cache := t.m.Images.Cache
	if cache.Complete(d) {
		return nil
	}
	if err := t.awaitTurn(ctx); err != nil {
		return err
	}
	m, err := t.m.Documents.Manifest(ctx, d)
	if err != nil {
		return err
	}
	in, err := cache.OpenIncoming(m, t.image)
	if err != nil {
		return err
	}
	if err = t.fill(ctx, in, prepare); err == nil {
		err = in.Commit(ctx)
	}
	closeErr := in.Close()
	if errors.Is(err, errImported) {
		t.m.removeIncoming(func(target manifest.Digest) bool { return target == t.image })
		return closeErr
	} else if err == nil {
		t.stored(d)
	}
	return errors.Join(err, closeErr)
}

// fill completes an image from local data, and then from other members.
func (t *task) fill(ctx context.Context, in *inventory.Incoming, prepare func(*inventory.Incoming) error) error {
	err := t.checkSpace(in)
	if errors.Is(err, store.ErrFull) {
		if _, err := t.m.Images.Collect(ctx, false); err != nil {
			return err
		}
		err = t.checkSpace(in)
	}
	if err != nil {
		return err
	}
	t.m.Images.Cache.CopyTo(in.Image) // from a damaged or partly imported copy
	if err := prepare(in); err != nil {
		return err
	}
	if in.Complete() { // the operator's node counts the copies that it knows of
		t.m.Transfer.Exchange.Tell(ctx, in.Image, announceFanOut)
		return nil
	}
	for {
		if err := t.fetch(ctx, in); !errors.Is(err, errPaused) {
			return err
		}
		if err := t.awaitTurn(ctx); err != nil {
			return err
		}
	}
}

// checkSpace returns an error if completing this download and those before it would use the reserve.
func (t *task) checkSpace(in *inventory.Incoming) error {
	_, missing := in.Missing()
	t.update(func(s *state) { s.missing = missing })
	_, others := t.m.ahead(t)
	return store.Admit(in.Dir(), store.WithHeadroom(missing+others), t.m.Images.ReserveBytes)
}

// mustWait reports whether a more urgent download is running, or the configuration forbids downloads
// now. The conditions of a plan do not apply, because they describe the state of a robot.
func (t *task) mustWait() bool {
	wait, _ := t.m.ahead(t)
	return wait || t.m.Transfer.BlockedByConfig() != ""
}

func (t *task) awaitTurn(ctx context.Context) error {
	for {
		turn := t.m.turns.Next()
		if !t.mustWait() {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-turn:
		case <-time.After(checkInterval):
		}
	}
}

// fetch downloads the missing chunks. If watch interrupts the download, fetch returns its reason.
func (t *task) fetch(ctx context.Context, in *inventory.Incoming) error {
	during, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { cancel(t.watch(during, in)) })
	err := t.m.Transfer.Exchange.Fetch(during, in.Image, func(permille int) {
		if in.Digest() == t.image {
			t.update(func(s *state) { s.progress = uint16(min(permille, 999)) })
		}
	})
	if err != nil && during.Err() != nil {
		err = context.Cause(during)
	}
	cancel(nil)
	watching.Wait()
	return err
}

// watch returns when a running download must be interrupted, or ctx ends.
func (t *task) watch(ctx context.Context, in *inventory.Incoming) error {
	_, before := in.Missing()
	for alive := time.Now(); async.Sleep(ctx, checkInterval); {
		_, missing := in.Missing()
		if missing < before {
			t.update(func(s *state) { s.busy, s.problem, s.diskFull = true, "", false })
		}
		if stats, _ := t.m.Transfer.Exchange.Stats(in.Digest()); missing < before || stats.Nowhere == 0 {
			alive, before = time.Now(), missing
		}
		switch {
		case t.m.Images.Cache.Complete(in.Digest()):
			return errImported
		case t.mustWait():
			return errPaused
		case time.Since(alive) > stallCalls*t.m.Cluster.Timing.Call:
			return errNoSource
		}
		if err := t.checkSpace(in); err != nil {
			return err
		}
	}
	return ctx.Err()
}
