// Package invariant checks the safety and liveness properties of a simulated swarm, which
// scenario.Invariants lists. It compares what the nodes have verified and reported with what the
// payloads really did.
//
// The simulator registers machines and releases with a Checker, calls its On methods as things
// happen, and calls Step once a second. The Checker reads the world only through the interfaces in
// this file. Most rules are pure functions of plain values, and the Checker supplies their input.
//
// Two things are not checked. All nodes share one heap, so their memory and goroutines cannot be
// measured separately. The Raft log is compared only through the state digest that voters sign.
package invariant

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/install"
)

// Config configures a Checker.
type Config struct {
	World   World
	Network Network
	Start   time.Time // start of the run
	Profile string    // timing profile of the nodes; empty means "lan"
	Voters  int       // number of voters that the scenario requests
	// MinHealthy and HealthyDeadline are the nodes' settings for a trial that has no plan.
	MinHealthy, HealthyDeadline time.Duration
	// MaySplit means that several machines sign documents, so that histories can split and merge.
	MaySplit bool
}

// World provides swarm-wide facts and receives violations.
type World interface {
	// Revoked reports whether an operator has revoked the machine.
	Revoked(name string) bool
	// Halted reports whether an operator has frozen updates.
	Halted() bool
	// FaultsPending reports whether a fault has yet to start or end.
	FaultsPending() bool
	// Names returns the names of the members in s.
	Names(s member.Set) []string
	// NameRobots replaces the roster indexes in a rollout's reason with names.
	NameRobots(reason string) string
	// Exercised records that the precondition of an invariant has arisen, so that the run could have
	// violated it. The Checker may hold locks during the call.
	Exercised(invariant string)
	// Violate records a violation. The Checker holds no lock during the call.
	Violate(invariant, detail string)
}

// Network reports the real connectivity between hosts. A *fabric.Net implements it.
type Network interface {
	Reach(from, to int) bool
	Loss(from, to int) float64
	Islands() [][]int
	Weakest(from int) (near, far string, loss float64)
}

// A Machine is a simulated computer. Its fields must not change after AddMachine.
type Machine struct {
	Name     string
	Dir      string // state directory of the node
	Host     int    // index in the Network
	Model    string
	Rate     float64    // slowest rate at which it may have to download, in bits per second
	Payloads []*Payload // empty unless the machine is a robot
	// OutboundOnly, if not nil, reports whether the machine is currently behind NAT, or is configured
	// to accept no connections. Such a machine is not expected to become a voter.
	OutboundOnly func() bool
	Process

	mu      sync.Mutex   // not Checker.mu, because a node may log a warning while that is held
	geneses []*node.View // guarded by mu; see NoteGenesis
}

// Process is the current state of the node process on a machine.
type Process interface {
	// Node returns the running node, or nil if the machine is off.
	Node() Node
	// View returns the view of the running node. It is nil if the node is off or has not joined.
	View() *node.View
	// LastView is like View, but returns the final view of a node that has stopped.
	LastView() *node.View
	// Starts returns how often the node has been started.
	Starts() int
	// StartedAt returns the time of the last start. There must have been a start.
	StartedAt() time.Time
	// WasOn reports whether the node has run at any time during the last d.
	WasOn(d time.Duration) bool
	// Left reports whether the node has announced its shutdown and has not been started since.
	Left() bool
	// Returned reports whether the node had announced its shutdown before its last start. There must have been a start.
	Returned() bool
	// Up reports whether the node is running and not shutting down.
	Up() bool
	// Paused reports whether the fault pause is holding back all of the node's traffic. The Network
	// still reports such a machine as reachable.
	Paused() bool
}

// Node is the part of a *node.Node that the Checker queries.
type Node interface {
	View() *node.View
	Leads() (term uint64, leads bool)
	Status() *node.Status
	Nodes() *node.Nodes
	Explain(robot string) (*node.Explanation, error)
	Longest() (report, meta int)
}

