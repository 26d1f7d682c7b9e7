package admin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// Each computer gets a new slot and all names stay unique, for any name length and whether or not
// the old slot is free.
func TestReplacedComputerReleasesItsName(t *testing.T) {
	for _, id := range []member.ID{"r07", member.ID(strings.Repeat("r", 32))} {
		r := &member.Roster{Format: member.RosterFormat, Swarm: "orchard", Epoch: 1, Members: []member.Member{{ID: id, Key: envelope.Key{1}}}}
		for i := range 12 {
			old := verified.RosterEntry(r, id)
			old.Revoked, old.JoinedAt = true, uint64(i%3) // 0 means freed by a re-bootstrap
			was := *old
			place, former, ok := allocateReplacementSlot(r, id)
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

func TestPolicyOutlastsTheFirstMember(t *testing.T) {
	r := &member.Roster{Members: []member.Member{{ID: "op", Role: member.Operator, Revoked: true}, {Index: 1, Revoked: true}}}
	want := policy.Policy{FixedVoters: true, IntermittentPower: true}
	want.Store(r.Members)
	slot, ok := allocateSlot(r)
	require.True(t, ok)
	require.EqualValues(t, 1, slot)
	require.Equal(t, want, policy.Of(r))
}
