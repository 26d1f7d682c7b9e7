package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A transfer is one system on an emulated network, ready to distribute an image.
type transfer interface {
	network() *netnsNetwork
	// run distributes the image. Reaching the time limit is not an error.
	run(ctx context.Context, limit time.Duration) (transferred, error)
	close() error
}

// transferred holds the measured results of one transfer.
type transferred struct {
	took       time.Duration
	timedOut   bool
	share      float64 // the receivers' mean fraction of the image at the time limit; NaN if unknown
	cpuSeconds float64
	seen       *observed // nil unless the case measures stability
}

func (t transferred) String() string {
	if t.timedOut {
		return fmt.Sprintf("%s %% after %.0f s", number(100*t.share, 0), t.took.Seconds())
	}
	return number(t.took.Seconds(), 1)
}

var errTimeLimit = errors.New("time limit exceeded")

// nextVersion is the release that a transfer distributes.
const nextVersion = "1.1"

// calmNetwork returns the case's network with its delay, but without packet loss and link outages.
func (c linkCase) calmNetwork(ctx context.Context, b *bench, robots, round int) (*netnsNetwork, error) {
	w, err := b.newEmulatedNetwork(ctx, robots+1, c.uplink, round)
	if err != nil {
		return nil, err
	}
	if err := w.emulator.set(c.link.calm()); err != nil {
		return nil, errors.Join(err, w.close())
	}
	return w, nil
}

// prepare starts the members of system s on a network that has no packet loss or link outages yet.
func (c linkCase) prepare(ctx context.Context, b *bench, s system, im *image, round int) (transfer, error) {
	if s.wholeNodes() {
		return c.prepareNodes(ctx, b, s, im, round)
	}
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	network, err := c.calmNetwork(ctx, b, c.receivers(), round)
	if err != nil {
		return nil, err
	}
	w, err := b.newSwarm(ctx, setup{system: s, image: im, fetchers: c.receivers(), network: network})
	if err != nil {
		return nil, err
	}
	w.prepare = func() error { return nil } // the link is the limit, not memory or disk
	return swarmTransfer{w}, nil
}

// A swarmTransfer is a transfer by a competing system, or by Starling's exchange without the rest
// of a node.
type swarmTransfer struct{ *swarm }

func (w swarmTransfer) network() *netnsNetwork { return w.netns }

func (w swarmTransfer) run(ctx context.Context, limit time.Duration) (r transferred, err error) {
	if err := w.begin(); err != nil {
		return r, err
	}
	limited, cancel := context.WithTimeoutCause(ctx, limit, errTimeLimit)
	defer cancel()
	if r.took, err = w.finish(limited); errors.Is(err, errTimeLimit) {
		r.took, r.timedOut = limit, true
	} else if err != nil {
		return r, err
	}
	stats, err := w.stats(ctx)
	if err != nil {
		return r, err
	}
	r.cpuSeconds = stats[0].CPUSeconds
	for _, s := range stats[1:] {
		r.cpuSeconds += s.CPUSeconds
		r.share += min(1, float64(s.ReceivedBytes)/float64(w.image.size)) / float64(w.fetchers)
		if s.ReceivedBytes < 0 {
			r.share = math.NaN()
		}
	}
	if r.timedOut {
		return r, nil
	}
	return r, w.check()
}

// A fleetTransfer is a rollout by whole nodes.
type fleetTransfer struct {
	*fleet
	linkCase linkCase
	image    *image
}

func (c linkCase) prepareNodes(ctx context.Context, b *bench, s system, im *image, round int) (*fleetTransfer, error) {
	self, err := b.commandOf(ctx, s)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	network, err := c.calmNetwork(ctx, b, c.fleetSize(), round)
	if err != nil {
		return nil, err
	}
	f, err := b.newFleetOn(ctx, self, network, cmp.Or(c.profile, node.DefaultProfile))
	if err != nil {
		return nil, err
	}
	if err := f.publish(ctx, nextVersion, im); err != nil {
		return nil, errors.Join(err, f.close())
	}
	return &fleetTransfer{fleet: f, linkCase: c, image: im}, nil
}

