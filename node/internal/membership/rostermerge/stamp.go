package rostermerge

import (
	"fmt"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
)

// A stamp holds epochs, and is a label in the entry of each operator's node that has signed a roster.
// The stamps of a roster form a version vector. Older builds preserve them, but do not update them.
type stamp struct {
	signed uint64 // the node's last roster
	edited uint64 // its last change of labels or names
	// freed is the last roster that is known to have freed slots, and horizon the last that may have.
	freed, horizon uint64
}

const stampFormat = "%x.%x.%x.%x"

// stampOf returns the stamp of m, or zero.
func stampOf(m *member.Member) (s stamp) {
	if m == nil || m.Labels[policy.EpochsLabel] == "" {
		return s
	}
	if _, err := fmt.Sscanf(m.Labels[policy.EpochsLabel], stampFormat, &s.signed, &s.edited, &s.freed, &s.horizon); err != nil {
		return stamp{}
	}
	return s
}

func (s stamp) max(t stamp) stamp {
	return stamp{max(s.signed, t.signed), max(s.edited, t.edited), max(s.freed, t.freed), max(s.horizon, t.horizon)}
}

// store writes s into m, if the label fits.
func (s stamp) store(m *member.Member) {
	if text := fmt.Sprintf(stampFormat, s.signed, s.edited, s.freed, s.horizon); s != (stamp{}) && len(text) <= 64 {
		setLabel(m, policy.EpochsLabel, text, false)
	}
}

// setLabel sets or, with an empty value, removes a label. It reports false if m would have too many.
// Pins do not count if extraPins is set. It does not modify the map, which rosters share.
func setLabel(m *member.Member, name, value string, extraPins bool) bool {
	labels := maps.Collect(maps.All(m.Labels))
	if labels[name] = value; value == "" {
		delete(labels, name)
	}
	n := len(labels)
	if extraPins {
		n = member.CountLabels(labels)
	}
	if n > member.MaxLabels && len(labels) > len(m.Labels) {
		return false
	}
	m.Labels = labels
	return true
}

// summary returns the maximum of the stamps of r. Rosters that were signed without a stamp since then may
// have freed a slot, and reused it.
func summary(r *member.Roster) (s stamp) {
	for i := range r.Members {
		s = s.max(stampOf(&r.Members[i]))
	}
	if unstamped := r.Epoch - s.signed; unstamped > 1 || unstamped == 1 && slices.ContainsFunc(r.Members, IsFree) {
		s.horizon = r.Epoch
	}
	return s
}

// Stamp records that the node with index self signs next, the successor of prev. With noEdits, changed
// labels and names do not count as that node's edits, so that two merges of the same rosters need no third.
func Stamp(next, prev *member.Roster, self member.Index, noEdits bool) {
	before, s := summary(prev), stampOf(&next.Members[self])
	s.signed, s.freed, s.horizon = next.Epoch, max(s.freed, before.freed), max(s.horizon, before.horizon)
	for i, was := range prev.Members {
		is := next.Members[i]
		if IsFree(is) && !IsFree(was) {
			s.freed, s.horizon = next.Epoch, next.Epoch
		}
		if !noEdits && is.Key == was.Key && !sameAttributes(&is, &was) {
			s.edited = next.Epoch
		}
	}
	s.store(&next.Members[self])
}

// IsStamped reports whether a build that merges rosters has signed r or one of its ancestors.
func IsStamped(r *member.Roster) bool { return summary(r).signed > 0 }

// entry returns the member of r with the key of m, even if it is revoked, or nil.
func entry(r *member.Roster, m *member.Member) *member.Member {
	if r != nil && int(m.Index) < len(r.Members) && r.Members[m.Index].Key == m.Key {
		return &r.Members[m.Index]
	}
	return Entry(r, m.Key)
}

// Entry returns the member of r with this key, even if it is revoked, or nil. r may be nil.
func Entry(r *member.Roster, key envelope.Key) *member.Member {
	for i := 0; r != nil && i < len(r.Members); i++ {
		if r.Members[i].Key == key {
			return &r.Members[i]
		}
	}
	return nil
}

// ahead returns the entries in b of the nodes whose stamp has a higher epoch in a.
func ahead(a, b *member.Roster, epoch func(stamp) uint64) (nodes []*member.Member) {
	for i := range a.Members {
		if n := epoch(stampOf(&a.Members[i])); n > 0 {
			if m := entry(b, &a.Members[i]); m != nil && epoch(stampOf(m)) < n && hasRoomForStamp(m) {
				nodes = append(nodes, m)
			}
		}
	}
	return nodes
}

func signed(s stamp) uint64 { return s.signed }
func edited(s stamp) uint64 { return s.edited }

// ChangedByRevoked reports whether branch has changes from an operator's node that current has revoked.
func ChangedByRevoked(current, branch *member.Roster) bool {
	return slices.ContainsFunc(ahead(branch, current, signed), func(m *member.Member) bool { return m.Revoked })
}

// clamp lowers the stamps of r to its epoch. A stolen key may have signed any value.
func clamp(r *member.Roster) {
	for i := range r.Members {
		s := stampOf(&r.Members[i])
		stamp{min(s.signed, r.Epoch), min(s.edited, r.Epoch), min(s.freed, r.Epoch), min(s.horizon, r.Epoch)}.store(&r.Members[i])
	}
}
