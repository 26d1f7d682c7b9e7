package netsim

import (
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/disk"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/internal/report"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// Start is when the simulated world begins: a bubble's clock starts in 2000, before
// this software was written.
var Start = time.Date(2026, 6, 1, 6, 0, 0, 0, time.UTC)

// A World is one swarm in virtual time: the machines, the network between them, and
// the truth about both. The story, the faults and the observer are goroutines of their
// own; what they share is guarded.
type World struct {
	scenario     *scenario.Scenario
	seed         uint64
	swarm        string
	dir          string // of all state directories; on a RAM disk if there is one
	log          *slog.Logger
	trace        *exact.Writer   // digests the notes
	events       *exact.Writer   // takes notes and packets; nil if nobody asked
	watch        func([]Watched) // nil if nobody does
	net          *fabric.Net
	owner        ed25519.PrivateKey
	truth        *groundTruth
	checks       *invariant.Checker
	timeline     *report.Timeline // owned by the observer's goroutine, like outcomes
	outcomes     outcomes
	observer     *observer
	moves        *moves
	links        links
	expect       *scenario.Expect // looked at only when the run is over
	discoverable discoverable
	disks        *disk.Set     // nil if files are the host's own
	reserves     bool          // nodes hold space back: disks will fill
	clocks       bool          // each machine has its own
	rehearsed    *rollout.Plan // of a rehearsal; else nil

	started   atomic.Uint64 // rollouts that the swarm has taken
	populated chan struct{} // closed when all who are not late are there

	mu              sync.Mutex
	operators       []*operator         // guarded by mu, like all below; first the one that founds the swarm
	bases           []*robot            // without payloads
	robots          []*robot            // as they were switched on
	releases        []*release          // as built, oldest first
	byName          map[string]*machine // all of them
	counters        map[string]uint64   // of releases, by component
	halts           uint64              // the counter of halt tokens
	pending         int                 // faults that are still to come or to be lifted
	steps           []stepProgress      // of the story
	lateSteps       []string            // see noteIfLate
	faultCounts     map[int]faultCount  // by index in the scenario's faults
	shipped         []shippedRelease    // oldest first
	violations      []Violation         // at most maxViolations of each invariant
	violationCounts map[string]int      // by invariant
}

// clone copies a slice that others append to.
func clone[T any](w *World, s *[]T) []T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(*s)
}

func (w *World) allRobots() []*robot { return clone(w, &w.robots) }

// machineNamed is a machine, or nil if it is not there (yet).
func (w *World) machineNamed(name string) *machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.byName[name]
}

func add[T any](w *World, s *[]T, x T) {
	w.mu.Lock()
	defer w.mu.Unlock()
	*s = append(*s, x)
}

// count adds one to a counter and returns it.
func (w *World) count(c *uint64) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	*c++
	return *c
}

// built are the releases so far, oldest first.
func (w *World) built() []*release {
	return clone(w, &w.releases)
}

// release finds a release by digest, or is nil.
func (w *World) release(d manifest.Digest) *release {
	for _, r := range w.built() {
		if r.Digest() == d {
			return r
		}
	}
	return nil
}

// releaseNamed finds a release by its name in the scenario.
func (w *World) releaseNamed(name scenario.Ref) (*release, error) {
	for _, r := range w.built() {
		if r.spec.Ref() == name {
			return r, nil
		}
	}
	return nil, fmt.Errorf("no release %s has been built", name)
}

// components are those that the scenario has releases of, in order.
func (w *World) components() []string {
	var names []string
	for _, r := range w.scenario.Releases {
		if !slices.Contains(names, r.Component) {
			names = append(names, r.Component)
		}
	}
	return names
}

// machine plugs a computer into the network.
func (w *World) machine(m *machine, name string, a attachment) error {
	kind, err := a.radio()
	if err != nil {
		return err
	}
	host, err := w.net.AddHost(name, kind, w.moves.place(name))
	if err != nil {
		return err
	}
	m.name, m.host = name, host
	if w.disks != nil {
		m.disk = w.disks.Add(name)
	}
	m.cfg = node.Config{
		Dir: filepath.Join(w.dir, name), Name: name, Network: network{host, w}, Profile: w.scenario.World.Profile, ControlBytesPerSec: int64(w.scenario.World.Control),
		Gossip: ":7946", Bulk: ":7947", Control: ":7948",
		Log: w.log.With("me", name), NoReserve: !w.reserves, // disks fill by fault only
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.byName[name] = m
	m.number = exact.Machine(len(w.byName))
	return nil
}

// machines are all machines, in the scenario's order.
func (w *World) machines() []*machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	list := make([]*machine, 0, len(w.operators)+len(w.bases)+len(w.robots))
	for _, o := range w.operators {
		list = append(list, &o.machine)
	}
	for _, r := range w.bases {
		list = append(list, &r.machine)
	}
	for _, r := range w.robots {
		list = append(list, &r.machine)
	}
	return list
}

// robotNamed is a robot, or nil.
func (w *World) robotNamed(name string) *robot {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, all := range [][]*robot{w.bases, w.robots} {
		if i := slices.IndexFunc(all, func(r *robot) bool { return r.name == name }); i >= 0 {
			return all[i]
		}
	}
	return nil
}

// stop ends all machines.
func (w *World) stop() {
	for _, m := range w.machines() {
		m.crash()
	}
}