// A Payload is one component on one robot. Its fields must not change after AddMachine.
type Payload struct {
	Robot     *Machine
	Component string
	Program
}

// Program is the real state of a payload, regardless of what its node reports.
type Program interface {
	State() PayloadState
	// Verify compares the files in a slot with the release that was built. The error wraps
	// ErrNotAgreed if that release has no image for this robot.
	Verify(slot install.Payload) error
	// Armed reports whether the node is waiting for permission to switch the payload.
	Armed() bool
	// Unhealthy reports whether the program fails its health probe.
	Unhealthy() bool
	// StoppedByHand reports whether a person has stopped the program.
	StoppedByHand() bool
	// Values returns the values that a release of the settings has for the program.
	Values(settings manifest.Ref) map[string]string
	// Works reports whether a release stays healthy on this robot if it is started with the values.
	Works(release manifest.Ref, values map[string]string) bool
	// AwaitsSecret reports whether the program has never run, and the robot's settings have a secret for
	// it that is not sealed for the robot.
	AwaitsSecret() bool
}

// ErrNotAgreed means that the owner has not signed a release for a robot.
var ErrNotAgreed = errors.New("not signed by the owner for this robot")

// PayloadState is a snapshot of a payload.
type PayloadState struct {
	Running      manifest.Ref      // zero while nothing runs
	Committed    manifest.Ref      // zero before the first commit
	Trial        bool              // activated, but neither committed nor rolled back
	OutOfService bool              // stopped for an update, or on trial
	Ran          []manifest.Digest // every release that was started, in order
}

// A release is a release that the simulator has built.
type release struct {
	*manifest.Release
	digest manifest.Digest // cached
	spec   *scenario.Release
}

func (r *release) ref() manifest.Ref {
	return manifest.Ref{Version: r.Version, Counter: r.Counter, Digest: r.digest}
}

// fits reports whether the release has a variant for a model.
func (r *release) fits(model string) bool {
	return len(r.spec.Variants) == 0 || slices.ContainsFunc(r.spec.Variants, func(v scenario.Variant) bool { return v.Model == model || v.Model == "" })
}

// isBadFor reports whether the scenario lets the release fail on a robot.
func (r *release) isBadFor(m *Machine) bool { return r.spec.At(m.Model).Kind != scenario.OK }

// payload returns the payload of a component, or nil.
func (m *Machine) payload(component string) *Payload {
	return lists.First(m.Payloads, func(p *Payload) bool { return p.Component == component })
}

// AddMachine registers a machine. It must be called before the machine first starts.
func (c *Checker) AddMachine(m *Machine) {
	c.registry.Lock()
	defer c.registry.Unlock()
	c.all, c.byName[m.Name] = append(c.all, m), m
}

// AddRelease registers a release and the scenario's description of it.
func (c *Checker) AddRelease(r *manifest.Release, spec *scenario.Release) {
	c.registry.Lock()
	defer c.registry.Unlock()
	c.releases = append(c.releases, &release{r, r.Digest(), spec})
}

// machines returns all machines in order of registration. The caller must not modify the slice.
func (c *Checker) machines() []*Machine {
	c.registry.Lock()
	defer c.registry.Unlock()
	return c.all
}

// robots returns the machines that have payloads.
func (c *Checker) robots() []*Machine {
	return slices.DeleteFunc(slices.Clone(c.machines()), func(m *Machine) bool { return len(m.Payloads) == 0 })
}

// machine returns the named machine, or nil.
func (c *Checker) machine(name string) *Machine {
	c.registry.Lock()
	defer c.registry.Unlock()
	return c.byName[name]
}

// built returns all releases. The caller must not modify the slice.
func (c *Checker) built() []*release {
	c.registry.Lock()
	defer c.registry.Unlock()
	return c.releases
}

// release returns the release with the given digest, or nil.
func (c *Checker) release(d manifest.Digest) *release {
	return lists.First(c.built(), func(r *release) bool { return r.digest == d })
}
