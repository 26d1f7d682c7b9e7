// Package rostermerge merges rosters that operators have signed while they were apart. It does no I/O
// and verifies no signatures. [The design] states the rules.
//
// [The design]: ../../signed/DESIGN.md
package rostermerge

import (
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
)

// A Result is a merged roster, with the epoch and the gossip key of the winning roster.
type Result struct {
	Roster *member.Roster
	// Revoked and Admitted name the members whose revocation or admission came from the branch.
	Revoked, Admitted []member.ID
	// Conflicts describes the changes of the branch that were not applied.
	Conflicts []string
	// Omitted holds the members of the branch that the winning roster may have revoked and erased.
	Omitted []member.Member
	// Changed is false if the winning roster has all facts of the branch.
	Changed bool
}

// Merge adds the facts of branch to current. The members of current keep their indexes, because the
// swarm's decisions refer to those. base is the result of Base, or nil.
func Merge(current, branch, base *member.Roster) *Result {
	next := *current
	next.Members = slices.Clone(current.Members)
	out := &Result{Roster: &next}
	if areSeparate(current, branch) {
		return out
	}
	out.revoke(current, branch)
	out.admit(current, branch)
	out.mergeAttributes(current, branch, base)
	if out.Changed {
		out.makeNamesUnique()
		for i := range next.Members {
			m := &next.Members[i]
			if stampOf(m).max(stampOf(entry(branch, m))).store(m); !m.Revoked && entry(current, m) == nil {
				out.Admitted = append(out.Admitted, m.ID)
			}
		}
	}
	return out
}

// Losses describes the conflicts, and the omitted members that none of the stored rosters has revoked.
func (out *Result) Losses(stored map[manifest.Digest]*member.Roster) (losses []string) {
	for _, m := range out.Omitted {
		revoked := false
		for _, r := range stored {
			e := entry(r, &m)
			revoked = revoked || e != nil && e.Revoked
		}
		if !revoked {
			losses = append(losses, "the admission of "+string(m.ID)+" (it may have been revoked; if not, it must join again)")
		}
	}
	return append(losses, out.Conflicts...)
}

// Lacks reports whether branch has facts that current lacks.
func Lacks(current, branch *member.Roster) bool { return Merge(current, branch, nil).Changed }

// Diverges reports whether the contents prove that next does not descend from prev.
func Diverges(next, prev *member.Roster) bool {
	return len(ahead(prev, next, signed)) > 0 || Lacks(next, prev)
}

// Renumbers reports whether a member of prev has another index in next.
func Renumbers(next, prev *member.Roster) bool {
	return slices.ContainsFunc(prev.Members, func(was member.Member) bool {
		is := entry(next, &was)
		return is != nil && !was.Revoked && is.Index != was.Index
	})
}

// WithRevocations returns current with the revocations of branch. It returns current itself if there are
// no further ones.
func WithRevocations(current, branch *member.Roster) *member.Roster {
	next := *current
	next.Members = slices.Clone(current.Members)
	out := Result{Roster: &next}
	if out.revoke(current, branch); !out.Changed {
		return current
	}
	return &next
}

// areSeparate reports whether the operators have split the swarm for good: each side has revoked members
// of the other, and only spare nodes belong to both. A merge would revoke everybody.
func areSeparate(a, b *member.Roster) bool {
	var onlyA, onlyB bool
	for i := range a.Members {
		x := &a.Members[i]
		if y := entry(b, x); y != nil && x.Labels[policy.SpareLabel] == "" {
			if !x.Revoked && !y.Revoked {
				return false
			}
			onlyA, onlyB = onlyA || !x.Revoked, onlyB || !y.Revoked
		}
	}
	return onlyA && onlyB
}

// IsFree reports whether the slot of m may be reused for a new member. The first slot never is, because
// its labels hold the choices of package policy.
func IsFree(m member.Member) bool { return m.Revoked && m.JoinedAt == 0 && m.Index != 0 }

// HasFreedSlots reports whether r or an ancestor is known to have freed the slot of a revoked member.
func HasFreedSlots(r *member.Roster) bool { return summary(r).freed > 0 }

// mayHaveReplaced reports whether r, which lacks m, may have revoked m, freed its slot by the given epoch,
// and reused the slot. Each of these steps takes an epoch.
func mayHaveReplaced(r *member.Roster, m *member.Member, freedBy uint64) bool {
	if int(m.Index) >= len(r.Members) || freedBy < m.JoinedAt+2 {
		return false
	}
	occupant := r.Members[m.Index]
	return IsFree(occupant) || occupant.JoinedAt >= m.JoinedAt+3 || r.Epoch < m.JoinedAt // a key rotation can restart the epochs
}

func (out *Result) revoke(current, branch *member.Roster) {
	freed := summary(branch).freed
	if freed <= summary(current).freed {
		freed = 0
	}
	for i := range out.Roster.Members {
		m := &out.Roster.Members[i]
		if theirs := entry(branch, m); !m.Revoked && (theirs != nil && theirs.Revoked || theirs == nil && mayHaveReplaced(branch, m, freed)) {
			m.Revoked, out.Revoked, out.Changed = true, append(out.Revoked, m.ID), true
		}
	}
}

// admit adds the members that only branch lists. It includes revoked ones, which an ancestor of branch
// would otherwise admit. Members keep their index if it is available.
func (out *Result) admit(current, branch *member.Roster) {
	next, horizon := out.Roster, summary(current).horizon
	shared := min(len(current.Members), len(branch.Members))
	for _, m := range slices.Concat(branch.Members[shared:], branch.Members[:shared]) {
		if IsFree(m) || entry(current, &m) != nil {
			continue
		}
		if mayHaveReplaced(current, &m, horizon) {
			if !m.Revoked {
				// Unless branch may be an ancestor, an operator's node must merge it, to report the omission.
				out.Omitted, out.Changed = append(out.Omitted, m), out.Changed || len(ahead(branch, current, signed)) > 0
			}
			continue
		}
		slot := int(m.Index)
		switch {
		case slot < len(next.Members) && IsFree(next.Members[slot]):
		case len(next.Members) < member.MaxMembers:
			slot, next.Members = len(next.Members), append(next.Members, m)
		default:
			slot = slices.IndexFunc(next.Members, IsFree)
		}
		if slot < 0 {
			out.Conflicts = append(out.Conflicts, "the admission of "+string(m.ID)+" (the member list is full)")
			continue
		}
		m.Index, m.JoinedAt = member.Index(slot), max(current.Epoch, branch.Epoch)+1
		next.Members[slot], out.Changed = m, true
	}
}

// makeNamesUnique leaves each name to its first member that is not revoked.
func (out *Result) makeNamesUnique() {
	taken := map[member.ID]bool{}
	for _, revoked := range []bool{false, true} {
		for i := range out.Roster.Members {
			m := &out.Roster.Members[i]
			if m.Revoked != revoked {
				continue
			}
			if name := m.ID; taken[name] {
				if m.ID = FreeName(out.Roster, name); !revoked {
					out.Conflicts = append(out.Conflicts, "the name "+string(name)+" of the member that is now "+string(m.ID))
				}
			}
			taken[m.ID] = true
		}
	}
}

// FreeName returns name, with a numeric suffix if a member of r has it.
func FreeName(r *member.Roster, name member.ID) member.ID {
	id := name
	for i := 2; slices.ContainsFunc(r.Members, func(m member.Member) bool { return m.ID == id }); i++ {
		id = member.ID(human.Clip(string(name), 27) + "-" + strconv.Itoa(i))
	}
	return id
}
