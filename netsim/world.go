package netsim

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/disk"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/confirmed"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/report"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// Start is the virtual time at which every run begins. Runs do not use the default start time of
// package synctest, the year 2000, because that is before this software was written.
var Start = time.Date(2026, 6, 1, 6, 0, 0, 0, time.UTC)

// A World is one simulated swarm: its machines, their network, and the ground truth. The story, the
// faults and the observer run in separate goroutines and share it.
type World struct {
	scenario     *scenario.Scenario
	seed         uint64
	swarm        string
	dir          string // parent of all state directories
	log          *slog.Logger
	trace        *exact.Writer   // computes the digest of the notes
	events       *exact.Writer   // Options.Trace; may be nil
	watch        func([]Watched) // Options.Watch; may be nil
	net          *fabric.Net
	owner        ed25519.PrivateKey
	truth        *groundTruth
	checks       *invariant.Checker
	timeline     *report.Timeline // owned by the observer's goroutine, like outcomes
	outcomes     outcomes
	observer     *observer
	moves        *moves
	links        links
	connections  map[string]scenario.Connection // by machine, as the scenario specifies them
	transfers    transfers
	reached      reached
	warnings     *warningLog      // nil unless the scenario records warnings; owned by the observer's goroutine
	expect       *scenario.Expect // read only after the run
	discoverable discoverable
	disks        *disk.Set     // nil if machines use the host's file system directly
	reserves     bool          // nodes reserve disk space, because a fault will fill the disks
	clocks       bool          // each machine has its own clock
	rehearsed    *rollout.Plan // Options.Plan; may be nil

	started   atomic.Uint64 // number of rollouts that the swarm has accepted
	rebuilds  atomic.Uint64 // number of releases that were built again
	lockHolds atomic.Uint64 // number of faults that have held update locks
	pending   atomic.Int64  // outstanding fault actions: starts, ends and delayed reboots
	populated chan struct{} // closed when all machines exist, except for late groups

	mu              sync.Mutex
	operators       []*operator                 // guarded by mu, like all below; the first creates the swarm
	bases           []*robot                    // have no payloads
	robots          []*robot                    // in order of creation
	releases        []*release                  // oldest first
	byName          map[string]*machine         // all machines
	counters        map[string]uint64           // last release counter, by component
	freezes         []report.FreezeCommand      // oldest first
	steps           []stepProgress              // by index in the story
	lateSteps       []string                    // see noteIfLate
	faultCounts     map[int]faultCount          // by index in the scenario's faults
	shipped         []shippedRelease            // oldest first
	violations      []Violation                 // at most maxViolations of each invariant
	violationCounts map[string]int              // by invariant
	invited         map[string]confirmed.Change // by robot: the admissions that have yet to happen
}

// clone returns a copy of a slice that w.mu guards.
func clone[T any](w *World, s *[]T) []T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(*s)
}

func (w *World) allRobots() []*robot { return clone(w, &w.robots) }

// machineNamed returns the named machine, or nil if it does not exist yet.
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

// built returns the releases built so far, oldest first.
func (w *World) built() []*release {
	return clone(w, &w.releases)
}

// release returns the release with the given digest, or nil.
func (w *World) release(d manifest.Digest) *release {
	return lists.First(w.built(), func(r *release) bool { return r.Digest() == d })
}

// releaseNamed returns the release with the given name in the scenario.
func (w *World) releaseNamed(name scenario.Ref) (*release, error) {
	for _, r := range slices.Backward(w.built()) { // see command.renumber
		if r.spec.Ref() == name {
			return r, nil
		}
	}
	return nil, fmt.Errorf("release %s has not been built", name)
}

// components returns the components of the scenario's programs, in order of appearance.
func (w *World) components() []string {
	var names []string
	for _, r := range w.scenario.Releases {
		if !r.IsSettings() && !slices.Contains(names, r.Component) {
			names = append(names, r.Component)
		}
	}
	return names
}

// machine initializes m and attaches it to the network.
func (w *World) machine(m *machine, name string, a attachment) error {
	kind, err := a.radio()
	if err != nil {
		return err
	}
	host, err := w.net.AddHost(name, kind, w.moves.place(name))
	if err != nil {
		return err
	}
	connection := w.connections[name]
	if err := connect(host, connection.Site, connection.NAT); err != nil {
		return err
	}
	m.name, m.host = name, host
	if w.hasSettings() {
		m.follow = w.followOrders
	}
	if w.disks != nil {
		m.disk = w.disks.Add(name)
	}
	m.cfg = node.Config{
		Dir: filepath.Join(w.dir, name), Name: name, Network: network{host, w}, Profile: w.scenario.World.Profile, ControlBytesPerSec: int64(w.scenario.World.Control),
		Gossip: ":7946", Bulk: ":7947", Control: ":7948", OutboundOnly: connection.OutboundOnly, Metered: connection.Metered,
		Log: w.nodeLog(m), NoReserve: !w.reserves, // only a fault fills disks
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.byName[name] = m
	m.number = exact.Machine(len(w.byName))
	return nil
}

// machines returns all machines: operators, then base machines, then robots.
func (w *World) machines() []*machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	list := lists.Map(w.operators, func(o *operator) *machine { return &o.machine })
	for _, r := range w.bases {
		list = append(list, &r.machine)
	}
	for _, r := range w.robots {
		list = append(list, &r.machine)
	}
	return list
}

// robotNamed returns the named robot or base machine, or nil.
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

// payloadsOf returns the payloads of the named machines, in order.
func (w *World) payloadsOf(names ...string) (list []*payload) {
	for _, name := range names {
		if r := w.robotNamed(name); r != nil {
			list = append(list, r.payloads...)
		}
	}
	return list
}

// payloads returns the payloads of all robots.
func (w *World) payloads() (list []*payload) {
	for _, r := range w.allRobots() {
		list = append(list, r.payloads...)
	}
	return list
}

// stop kills all nodes.
func (w *World) stop() {
	for _, m := range w.machines() {
		m.crash()
	}
}

// A randomStream is the random source for one purpose. It is a hash of the seed and the purpose, so
// removing one item from a scenario does not change the random values of the others.
type randomStream [sha256.Size]byte

func (w *World) random(purpose ...any) randomStream {
	return sha256.Sum256(fmt.Append(nil, w.seed, purpose))
}

// fill fills b with pseudorandom bytes.
func (d randomStream) fill(b []byte) {
	r := rand.NewChaCha8(d)
	_, _ = r.Read(b) // never fails
}

// number returns the first 64 bits of d.
func (d randomStream) number() uint64 { return binary.LittleEndian.Uint64(d[:]) }

// key derives an ed25519 key from d.
func (d randomStream) key() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(d[:]) }
