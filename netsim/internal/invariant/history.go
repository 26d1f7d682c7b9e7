package invariant

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// Operators who are apart can start generations from the same state. Generation numbers, log indexes and
// rollout IDs then repeat, so the types in this file identify orders and rollouts.

// A Position ranks an order among the orders of all histories. The zero value precedes all orders.
type Position struct {
	pointer order.Pointer
	time    int64 // of the genesis
	genesis manifest.Digest
}

// PositionOf returns the position of the order in a view, which may be nil.
func PositionOf(v *node.View) Position {
	if v == nil || v.Order == nil || v.Genesis == nil {
		return Position{}
	}
	return Position{v.Pointer(), v.Genesis.Order.Time, v.GenesisRef}
}

func (p *proof) position() Position {
	return Position{p.newest.Order.Pointer(), p.genesis.Order.Time, p.digest}
}

// Before reports whether a member at p must adopt the order at q.
func (p Position) Before(q Position) bool {
	return cmp.Or(cmp.Compare(p.pointer.Generation, q.pointer.Generation), cmp.Compare(p.time, q.time),
		bytes.Compare(p.genesis[:], q.genesis[:]), cmp.Compare(p.pointer.Index, q.pointer.Index)) < 0
}

// A Newest tracks the order that all members must adopt. The zero value is ready to use.
type Newest struct{ view *node.View }

// Advance reports whether the order in v replaces the one that n tracks, and then tracks it.
func (c *Checker) Advance(n *Newest, v *node.View) bool {
	overrules := func(a, b *node.View) bool {
		return c.hasDismissedSigner(a, b) && a.Genesis.Order.Trust.Root > b.Genesis.Order.Trust.Root
	}
	newer := overrules(v, n.view) || PositionOf(n.view).Before(PositionOf(v)) && !overrules(n.view, v)
	if newer {
		n.view = v
	}
	return newer
}

// hasDismissedSigner reports whether the view old has another genesis than v, and v has applied an owner's
// removal of the key that signed it. A removed operator must not outrank the owner.
func (c *Checker) hasDismissedSigner(v, old *node.View) bool {
	if PositionOf(v) == (Position{}) || PositionOf(old) == (Position{}) || v.GenesisRef == old.GenesisRef {
		return false
	}
	return c.hasDismissed(v, GenesisSigner(old))
}

// NoteGenesis records the genesis that the machine follows now. A node can adopt a genesis and discard it again
// between two calls of Checker.OnVerified.
func (m *Machine) NoteGenesis() {
	v := m.View()
	m.mu.Lock()
	defer m.mu.Unlock()
	if PositionOf(v) != (Position{}) && !slices.ContainsFunc(m.geneses, func(old *node.View) bool { return old.GenesisRef == v.GenesisRef }) {
		m.geneses = append(m.geneses, v)
	}
}

// leftDismissedGenesis is like hasDismissedSigner for a machine that was last checked at floor. It includes the
// winning geneses that the machine has adopted since, and then forgets them.
func (c *Checker) leftDismissedGenesis(m *Machine, v *node.View, floor highWatermark) bool {
	m.mu.Lock()
	adopted := m.geneses
	m.geneses = nil
	m.mu.Unlock()
	return c.hasDismissedSigner(v, floor.view) ||
		slices.ContainsFunc(adopted, func(old *node.View) bool { return floor.Before(PositionOf(old)) && c.hasDismissedSigner(v, old) })
}

// hasDismissed reports whether v has applied an owner's removal of a key.
func (c *Checker) hasDismissed(v *node.View, key envelope.Key) bool {
	return c.changes.IsRemoved(key) && !machineState{v: v}.HasKey(key)
}

// OnFreeze records the keys with which an operator freezes or unfreezes updates.
func (c *Checker) OnFreeze(keys []envelope.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.freezers = append(c.freezers, keys...)
}

// hasDismissedFreezer is like hasDismissedSigner, for a key that has signed a freeze token. The caller holds mu.
func (c *Checker) hasDismissedFreezer(v, old *node.View) bool {
	return old != nil && old.Trust != nil && v.Trust != nil &&
		slices.ContainsFunc(c.freezers, func(k envelope.Key) bool { return c.hasDismissed(v, k) && !c.hasDismissed(old, k) })
}

// A rolloutKey identifies a rollout in all histories.
type rolloutKey struct {
	id   uint64
	plan string
}

func keyOf(r *order.Rollout) rolloutKey { return rolloutKey{r.ID, r.Plan.String()} }

// A generationStart is a genesis, and the first machine that was seen with it.
type generationStart struct {
	at     Position
	after  order.Pointer // the newest order that its signer had
	who    string
	signer envelope.Key
}

// discarded reports whether a later genesis was signed without knowledge of the order at p.
func (b *orders) discarded(p Position) bool {
	for digest, g := range b.genesis {
		if digest != p.genesis && p.Before(g.at) && g.after.Before(p.pointer) {
			return true
		}
	}
	return false
}

// isOverruled reports whether a robot with the view v ignores the history of the rollout's last order,
// because the signer of that history was removed. The caller holds mu.
func (c *Checker) isOverruled(x *rolloutHistory, v *node.View) bool {
	return x.position.genesis != v.GenesisRef && PositionOf(v).Before(x.position) && c.hasDismissed(v, c.orders.genesis[x.position.genesis].signer)
}

// OnReinstall records that a machine has lost its state, and is now the given member.
func (c *Checker) OnReinstall(m *Machine, id member.ID) {
	c.registry.Lock()
	c.byName[string(id)] = m
	c.registry.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.highWatermarks, m)
	c.changes.Forget(m.Name)
}
