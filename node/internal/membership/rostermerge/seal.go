package rostermerge

import (
	"errors"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
)

// An Origin is the way in which a roster comes about.
type Origin int

const (
	// NodeChange is a change that an operator's node signs.
	NodeChange Origin = iota
	// NodeMerge is a merge that an operator's node signs.
	NodeMerge
	// Command is a change of keys or an enrollment, which a command signs and any member may publish.
	Command
)

// Seal stamps and checks next, the successor of prev, and returns its unsigned envelope. Every roster but a
// swarm's first must be sealed here: without a stamp, a merge must assume that the roster has erased members.
//
// node is the key of the signer's own node. It is zero if a command has none.
func Seal(next, prev *member.Roster, node envelope.Key, origin Origin) (*envelope.Envelope, error) {
	if m := stampHolder(next, node); m != nil {
		// Only the node itself may advance its epoch of edits, or its concurrent edits would look merged.
		Stamp(next, prev, m.Index, origin != NodeChange || m.Key != node)
	}
	if origin == Command {
		clamp(next)
	}
	if err := errors.Join(next.Check(), envelope.Fits(envelope.Roster, next)); err != nil {
		return nil, err
	}
	return envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(next.Swarm), next), nil
}

// stampHolder returns the entry that gets the stamp: that of node, or else of an operator's node, or else of
// any member. It returns nil if none has room for the label.
func stampHolder(r *member.Roster, node envelope.Key) *member.Member {
	for _, suits := range []func(member.Member) bool{
		func(m member.Member) bool { return m.Key == node },
		func(m member.Member) bool { return !m.Revoked && m.Role == member.Operator },
		func(m member.Member) bool { return !m.Revoked },
	} {
		if i := slices.IndexFunc(r.Members, func(m member.Member) bool { return suits(m) && hasRoomForStamp(&m) }); i >= 0 {
			return &r.Members[i]
		}
	}
	return nil
}

func hasRoomForStamp(m *member.Member) bool {
	return m.Labels[policy.EpochsLabel] != "" || len(m.Labels) < member.MaxLabels
}
