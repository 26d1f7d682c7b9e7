package admin

import (
	"context"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// A roster has member.MaxMembers places. What a generation decides names members by their
// place, so that one who was revoked keeps it until the next generation begins. Then its
// JoinedAt becomes 0, and the place goes to somebody new.

// free reports whether the place of m may be given to somebody else.
func free(m *member.Member) bool { return m.Revoked && m.JoinedAt == 0 }

// takePlace finds a place in a roster that is being made, and empties it.
func takePlace(r *member.Roster) (member.Index, bool) {
	for i := range r.Members {
		if free(&r.Members[i]) {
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

// freePlaces frees those of revoked members; a generation has just begun.
func (ad *Service) freePlaces(ctx context.Context, v *verified.View) error {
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

// placesLeft is how many can join before the next generation.
func placesLeft(r *member.Roster) int {
	left := member.MaxMembers - len(r.Members)
	for i := range r.Members {
		if free(&r.Members[i]) {
			left++
		}
	}
	return left
}
