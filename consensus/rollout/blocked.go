package rollout

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// maxBlocked bounds State.Blocked and State.Kept. At the bound the oldest entry is dropped.
const maxBlocked = 256

// Blocked is a failed release. It may run again only if a plan overrides the block with a reason.
type Blocked struct {
	_         struct{} `cbor:",toarray"`
	Component string
	Counter   uint64
	Digest    manifest.Digest
}

// quarantine blocks a release. If the list is full, the oldest entry is dropped.
func (s *State) quarantine(component string, r manifest.Ref) {
	s.Kept = slices.DeleteFunc(s.Kept, func(k Kept) bool { return k.Digest == r.Digest })
	if s.quarantined(r.Digest) {
		return
	}
	if s.Level >= ChoiceLevel {
		s.Blocked = append(s.Blocked, Blocked{Component: component, Counter: r.Counter, Digest: r.Digest})
		s.Blocked = slices.Clone(s.Blocked[max(0, len(s.Blocked)-maxBlocked):])
		return
	}
	s.Quarantine = append(s.Quarantine, r.Digest)
	if n := len(s.Quarantine); n > order.MaxQuarantine {
		s.Quarantine = slices.Clone(s.Quarantine[n-order.MaxQuarantine:])
	}
}

// Kept is a release that some robots run although it is newer than the active release.
type Kept struct {
	_         struct{} `cbor:",toarray"`
	Component string
	Counter   uint64
	Digest    manifest.Digest
	// Meant is true if the release came from a completed partial rollout (Choice.Only).
	Meant bool
}

// keep records in State.Kept that some robots continue to run r's release although it did not
// become the active release. This happens if rollout r targeted only some robots, was replaced, or
// expired.
func (s *State) keep(r *Rollout) {
	if s.Level < ChoiceLevel || r.Batch == 0 || s.quarantined(r.Plan.Release.Digest) {
		return
	}
	meant := r.Status == order.Running && len(r.Plan.Choice.Only) > 0 && (s.Level < RecoveryLevel || r.Stage == order.Done)
	s.Kept = append(s.Kept, Kept{Component: r.Plan.Component, Counter: r.Plan.Release.Counter, Digest: r.Plan.Release.Digest, Meant: meant})
	s.Kept = slices.Clone(s.Kept[max(0, len(s.Kept)-maxBlocked):])
}

// dropKept removes the entries of State.Kept for component c that are not newer than its active
// release. Robots on such a release switch to the active release automatically.
//
// From RecoveryLevel on, entries stay while they are newer than the previous release. An offline
// robot may still run such a release, and would keep it after a rollback.
func (s *State) dropKept(c *order.Component) {
	limit := c.Active.Counter
	if s.Level >= RecoveryLevel {
		limit = min(limit, c.Previous.Counter)
	}
	s.Kept = slices.DeleteFunc(s.Kept, func(k Kept) bool { return k.Component == c.Name && k.Counter <= limit })
}

// aboveActive reports whether robots that run k keep it. Below RecoveryLevel, every entry of
// State.Kept counts as newer than the active release.
func (s *State) aboveActive(k Kept) bool {
	c := s.component(k.Component)
	return s.Level < RecoveryLevel || c == nil || k.Counter > c.Active.Counter
}

// blockKept blocks a component's releases that are listed in State.Kept, so that their robots
// return to the active release. If the argument all is false, it does not block the releases of
// completed rollouts that targeted only some robots.
func (s *State) blockKept(component string, all bool) {
	for _, k := range slices.Clone(s.Kept) {
		if k.Component == component && (all || !k.Meant) && s.aboveActive(k) {
			s.quarantine(component, manifest.Ref{Counter: k.Counter, Digest: k.Digest})
		}
	}
}

// unblock allows a blocked release to run again.
func (s *State) unblock(d manifest.Digest) {
	s.Quarantine = slices.DeleteFunc(s.Quarantine, func(q manifest.Digest) bool { return q == d })
	s.Blocked = slices.DeleteFunc(s.Blocked, func(b Blocked) bool { return b.Digest == d })
}

func (s *State) quarantined(d manifest.Digest) bool {
	return slices.Contains(s.Quarantine, d) || slices.ContainsFunc(s.Blocked, func(b Blocked) bool { return b.Digest == d })
}

// blockedDigests returns the digests of the blocked releases to list in an order. If not all of
// them fit, the most recently blocked are listed. Releases newer than the active release have
// priority, because robots switch away from older releases anyway. If even the newer releases do
// not all fit, the list starts with a zero digest. That digest makes robots switch away from every
// release that is newer than the active release.
func (s *State) blockedDigests() []manifest.Digest {
	if len(s.Blocked) == 0 {
		return s.Quarantine
	}
	var newer, out []manifest.Digest
	for _, b := range s.Blocked {
		if c := s.component(b.Component); c == nil || b.Counter > c.Active.Counter {
			newer = append(newer, b.Digest)
		}
	}
	if len(newer) > order.MaxQuarantine {
		return append([]manifest.Digest{{}}, newer[len(newer)-order.MaxQuarantine+1:]...)
	}
	room := order.MaxQuarantine - len(newer)
	for _, b := range s.Blocked {
		if !slices.Contains(newer, b.Digest) {
			out = append(out, b.Digest)
		}
	}
	out = append(slices.Clone(s.Quarantine), out...)
	return append(out[max(0, len(out)-room):], newer...)
}
