package netsim

import (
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
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/internal/report"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

type Options struct {
	// Seed is used instead of the scenario's, unless 0.
	Seed uint64
	// Dir is an empty directory for the state of all machines, best on a RAM disk.
	Dir string
	// Log takes what the nodes log; nil discards.
	Log *slog.Logger
	// Trace records everything that happens, every packet too, so that the first
	// difference of two runs can be found; nil is nobody. Report.Digest is the same
	// with it and without.
	Trace *exact.Writer
	// Said hears each note as it is made; nil is nobody.
	Said func(Note)
	// Beat hears how far the run is, every few virtual seconds; nil is nobody.
	Beat func(Beat)
	// Watch is shown the machines that are there, operators first, every half second of virtual
	// time and at the end; nil is nobody. It runs in exact.Aside, and must keep to its rules.
	Watch func([]Watched)
	// Plan is shipped instead of the scenario's own plan flags, where the story ships its
	// release; nil is none. See Rehearsal.
	Plan *rollout.Plan
	// Files holds what a scenario names besides itself: traces of movement. Nil is
	// enough for one that names nothing.
	Files fs.FS
	// Expect, if set, is asked for the scenario's expectations when the run is over: so not even the
	// memory that they take can move an exact run.
	Expect func() (*scenario.Expect, error)
}

const pollInterval = invariant.StepInterval

var routings = map[string]fabric.Routing{"none": fabric.None, "mesh": fabric.Mesh, "star": fabric.Star}

func Run(ctx context.Context, s *scenario.Scenario, o Options) (*Report, error) {
	if o.Seed == 0 {
		o.Seed = s.Seed
	}
	o = o.withDefaults()
	w, err := newWorld(s, o)
	if err != nil {
		return nil, err
	}
	return w.run(ctx, o)
}

// withDefaults fills in who listens: nobody.
func (o Options) withDefaults() Options {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o
}

// newWorld is a world before anything happens in it.
func newWorld(s *scenario.Scenario, o Options) (*World, error) {
	if list := append(Unsupported(s), Missing(s)...); len(list) > 0 {
		return nil, fmt.Errorf("%s: %s", s.Name, strings.Join(list, "; "))
	}
	if s.Seed != o.Seed {
		s = s.Clone()
		s.Seed = o.Seed // it decides places and ways too
	}
	clocks, err := assignClocks(s)
	if err != nil {
		return nil, err
	}
	w := &World{
		scenario: s, expect: &s.Expect, clocks: clocks, seed: o.Seed, swarm: "netsim", dir: o.Dir, log: o.Log, trace: exact.NewWriter(nil), events: o.Trace, watch: o.Watch,
		byName: map[string]*machine{}, discoverable: discoverable{by: map[int]node.Neighbour{}}, counters: map[string]uint64{}, observer: newObserver(), rehearsed: o.Plan, populated: make(chan struct{}), faultCounts: map[int]faultCount{},
		steps: make([]stepProgress, len(s.Story)), timeline: report.NewTimeline(s.Duration), violationCounts: map[string]int{},
	}
	w.truth = newGroundTruth(w)
	w.owner = w.random("owner").key()
	if w.moves, err = newMoves(s, o.Files); err != nil {
		return nil, err
	}
	time.Sleep(time.Until(Start))
	c := fabric.Config{Seed: w.random("network").number(), Routing: routings[s.World.Routing], Hub: s.World.Hub}
	if w.links = newLinks(s); len(w.links) > 0 {
		c.Tune = w.links.tune
	}
	if o.Trace != nil {
		c.Trace = func(e fabric.Event) { o.Trace.Event("%v", e) }
	}
	if w.net, err = fabric.New(c); err != nil {
		return nil, err
	}
	w.checks = w.newChecker()
	if err := os.MkdirAll(w.dir, 0o755); err != nil {
		return nil, err
	}
	return w, w.insertDisks()
}

// run plays the scenario to its end.
func (w *World) run(ctx context.Context, o Options) (*Report, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	netDone := make(chan error, 1)
	go func() { netDone <- w.net.Run(ctx) }()
	playing, over := context.WithCancel(ctx)
	err := w.play(playing, o)
	// These ask the nodes, which end with the play.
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

// play returns when the scenario is over. The nodes and the story go on until ctx ends.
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
			over = !w.scenario.ToTheEnd && w.settled()
		default:
		}
		if !over {
			stirred = time.Now()
		}
		// The last step of the story is decided, and may take as long as an election to show.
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

// settled reports whether nothing more is to come: no fault, no rollout, no robot that has yet to catch up or
// to fall ill. What is expected has no part in it.
func (w *World) settled() bool {
	o := w.observer.order()
	if o == nil || w.faultsPending() || len(w.checks.UnderWay(o)) > 0 || o.Rollouts < w.started.Load() {
		return false
	}
	for _, r := range w.allRobots() {
		if r.running() == nil || w.observer.isRevoked(r.name) {
			continue
		}
		for _, p := range r.payloads {
			if w.checks.Unsettled(p.checked, o) != "" || misbehaves(w.behaviour(p, w.truth.stateOf(p).Running)) {
				return false
			}
		}
	}
	return true
}
