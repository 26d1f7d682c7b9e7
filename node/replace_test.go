package node

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
)

// However long the name, and whether the old place is free or not, each computer gets another place
// and each name stands once.
func TestAReplacedComputerGivesUpItsName(t *testing.T) {
	for _, id := range []member.ID{"r07", member.ID(strings.Repeat("r", 32))} {
		r := &member.Roster{Format: member.RosterFormat, Swarm: "orchard", Epoch: 1, Members: []member.Member{{ID: id, Key: envelope.Key{1}}}}
		for i := range 12 {
			old := entryOf(r, id)
			old.Revoked, old.JoinedAt = true, uint64(i%3) // 0: freed by a new start
			was := *old
			place, former, ok := succeed(r, id)
			require.True(t, ok)
			require.NotEqual(t, was.Index, place)
			was.ID = former
			require.Equal(t, was, r.Members[was.Index])
			r.Members[place] = member.Member{Index: place, ID: freeName(r, string(id)), Key: envelope.Key{2, byte(i)}}
			require.Equal(t, id, r.Members[place].ID)
			require.NoError(t, r.Check())
			_, err := replaceable(r, former)
			require.ErrorContains(t, err, "has been replaced")
		}
	}
}

func TestANewComputerIsNotAccusedForTheOld(t *testing.T) {
	old, fresh := member.Member{ID: "r07", Key: envelope.Key{1}}, member.Member{Index: 1, ID: "r07", Key: envelope.Key{2}}
	before := &member.Roster{Members: []member.Member{old}}
	after := &member.Roster{Members: []member.Member{{ID: "r07.old", Key: old.Key, Revoked: true}, fresh}}
	for _, text := range []string{"its key", "its key (" + old.Key.Short() + ")"} {
		require.True(t, stillAccused(before, Event{Member: "r07", Text: text}), text)
		require.False(t, stillAccused(after, Event{Member: "r07", Text: text}), text)
	}
	require.True(t, stillAccused(after, Event{Member: "r07", Text: "its key (" + fresh.Key.Short() + ")"}))
}
