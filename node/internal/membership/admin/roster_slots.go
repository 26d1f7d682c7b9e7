package admin

import (
	"context"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// A roster has member.MaxMembers slots. A generation's decisions refer to members by slot index, so
// a revoked member keeps its slot until the next generation starts. Its JoinedAt is then set to 0,
// and the slot can be reused.

// isFreeSlot reports whether m's position (slot) in the roster may be reused for a new member. The
// first slot is never reused, because its labels hold the choices of package policy.
func isFreeSlot(m *member.Member) bool { return m.Revoked && m.JoinedAt == 0 && m.Index != 0 }

// allocateSlot finds a free position (slot) in a draft roster, clears that position and returns its
// index. It returns false if the roster is full.
func allocateSlot(r *member.Roster) (member.Index, bool) {
	for i := range r.Members {
		if isFreeSlot(&r.Members[i]) {
			r.Members[i] = member.Member{Index: member.Index(i)}
			return member.Index(i), true
		}
	}
	if len(r.Members) >= member.MaxMembers {
		return 0, false
	}
	r.Members = append(r.Members, member.Member{Index: member.Index(len(r.Members))})
	return member.Index(len(r.Members) - 1), true
}

// freeSlots makes the roster positions (slots) of revoked members available for reuse. Call it only
// right after a new generation has started.
func (ad *Service) freeSlots(ctx context.Context, v *verified.View) error {
	next, freed := nextRoster(v.Roster), false
	for i := range next.Members {
		if m := &next.Members[i]; m.Revoked && m.JoinedAt != 0 && !v.Electorate.Has(m.Index) {
			m.JoinedAt, freed = 0, true
		}
	}
	if !freed {
		return nil
	}
	return ad.SignRoster(ctx, v, next)
}

// slotsLeft returns how many members can still join in this generation.
func slotsLeft(r *member.Roster) int {
	left := member.MaxMembers - len(r.Members)
	for i := range r.Members {
		if isFreeSlot(&r.Members[i]) {
			left++
		}
	}
	return left
}
