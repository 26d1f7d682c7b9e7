package rostermerge

import (
	"slices"

	"github.com/starling-swarm/starling/gossip/member"
)

// RevocationsOf returns a branch of current whose only facts are the revocations of the roster r. It leaves
// out those of operators' nodes, which the owners need to declare the key of r stolen.
func RevocationsOf(current, r *member.Roster) *member.Roster {
	next := *current
	next.Members = slices.Clone(current.Members)
	for i, m := range Merge(current, r, nil).Roster.Members {
		switch {
		case !m.Revoked || IsFree(m) || m.Role == member.Operator:
		case i < len(current.Members) && current.Members[i].Key == m.Key:
			next.Members[i].Revoked = true
		default: // an ancestor of r would otherwise admit it
			next.Members = append(next.Members, *Entry(r, m.Key))
		}
	}
	return &next
}
