package netsim

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
)

// A Violation records that an invariant did not hold.
type Violation struct {
	Invariant string        `json:"invariant"`
	At        time.Duration `json:"at"` // since the start of the run
	Detail    string        `json:"detail"`
	// Trace lists the preceding notes, oldest first.
	Trace []Note `json:"trace,omitempty"`
}

const (
	maxViolations = 20 // violations kept for each invariant
	traceBefore   = 12 // notes in the trace of a violation
)

// violate records a violation of an invariant, with the notes that precede it.
func (w *World) violate(name, detail string) {
	notes := w.truth.since(0)
	v := Violation{Invariant: name, At: time.Since(Start), Detail: detail, Trace: notes[max(0, len(notes)-traceBefore):]}
	w.mu.Lock()
	keep := w.violationCounts[name] < maxViolations
	if w.violationCounts[name]++; keep {
		w.violations = append(w.violations, v)
	}
	w.mu.Unlock()
	if keep {
		w.truth.note("netsim", "violation", "%s: %s", name, detail)
	}
}

// breaches returns the recorded violations of the invariants that the scenario checks.
func (w *World) breaches() []Breach {
	list, checked := []Breach{}, w.expect.Checked()
	for _, v := range clone(w, &w.violations) {
		if !slices.Contains(checked, v.Invariant) {
			continue
		}
		b := Breach{Invariant: v.Invariant, At: v.At.Seconds(), Detail: v.Detail}
		for _, n := range v.Trace {
			b.Trace = append(b.Trace, Moment{At: n.At.Seconds(), Machine: n.Machine, Kind: n.Kind, Text: n.Text})
		}
		list = append(list, b)
	}
	return list
}

// newChecker returns the invariant checker of w, whose network must exist.
func (w *World) newChecker() *invariant.Checker {
	return invariant.New(invariant.Config{
		World: checkedWorld{w}, Network: w.net, Start: Start, Profile: w.scenario.World.Profile, Voters: w.scenario.World.Voters.Count,
		MinHealthy: minHealthy, HealthyDeadline: healthyDeadline, MaySplit: w.maySplit(),
	})
}

// addToChecker registers a machine with the invariant checker. r is nil unless m is a robot.
func (w *World) addToChecker(m *machine, r *robot) {
	m.checked = &invariant.Machine{Name: m.name, Dir: m.cfg.Dir, Host: m.host.Index(), Process: checkedProcess{m}}
	connection := w.connections[m.name]
	m.checked.OutboundOnly = func() bool { return connection.OutboundOnly || connection.Metered || m.host.BehindNAT() }
	if r != nil {
		radio, _ := attachmentOf(r.group).radio() // it was valid when the machine was created
		m.checked.Model, m.checked.Rate = r.model, w.links.slowest(w.slowestUplink(min(radio.Rate, cmp.Or(radio.Down, radio.Rate))))
		for _, p := range r.payloads {
			p.checked = &invariant.Payload{Robot: m.checked, Component: p.component, Program: checkedProgram{p}}
			m.checked.Payloads = append(m.checked.Payloads, p.checked)
		}
	}
	w.checks.AddMachine(m.checked)
}

// checkedWorld implements invariant.World.
type checkedWorld struct{ w *World }

func (c checkedWorld) Revoked(name string) bool        { return c.w.observer.isRevoked(name) }
func (c checkedWorld) Halted() bool                    { return c.w.observer.halted.Load() }
func (c checkedWorld) FaultsPending() bool             { return c.w.pending.Load() > 0 }
func (c checkedWorld) Names(s member.Set) []string     { return c.w.memberNames(s) }
func (c checkedWorld) NameRobots(reason string) string { return c.w.nameRobots(reason) }
func (c checkedWorld) Exercised(name string)           { c.w.reached.add("invariant", name) }
func (c checkedWorld) Violate(name, detail string)     { c.w.violate(name, detail) }

// checkedProcess implements invariant.Process.
type checkedProcess struct{ m *machine }

func (c checkedProcess) View() *node.View           { return c.m.view() }
func (c checkedProcess) LastView() *node.View       { return c.m.lastView() }
func (c checkedProcess) Starts() int                { return c.m.startCount() }
func (c checkedProcess) StartedAt() time.Time       { return c.m.lastRun().since }
func (c checkedProcess) Returned() bool             { return c.m.lastRun().returned }
func (c checkedProcess) WasOn(d time.Duration) bool { return c.m.wasOn(d) }
func (c checkedProcess) Paused() bool               { return c.m.paused.Load() > 0 }
func (c checkedProcess) Up() bool                   { return c.m.isUp() }

func (c checkedProcess) Left() bool {
	l := c.m.lastRun()
	return l != nil && l.leaving.Load()
}

func (c checkedProcess) Node() invariant.Node {
	if l := c.m.running(); l != nil {
		return l.node
	}
	return nil
}

// checkedProgram implements invariant.Program.
type checkedProgram struct{ p *payload }

func (c checkedProgram) State() invariant.PayloadState     { return c.p.w.truth.stateOf(c.p) }
func (c checkedProgram) Verify(slot install.Payload) error { return c.p.w.truth.verifySlot(c.p, slot) }
func (c checkedProgram) Armed() bool                       { return c.p.w.observer.phaseOf(c.p) == member.Armed.String() }

// StoppedByHand is also true for the settings of a stopped program, because their update waits for it.
func (c checkedProgram) StoppedByHand() bool {
	return c.p.stoppedByHand() || c.p.isSettings() && slices.ContainsFunc(c.p.r.payloads, (*payload).stoppedByHand)
}

func (c checkedProgram) AwaitsSecret() bool { return c.p.awaitsSecret() }

func (c checkedProgram) Values(settings manifest.Ref) map[string]string {
	_, values := c.p.w.appliedTo(c.p, settings)
	return values
}

func (c checkedProgram) Works(release manifest.Ref, values map[string]string) bool {
	return !misbehaves(c.p.w.behaviourWith(c.p, release, c.p.w.effectOf(c.p, c.p.w.release(release.Digest), values)))
}

func (c checkedProgram) Unhealthy() bool {
	if c.p.isSettings() {
		return false // the programs' health is checked
	}
	var err error
	exact.As(c.p.r.number, func() { err = c.p.Probe(context.Background()) })
	return err != nil
}

// harmful lists the faults after which a robot is allowed to report a good release as failed. Each
// of these faults either damages the release or looks like a failure caused by the release.
// The checker counts power cuts itself, because a robot must tolerate some.
var harmful = []string{"behave", "out_of_memory", "crash", "bad_write", "lie"}

// noteHarm reports to the invariant checker which robots a harmful fault affects.
func (w *World) noteHarm(f *scenario.Fault, names []string) {
	if key, _ := f.Action(); !slices.Contains(harmful, key) {
		return
	}
	for _, name := range names {
		if w.checks.OnHarm(name); f.BadWrite != nil {
			w.checks.OnBadDisk(name)
		}
	}
}

func misbehaves(b installtest.Behaviour) bool {
	return b.FailStart != "" || b.ExitAfter > 0 || b.UnwellAfter > 0
}