func (t *fleetTransfer) network() *netnsNetwork { return t.netns }

// imagePhases are the phases in which a robot has the whole image.
var imagePhases = []string{"fetched", "staging", "staged", "armed", "trial", "committed"}

func (t *fleetTransfer) run(ctx context.Context, limit time.Duration) (r transferred, err error) {
	limited, cancel := context.WithTimeoutCause(ctx, limit, errTimeLimit)
	defer cancel()
	var watcher sync.WaitGroup
	var unwatched error
	if t.linkCase.stability {
		watcher.Go(func() {
			r.seen, unwatched = t.watch(ctx, func([]*node.Status, time.Duration) bool { return limited.Err() != nil })
		})
	}
	used, began := t.cpuSeconds(), time.Now()
	arrivals := make([]time.Duration, t.robots+1)
	finished, command, err := t.rollOut(limited, func(ctx context.Context, i int) error {
		_, err := t.event(ctx, i, func(e *node.Event) bool {
			return e.Kind == "phase" && e.Release == nextVersion && slices.Contains(imagePhases, e.Phase)
		})
		arrivals[i] = time.Since(began)
		return err
	})
	r.cpuSeconds = t.cpuSeconds() - used + command.Seconds()
	cancel()
	watcher.Wait()
	if errors.Is(err, errTimeLimit) {
		r.took, r.timedOut = limit, true
		r.share, err = t.share(ctx)
		return r, errors.Join(err, unwatched)
	}
	for _, i := range finished {
		r.took = max(r.took, arrivals[i])
		err = errors.Join(err, t.image.check(t.slot(i)))
	}
	return r, errors.Join(err, unwatched)
}

// rollOut starts the rollout and calls await concurrently for each robot. It waits until await has
// returned for the required number of robots; see linkCase.receivers. It returns the indexes of
// those robots, and the CPU time of the command that started the rollout.
func (t *fleetTransfer) rollOut(ctx context.Context, await func(ctx context.Context, robot int) error) (finished []int, command time.Duration, err error) {
	args := []string{
		"rollout", "start", nextVersion, "--yes", "--exposure", "0s", "--waves", "100%", "--batch", "100%",
		"--wave-soak", "0s", "--final-soak", "0s", "--min-healthy", "1s",
	}
	if t.linkCase.canary {
		args = append(args, "--prefetch", "stage", "--soak", "1h")
	} else {
		args = append(args, "--prefetch", "all", "--soak", "1s")
	}
	var waiters sync.WaitGroup
	defer waiters.Wait()
	waiting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan int, t.robots)
	for i := 1; i <= t.robots; i++ {
		waiters.Go(func() {
			if err := await(waiting, i); err != nil {
				cancel(err)
			} else {
				done <- i
			}
		})
	}
	if _, command, err = t.measured(ctx, args...); err != nil {
		cancel(err)
	}
	for len(finished) < t.linkCase.receivers() && waiting.Err() == nil {
		select {
		case i := <-done:
			finished = append(finished, i)
		case <-waiting.Done():
		}
	}
	if err != nil || len(finished) < t.linkCase.receivers() {
		return nil, 0, fmt.Errorf("%w\n%s", errors.Join(context.Cause(waiting), err), t.logs())
	}
	return finished, command, nil
}

// share returns the fraction of the image that the receiving robots have downloaded, on average.
func (t *fleetTransfer) share(ctx context.Context) (float64, error) {
	var sum float64
	for i := 1; i <= t.robots; i++ {
		c := api.Dial(t.socket(i))
		defer c.Close()
		s, err := c.Status(ctx)
		if err != nil {
			return 0, fmt.Errorf("read the progress of robot %d: %w", i, err)
		}
		if len(s.Here) == 0 || s.Here[0].Release == nil || s.Here[0].Release.Version != nextVersion {
			continue
		}
		if slices.Contains(imagePhases, s.Here[0].Phase) {
			sum++
		} else {
			sum += float64(s.Here[0].Progress) / 1000
		}
	}
	return sum / float64(t.linkCase.receivers()), nil
}
