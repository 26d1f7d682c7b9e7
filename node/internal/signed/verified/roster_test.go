package verified

import (
	"errors"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/join"
)

// rivalRosters returns two successors of the laptop's roster, and applies an order that names the winner.
// Only the loser lists r1.
func (l *laptop) rivalRosters() (winner, loser SignedRoster) {
	base := l.View().SignedRoster()
	winner = l.successor(base, func(r *member.Roster) { rostermerge.Stamp(r, base.Roster, 0, false) })
	loser = l.successor(base, func(r *member.Roster) {
		r.Members = append(r.Members, member.Member{Index: 1, ID: "r1", Key: envelope.Key{1}, JoinedAt: r.Epoch})
	})
	require.NoError(l.t, l.pulls(l.ordered(func(o *order.Order) { o.Roster = winner.Ref })))
	return winner, loser
}

func TestANodeKeepsALosingRosterOnlyIfTheWinnerLacksIt(t *testing.T) {
	for _, self := range []member.ID{"op", "r1"} {
		for _, sequence := range [][2]int{{0, 1}, {1, 0}} {
			l := newLaptop(t)
			winner, loser := l.rivalRosters()
			l.state.Key = loser.ByID(self).Key
			for _, i := range sequence {
				require.NoError(t, l.pulls(&join.MetaReply{Roster: []SignedRoster{winner, loser}[i].Sealed}))
			}
			want := map[member.ID]SignedRoster{"op": winner, "r1": loser}[self]
			require.Equal(t, want.Ref, l.View().RosterRef, "%s, %v", self, sequence)
		}
	}
}

func TestARemovedNodeDoesNotReturnToARosterThatListsIt(t *testing.T) {
	l := newLaptop(t)
	l.state.Key = envelope.Key{1}
	listed := l.successor(l.View().SignedRoster(), func(r *member.Roster) {
		r.Members = append(r.Members, member.Member{Index: 1, ID: "r1", Key: l.state.Key, JoinedAt: r.Epoch})
	})
	reused := l.successor(listed, func(r *member.Roster) {
		r.Epoch += 2 // the revocation, and the release of the slot
		r.Members[1] = member.Member{Index: 1, ID: "r2", Key: envelope.Key{2}, JoinedAt: r.Epoch}
	})
	for _, r := range []SignedRoster{reused, listed} {
		require.NoError(t, l.pulls(&join.MetaReply{Roster: r.Sealed}))
		require.Equal(t, reused.Ref, l.View().RosterRef)
	}
}

// A roster that is fetched by its digest arrives in the document store, and not in an offer.
func TestTheOrderedRosterIsAdoptedFromTheStore(t *testing.T) {
	l := newLaptop(t)
	was := l.View().RosterRef
	winner, _ := l.rivalRosters()
	require.True(t, l.View().Split.RosterUnchecked)

	mustPut(t, l.docs, join.RosterDocument, winner.Sealed)
	path := l.dir.Path("roster")
	require.NoError(t, errors.Join(os.Remove(path), os.Mkdir(path, 0o700)))
	require.Error(t, l.pulls(&join.MetaReply{}), "the roster cannot be written")
	require.Equal(t, was, l.View().RosterRef)

	require.NoError(t, os.Remove(path))
	require.NoError(t, l.pulls(&join.MetaReply{}))
	require.Equal(t, winner.Ref, l.View().RosterRef)
	require.False(t, l.View().Split.RosterUnchecked)
}

func TestADescendantOfTheOrderedRosterNeedsNoCheck(t *testing.T) {
	l := newLaptop(t)
	winner, _ := l.rivalRosters()
	require.NoError(t, l.pulls(&join.MetaReply{Roster: l.successor(winner, func(*member.Roster) {}).Sealed}))
	require.False(t, l.View().Split.RosterUnchecked)
}

// The ancestors of a branch would otherwise fill the table, which then refuses further branches.
func TestABranchReplacesItsAncestors(t *testing.T) {
	for _, sequence := range [][2]int{{0, 1}, {1, 0}} {
		l := newLaptop(t)
		winner, first := l.rivalRosters()
		second := l.successor(first, func(r *member.Roster) { r.Members[1].Revoked = true })
		require.NoError(t, l.pulls(&join.MetaReply{Roster: winner.Sealed}))
		for _, i := range sequence {
			require.NoError(t, l.pulls(&join.MetaReply{Roster: []SignedRoster{first, second}[i].Sealed}))
		}
		require.Len(t, l.View().Split.Rosters, 1, sequence)
		require.Equal(t, second.Ref, l.View().Split.Rosters[0].Ref)
	}
}
