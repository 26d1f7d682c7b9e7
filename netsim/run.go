package netsim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/confirmed"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/report"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// Options configures a run.
type Options struct {
	// Seed overrides the scenario's seed if it is not 0.
	Seed uint64
	// Dir is an empty directory for the state of all machines, preferably on a RAM disk.
	Dir string
	// Log receives the logs of all nodes. If it is nil, they are discarded.
	Log *slog.Logger
	// Trace, if not nil, records every event and packet, so that the first difference between two
	// runs can be found. It does not affect Report.Digest.
	Trace *exact.Writer
	// Said, if not nil, is called for each entry of the event log.
	Said func(Note)
	// Beat, if not nil, is called with the progress every few virtual seconds.
	Beat func(Beat)
	// Watch, if not nil, is called with all machines, operators first, every half second of virtual
	// time and at the end. It runs inside exact.Aside and must follow its rules.
	Watch func([]Watched)
	// Plan, if not nil, replaces the scenario's plan settings where the story ships the plan's
	// release. See Rehearsal.
	Plan *rollout.Plan
	// Files holds the mobility traces that the scenario names. It may be nil if there are none.
	Files fs.FS
	// Expect, if not nil, is called after the run to obtain the expectations. Loading them late
	// keeps their allocations from affecting an exact run.
	Expect func() (*scenario.Expect, error)
}

const pollInterval = invariant.StepInterval

var routings = map[string]fabric.Routing{"none": fabric.None, "mesh": fabric.Mesh, "star": fabric.Star}

// Run simulates s and returns its report. It must be called inside a synctest bubble. Violations
// and unmet expectations are part of the report, not errors.
func Run(ctx context.Context, s *scenario.Scenario, o Options) (*Report, error) {
	o.Seed = cmp.Or(o.Seed, s.Seed)
	w, err := newWorld(s, o)
	if err != nil {
		return nil, err
	}
	return w.run(ctx, o)
}

// newWorld creates a world that has no machines yet.
func newWorld(s *scenario.Scenario, o Options) (*World, error) {
	if list := append(Unsupported(s), Missing(s)...); len(list) > 0 {
		return nil, fmt.Errorf("%s: %s", s.Name, strings.Join(list, "; "))
	}
	if s.Seed != o.Seed {
		s = s.Clone()
		s.Seed = o.Seed // the seed also determines positions and tracks
	}
	clocks, err := assignClocks(s)
	if err != nil {
		return nil, err
	}
	w := &World{
		scenario: s, expect: &s.Expect, clocks: clocks, seed: o.Seed, swarm: "netsim", dir: o.Dir, log: cmp.Or(o.Log, slog.New(slog.DiscardHandler)), trace: exact.NewWriter(nil), events: o.Trace, watch: o.Watch,
		byName: map[string]*machine{}, discoverable: discoverable{by: map[int]node.Neighbour{}}, counters: map[string]uint64{}, observer: newObserver(), rehearsed: o.Plan, populated: make(chan struct{}), faultCounts: map[int]faultCount{},
		steps: make([]stepProgress, len(s.Story)), timeline: report.NewTimeline(s.Duration), violationCounts: map[string]int{}, invited: map[string]confirmed.Change{},
	}
	w.truth = newGroundTruth(w)
	w.owner = w.random("owner").key()
	if w.moves, err = newMoves(s, o.Files); err != nil {
		return nil, err
	}
	time.Sleep(time.Until(Start))
	c := fabric.Config{Seed: w.random("network").number(), Routing: routings[s.World.Routing], Hub: s.World.Hub, NATTimeout: s.World.NATTimeout}
	if w.links = newLinks(s); len(w.links) > 0 {
		c.Tune = w.links.tune
	}
	if o.Trace != nil {
		c.Trace = func(e fabric.Event) { o.Trace.Event("%v", e) }
	}
	if w.net, err = fabric.New(c); err != nil {
		return nil, err
	}
	if err := w.addSites(); err != nil {
		return nil, err
	}
	if s.World.RecordWarnings {
		w.warnings = newWarningLog()
	}
	w.checks = w.newChecker()
	if err := os.MkdirAll(w.dir, 0o755); err != nil {
		return nil, err
	}
	return w, w.insertDisks()
}

// run runs the scenario to its end and returns the report.
func (w *World) run(ctx context.Context, o Options) (*Report, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	netDone := make(chan error, 1)
	go func() { netDone <- w.net.Run(ctx) }()
	playing, over := context.WithCancel(ctx)
	err := w.play(playing, o)
	// These calls query the nodes, so they must precede over.
	w.notifyWatcher()
	w.sample()
	behind, without := w.leftBehind(), w.missingRobots()
	over()
	w.stop()
	cancel()
	if err := errors.Join(err, <-netDone); err != nil {
		return nil, err
	}
	if o.Expect != nil {
		if w.expect, err = o.Expect(); err != nil {
			return nil, err
		}
	}
	return w.report(behind, without), nil
}

