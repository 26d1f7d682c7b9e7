// Package confirmed is a model of the changes that commands have confirmed to operators.
//
// It knows no documents, counters, generations or quorums, so it cannot share the product's mistakes
// about them. It has three rules:
//
//  1. A machine that has applied a refusal never undoes it.
//  2. If one machine has applied a change, the machines that are connected to it follow.
//  3. Only a later command ends a change.
//
// The caller supplies the deadlines.
package confirmed

import (
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Model holds the changes of one run. The zero value is ready to use, and is safe for concurrent use.
type Model struct {
	mu      sync.Mutex
	changes []*Change // oldest first
	removed map[envelope.Key]removal
	signed  map[envelope.Key][]manifest.Ref // by release key
}

// A removal is what an owner has requested for a key.
type removal uint8

const (
	inUse removal = iota
	retired
	stolen
)

// ends reports whether the removal of a key ends a change that the key has signed, and that the owner
// did not know.
func (r removal) ends(c *Change) bool { return r == stolen || r == retired && !c.isRefusal() }

// Request records a command that may take effect, even if it fails. A change is binding only after Confirm.
func (m *Model) Request(c Change) *Change {
	m.mu.Lock()
	defer m.mu.Unlock()
	c.applied = map[string]bool{}
	m.changes = append(m.changes, &c)
	return &c
}

// Confirm records that the command for c has succeeded. A label replaces the values that its operator knew.
func (m *Model) Confirm(c *Change) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c.binding = !c.ended && !slices.ContainsFunc(c.Signers, func(k envelope.Key) bool { return m.removed[k].ends(c) })
	c.applied[c.By] = true
	if c.Kind == Label {
		m.changes = slices.DeleteFunc(m.changes, func(old *Change) bool { return old != c && old.setsLabelOf(c) && old.applied[c.By] })
	}
}

// end makes the matching changes optional for ever. The caller holds mu.
func (m *Model) end(matches func(*Change) bool) {
	for _, c := range m.changes {
		if matches(c) {
			c.binding, c.ended = false, true
		}
	}
}

// AllowBlocked records that an operator lifts the block of a release.
func (m *Model) AllowBlocked(release manifest.Ref) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end(func(c *Change) bool { return c.Kind == Rollback && c.Release == release })
}

// ReturnTo records that the operator on the named machine rolls back to a release. That ends the rollbacks of
// this release that the operator did not know.
func (m *Model) ReturnTo(release manifest.Ref, operator string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end(func(c *Change) bool { return c.Kind == Rollback && c.Release == release && !c.applied[operator] })
}

// Dismiss records that an operator revokes a member, which ends its admission and its labels.
func (m *Model) Dismiss(member envelope.Key) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end(func(c *Change) bool { return !c.isRefusal() && c.Key == member })
}

// RemoveKey records that the owner on the named machine removes a key.
func (m *Model) RemoveKey(key envelope.Key, wasStolen bool, owner string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	how := retired
	if wasStolen {
		how = stolen
	}
	if m.removed == nil {
		m.removed = map[envelope.Key]removal{}
	}
	m.removed[key] = max(m.removed[key], how)
	m.end(func(c *Change) bool { return slices.Contains(c.Signers, key) && !c.applied[owner] && how.ends(c) })
}

// IsRemoved reports whether an owner has requested the removal of a key.
func (m *Model) IsRemoved(key envelope.Key) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.removed[key] != inUse
}

// Sign records that a release key has signed a release.
func (m *Model) Sign(key envelope.Key, release manifest.Ref) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.signed == nil {
		m.signed = map[envelope.Key][]manifest.Ref{}
	}
	m.signed[key] = append(m.signed[key], release)
}

// Forget records that a machine has lost its state.
func (m *Model) Forget(machine string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.changes {
		delete(c.applied, machine)
	}
}

// Observe records the changes that a machine has applied, and returns the refusals of members and keys
// that it has undone. For releases, see Refusal.
func (m *Model) Observe(s State) (undone []*Change) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.changes {
		switch {
		case c.isAppliedOn(s):
			c.applied[s.Name()] = true
		case c.binding && c.applied[s.Name()] && c.isRefusal() && c.acceptedBy(s):
			undone = append(undone, c)
		}
	}
	return undone
}

// Refusal returns the change that forbids a machine to run a release, or nil.
func (m *Model) Refusal(machine string, release manifest.Ref) *Change {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.changes {
		if c.binding && c.applied[machine] && slices.Contains(m.refusedBy(c), release) {
			return c
		}
	}
	return nil
}

// refusedBy returns the releases that c refuses. The caller holds mu.
func (m *Model) refusedBy(c *Change) []manifest.Ref {
	switch c.Kind {
	case Rollback, Withdrawal:
		return []manifest.Ref{c.Release}
	case Theft:
		return m.signed[c.Key]
	}
	return nil
}

// A Spread is the progress of a change among connected machines.
type Spread struct {
	*Change
	Behind []string // the machines that contradict the change
}

// Spread returns the progress of each binding change that one of the connected machines has applied.
func (m *Model) Spread(connected []State) (all []Spread) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.changes {
		if !c.binding || !slices.ContainsFunc(connected, func(s State) bool { return c.applied[s.Name()] }) {
			continue
		}
		x := Spread{Change: c}
		for _, s := range connected {
			if m.contradicts(s, c) {
				x.Behind = append(x.Behind, s.Name())
			}
		}
		all = append(all, x)
	}
	return all
}

// contradicts reports whether a machine behaves as if c had not happened. The caller holds mu.
func (m *Model) contradicts(s State, c *Change) bool {
	switch c.Kind {
	case Admission:
		return !s.HasMember(c.Key)
	case Label: // of the values that operators have set independently, any may win
		return s.HasMember(c.Key) && !slices.ContainsFunc(m.changes, func(other *Change) bool { return other.setsLabelOf(c) && other.isAppliedOn(s) })
	}
	return c.acceptedBy(s) || slices.ContainsFunc(m.refusedBy(c), s.Uses)
}
