package rostermerge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
)

// Base returns the stored roster whose labels and names both sides started from, or nil. The map is
// indexed by digest.
func Base(current, branch *member.Roster, stored map[manifest.Digest]*member.Roster) (base *member.Roster) {
	if len(ahead(branch, current, edited)) == 0 { // an older build may have edited it
		ancestors := map[*member.Roster]bool{}
		for r := stored[current.Previous]; r != nil; r = stored[r.Previous] {
			ancestors[r] = true
		}
		for base = stored[branch.Previous]; base != nil && !ancestors[base]; {
			base = stored[base.Previous]
		}
		if base != nil && len(ahead(branch, base, edited)) > 0 {
			return nil // an earlier merge has applied those edits
		}
		return base
	}
	if len(ahead(current, branch, edited)) == 0 {
		return current
	}
	oldestFirst := func(a, b manifest.Digest) int {
		return cmp.Or(cmp.Compare(stored[a].Epoch, stored[b].Epoch), slices.Compare(a[:], b[:]))
	}
	includes := func(a, b *member.Roster) bool { return len(ahead(b, a, edited)) == 0 }
	for _, d := range slices.SortedFunc(maps.Keys(stored), oldestFirst) {
		if r := stored[d]; includes(current, r) && includes(branch, r) && (base == nil || includes(r, base)) {
			base = r
		}
	}
	return base
}

// isAttribute is false for the labels that are not merged. The choice of voters belongs to a generation.
func isAttribute(label string) bool {
	return label != policy.EpochsLabel && label != policy.VotersLabel
}

// differences returns the attributes in which two entries differ, sorted.
func differences(a, b *member.Member) (labels []string) {
	for _, m := range []*member.Member{a, b} {
		for name := range m.Labels {
			if isAttribute(name) && a.Labels[name] != b.Labels[name] {
				labels = append(labels, name)
			}
		}
	}
	slices.Sort(labels)
	return slices.Compact(labels)
}

func sameAttributes(a, b *member.Member) bool { return a.ID == b.ID && len(differences(a, b)) == 0 }

// mergeAttributes merges the roles, names and labels of the members that both sides list.
func (out *Result) mergeAttributes(current, branch, base *member.Roster) {
	hasEdits := len(ahead(branch, current, edited)) > 0
	out.Changed = out.Changed || hasEdits
	for i := range out.Roster.Members {
		m := &out.Roster.Members[i]
		theirs := entry(branch, m)
		if theirs == nil {
			continue
		}
		if m.Role == member.Base && theirs.Role == member.Operator && !m.Revoked {
			m.Role, out.Changed = member.Operator, true
		}
		if hasEdits || base != nil {
			out.mergeEntry(m, theirs, cmp.Or(entry(base, m), &member.Member{ID: theirs.ID}))
		}
	}
}

// mergeEntry applies the changes from was to theirs, unless m has changed the same value.
func (out *Result) mergeEntry(m, theirs, was *member.Member) {
	if m.ID == was.ID {
		m.ID = theirs.ID
	}
	extraPins := max(len(m.Labels), len(theirs.Labels)) > member.MaxLabels // the signer has checked that all members read them
	for _, name := range differences(m, theirs) {
		ours, value := m.Labels[name], theirs.Labels[name]
		switch {
		case name == policy.SpareLabel && m.Role == member.Operator: // one side has restored a backup
			setLabel(m, name, "", false)
		case name == policy.PersonLabel && m.Role == member.Operator: // a change of keys adds it, which counts as no edit
			setLabel(m, name, cmp.Or(ours, value), false)
		case value == was.Labels[name]:
		case ours != was.Labels[name] || !setLabel(m, name, value, extraPins):
			out.Conflicts = append(out.Conflicts, fmt.Sprintf("the label %s=%s of %s", name, value, m.ID))
		}
	}
}
