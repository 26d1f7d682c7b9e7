package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/netsim/internal/confirmed"
	"github.com/starling-swarm/starling/node"
)

// This file compares the nodes with the model of package confirmed.

// Changes returns the model in which the simulator records the operators' commands.
func (c *Checker) Changes() *confirmed.Model { return &c.changes }

// invariantOf returns the invariant that requires a change to last.
func invariantOf(x *confirmed.Change) string {
	switch x.Kind {
	case confirmed.Admission, confirmed.Label:
		return "admission-lasts"
	case confirmed.Revocation:
		return "revocation-lasts"
	}
	return "refusal-lasts"
}

// A machineState implements confirmed.State for a node that has a roster and trust metadata.
type machineState struct {
	m *Machine
	v *node.View
}

func (s machineState) Name() string                       { return s.m.Name }
func (s machineState) HasMember(member envelope.Key) bool { return s.v.Member(member) != nil }

func (s machineState) HasRevoked(member envelope.Key) bool {
	for i := range s.v.Roster.Members {
		if m := &s.v.Roster.Members[i]; m.Key == member {
			return m.Revoked
		}
	}
	return false
}

func (s machineState) Label(member envelope.Key, name string) string {
	return s.v.Member(member).Labels[name]
}

func (s machineState) HasKey(key envelope.Key) bool {
	roles := s.v.Trust.Roles()
	return slices.Contains(slices.Concat(s.v.Trust.Operator().Keys, s.v.Trust.ReleaseKeys(), roles.Plan.Keys, roles.Roster.Keys, roles.Genesis.Keys, roles.Estop.Keys), key)
}

func (s machineState) HadKey(key envelope.Key) bool {
	return s.v.Trust.Holder(key) != "" && !s.HasKey(key)
}

func (s machineState) Refuses(release manifest.Ref) bool {
	o := s.v.Effective()
	return o != nil && o.Quarantined(release.Digest) || s.v.Trust.Withdrawn(release.Digest)
}

func (s machineState) Uses(release manifest.Ref) bool {
	o := s.v.Effective()
	if o == nil || s.Refuses(release) {
		return false
	}
	for _, c := range o.Components {
		if c.Active == release {
			return true
		}
	}
	return slices.ContainsFunc(s.m.Payloads, func(p *Payload) bool { return p.State().Committed == release })
}

// checkChangesKept checks that a machine does not undo a refusal. The caller holds mu.
func (c *Checker) checkChangesKept(m *Machine, v *node.View) (list []finding) {
	if c.badDisks[m.Name] {
		c.changes.Forget(m.Name)
	}
	if v.Roster == nil || v.Trust == nil {
		return nil
	}
	for _, x := range c.changes.Observe(machineState{m, v}) {
		list = append(list, newFinding(invariantOf(x), "%s has undone %s", m.Name, x))
	}
	return list
}

// checkChangesSpread checks that the whole core follows each change that one of its members has applied.
func (c *Checker) checkChangesSpread(now time.Duration, within limits) (list []finding) {
	var core []confirmed.State
	for _, m := range c.live.core {
		if v := m.View(); v != nil && v.Roster != nil && v.Trust != nil {
			core = append(core, machineState{m, v})
		}
	}
	for _, s := range core {
		c.changes.Observe(s) // a view may be older than the change; checkChangesKept reports the result
	}
	limit := agreementRounds * within.order
	for _, x := range c.changes.Spread(core) {
		name := invariantOf(x.Change)
		c.cfg.World.Exercised(name)
		if c.overdue(name, x.String(), len(x.Behind) == 0, now, c.live.since, limit) {
			list = append(list, newFinding(name, "the nodes %v still ignore %s after %s", x.Behind, x, limit))
		}
	}
	return list
}

// checkNotRefused checks that a robot does not switch to a release whose refusal it has applied. It may
// return to its committed release after a failed trial.
func (c *Checker) checkNotRefused(p *Payload, was PayloadState, to manifest.Ref) []finding {
	if x := c.changes.Refusal(p.Robot.Name, to); x != nil && to != was.Committed && to != was.Running {
		return []finding{newFinding("refusal-lasts", "%s activates %s despite %s", p.Robot.Name, to, x)}
	}
	return nil
}

// mustLeave describes why a robot may not keep a release although active is the swarm's release, or returns
// "". A withdrawal does not move a pinned robot forward.
func (c *Checker) mustLeave(p *Payload, runs, active manifest.Ref) string {
	x := c.changes.Refusal(p.Robot.Name, runs)
	if x == nil || x.Kind == confirmed.Withdrawal && runs.Counter < active.Counter {
		return ""
	}
	return fmt.Sprintf("despite %s", x)
}

// isExcluded reports whether an operator has revoked the member, and a running member enforces that.
func (c *Checker) isExcluded(m *Machine, key envelope.Key) bool {
	return c.cfg.World.Revoked(m.Name) && slices.ContainsFunc(c.machines(), func(other *Machine) bool {
		v := other.View()
		return v != nil && v.Member(key) == nil && !c.cfg.World.Revoked(other.Name)
	})
}

// GenesisSigner returns the key that has signed the genesis of a view, which must have one.
func GenesisSigner(v *node.View) envelope.Key {
	sealed, _, _ := v.Proof()
	e, err := envelope.Decode(sealed, envelope.Genesis)
	if err != nil {
		panic(fmt.Sprintf("%s has accepted a malformed bootstrap record: %v", v.ID, err))
	}
	return e.Signatures[0].Key
}