// play starts the story and the faults, and runs the observer until the scenario is over. The nodes
// and the story continue until ctx ends.
func (w *World) play(ctx context.Context, o Options) error {
	failed := make(chan error, 2)
	told := make(chan struct{}) // closed when the story is over
	go func() {
		defer close(told)
		if err := w.populate(ctx); err != nil {
			failed <- fmt.Errorf("start the swarm: %w", err)
			return
		}
		close(w.populated)
		if err := w.story(ctx); err != nil && ctx.Err() == nil {
			failed <- err
		}
	}()
	go func() {
		if err := w.injectFaults(ctx); err != nil && ctx.Err() == nil {
			failed <- err
		}
	}()
	go w.moveMachines(ctx)
	said, stirred := 0, time.Now()
	for garbage := (collector{last: Start, exact: exact.Pinned()}); ; {
		w.observe()
		for _, n := range w.truth.since(said) {
			said++
			if o.Said != nil {
				o.Said(n)
			}
		}
		over := false
		select {
		case err := <-failed:
			return err
		case <-told:
			over = w.mayEnd()
		default:
		}
		if !over {
			stirred = time.Now()
		}
		// The effect of the last step can take as long as an election to become visible.
		if over && time.Since(stirred) >= invariant.ElectionLimit(w.scenario.World.Profile)/4 || time.Since(Start) >= w.scenario.Duration {
			return nil
		}
		if time.Since(Start)%sampleEvery < pollInterval {
			w.sample()
			if o.Beat != nil {
				o.Beat(w.beat())
			}
		}
		garbage.sleep(w, pollInterval)
	}
}

// mayEnd reports whether the run can end early, given that the story is over.
func (w *World) mayEnd() bool {
	if w.scenario.UntilStable {
		return !w.scenario.ToTheEnd && w.checks.Stable()
	}
	return !w.scenario.ToTheEnd && w.settled()
}

// settled reports whether the robots have nothing left to do. That requires that no fault is pending and no
// rollout is in progress. Every running robot must also be on its final release, and must not be
// due to fail later. The result does not depend on the scenario's expectations.
func (w *World) settled() bool {
	o := w.observer.order()
	if o == nil || w.pending.Load() > 0 || len(w.checks.UnderWay(o)) > 0 || o.Rollouts < w.started.Load() {
		return false
	}
	for _, r := range w.allRobots() {
		if r.running() == nil || w.observer.isRevoked(r.name) {
			continue
		}
		if w.checks.OffActivePair(r.checked, o) != "" {
			return false
		}
		for _, p := range r.payloads {
			if w.checks.Unsettled(p.checked, o) != "" || !p.isSettings() && misbehaves(w.behaviour(p, w.truth.stateOf(p).Running)) {
				return false
			}
		}
	}
	return true
}

// The amount of garbage is estimated from network traffic. The runtime's heap statistics would be
// more accurate, but they vary between runs, and the timing of collections must be deterministic.
const (
	// Estimated bytes of garbage per network event, per byte of gossip (which is compressed and
	// describes many members), and per byte of other traffic.
	perEvent, perGossipByte, perByte = 2 << 10, 100, 6
	// A collection scans all live memory, so a larger swarm collects after more garbage. The
	// threshold grows quickly for the first robots, and slowly for a swarm that already fills the
	// host's memory.
	collectAfter, collectAfterEach   = 100 << 20, 3 << 18
	firstRobots, afterEachOfTheFirst = 100, 10 << 20
	collectEvery                     = 10 * time.Minute
	// gcCheckInterval is short because many joining nodes allocate gigabytes in one virtual second.
	gcCheckInterval = 50 * time.Millisecond
)

// A collector schedules garbage collections. It records the time of the last collection and the
// estimated total garbage at that time.
type collector struct {
	last  time.Time
	made  uint64
	exact bool // whether this is the exact build
}

// sleep waits for d. Meanwhile it collects garbage when due and calls Options.Watch.
func (c *collector) sleep(w *World, d time.Duration) {
	robots := uint64(len(w.allRobots()))
	enough := collectAfter + collectAfterEach*robots
	if c.exact { // the plain build allocates several times as much, because it does not reuse LZW tables
		enough += afterEachOfTheFirst * min(robots, firstRobots)
	}
	for i := range d / gcCheckInterval {
		if i*gcCheckInterval%watchEvery == 0 {
			w.notifyWatcher()
		}
		made := perEvent*w.net.Happened() + perGossipByte*w.net.Carried(7946) + perByte*(w.net.Carried(7947)+w.net.Carried(7948))
		if made-c.made >= enough || time.Since(c.last) >= collectEvery {
			c.last, c.made = time.Now(), made
			exact.Quiet()
		}
		w.observerSleep(gcCheckInterval)
	}
}
