package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/bench/peer"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// The cases "rollout-*" measure whole nodes, from the operator's command until the last robot has
// the complete image. They compare that with plain file distribution, which has no consensus,
// gossip or persistent state.

// nodes is the system that consists of whole Starling nodes. otherNodes is the same with the build
// in bench.command.
var nodes, otherNodes = system{name: "nodes"}, system{name: "nodes, other build"}

func (s system) wholeNodes() bool { return s.name == nodes.name || s.name == otherNodes.name }

// contenders returns the systems to compare in a case that runs complete Starling nodes. If the
// flag -systems is set, these are the systems that it selects. Otherwise they are the system
// "nodes" and the given rivals. If the flag -command is set, the result also includes the system
// otherNodes, which runs the starling binary that -command names.
func (b *bench) contenders(rivals ...string) (all []system) {
	picked := b.picked
	if len(picked) == 0 {
		picked = append(rivals, nodes.name)
	}
	if slices.Contains(picked, nodes.name) {
		all = append(all, nodes)
	}
	if b.command != "" {
		all = append(all, otherNodes)
	}
	return append(all, b.systems(picked, true)...)
}

// commandOf returns the path of the starling binary for s, which is either nodes or otherNodes.
func (b *bench) commandOf(ctx context.Context, s system) (string, error) {
	if s.name == otherNodes.name {
		return filepath.Abs(b.command)
	}
	return b.starling(ctx)
}

// rollouts returns a benchmark case that compares complete Starling nodes with aria2. If the flag
// -systems is set, the case compares the selected systems instead. mbits is the uplink rate in
// Mbit/s, including headers.
func rollouts(sizeMiB, robots int, mbits float64) func(*bench, context.Context) error {
	return func(b *bench, ctx context.Context) error {
		if err := canUseNetns(); err != nil {
			return fmt.Errorf("%w: %w", errSkip, err)
		}
		im, err := b.image(max(1, sizeMiB/b.scale))
		if err != nil {
			return err
		}
		s := setup{image: im, fetchers: robots, onePacketEach: true, uplink: int64(mbits * 1e6 / 8 * segment / (segment + headers))}
		var setups []setup
		for _, s.system = range b.contenders("aria2") {
			setups = append(setups, s)
		}
		return b.takeTurns(ctx, setups)
	}
}

// measureNodes rolls out one release to all robots of a new fleet. The CPU time includes all nodes
// and the operator's command.
func (b *bench) measureNodes(ctx context.Context, s setup) (r result, err error) {
	self, err := b.commandOf(ctx, s.system)
	if err != nil {
		return result{}, err
	}
	f, err := b.newFleet(ctx, self, s.fetchers, s.uplink)
	if err != nil {
		return result{}, err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	if err := f.netns.onePacketEach(); err != nil {
		return result{}, err
	}
	const version = "1.1"
	if err := f.publish(ctx, version, s.image); err != nil {
		return result{}, err
	}
	wire, err := f.netns.sent(0)
	if err != nil {
		return result{}, err
	}
	if err := b.settle(); err != nil {
		return result{}, err
	}
	used := f.cpuSeconds()
	began := time.Now()
	var come errgroup.Group
	for i := 1; i <= f.robots; i++ {
		come.Go(func() error { return f.fetched(ctx, i, version) })
	}
	_, own, err := f.measured(ctx, rolloutStart(version)...)
	if err = errors.Join(err, come.Wait()); err != nil {
		return result{}, fmt.Errorf("%w\n%s", err, f.logs())
	}
	r.seconds = time.Since(began).Seconds()
	r.ratio = r.seconds / s.bound().Seconds()
	r.cpuPerGiB = (f.cpuSeconds() - used + own.Seconds()) / (s.delivered() / (1 << 30))
	r.commandPerGiB = own.Seconds() / (s.delivered() / (1 << 30))
	r.seedTimes, r.duplicates = math.NaN(), math.NaN()
	now, err := f.netns.sent(0)
	r.wire = float64(now-wire) / float64(s.image.size)
	for _, cmd := range f.nodes[1:] {
		r.peakRSS = max(r.peakRSS, float64(peer.PeakRSS(fmt.Sprint(cmd.Process.Pid)))/(1<<20))
	}
	return r, errors.Join(err, f.check(s.image))
}

// fetched waits until robot i leaves the phase "fetching" for the given version. The robot's image
// is then complete and verified.
func (f *fleet) fetched(ctx context.Context, i int, version string) error {
	_, err := f.event(ctx, i, func(e *node.Event) bool { return e.Kind == "phase" && e.Release == version && e.Phase != "fetching" })
	return err
}

// event returns the first event of member i that satisfies the given predicate. It blocks until
// such an event occurs.
func (f *fleet) event(ctx context.Context, i int, is func(*node.Event) bool) (*node.Event, error) {
	c := api.Dial(f.socket(i))
	defer c.Close()
	for h, err := range c.Events(ctx, 0) {
		if err != nil {
			return nil, fmt.Errorf("member %d: %w", i, err)
		}
		if h.Event != nil && is(h.Event) {
			return h.Event, nil
		}
	}
	return nil, fmt.Errorf("member %d did not report the expected event: %w", i, context.Cause(ctx))
}

// cpuSeconds returns the CPU time that all nodes have used so far.
func (f *fleet) cpuSeconds() (sum float64) {
	for _, cmd := range f.nodes {
		sum += peer.CPUSecondsOf(cmd.Process.Pid)
	}
	return sum
}

// slot returns the directory in which robot i stores the second release.
func (f *fleet) slot(i int) string { return filepath.Join(f.robot(i), "node", "slots", "app", "b") }

// check verifies that every robot's download matches the released image.
func (f *fleet) check(im *image) error {
	var errs []error
	for i := 1; i <= f.robots; i++ {
		errs = append(errs, im.check(f.slot(i)))
	}
	return errors.Join(errs...)
}
