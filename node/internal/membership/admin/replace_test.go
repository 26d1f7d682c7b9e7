package admin

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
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

func TestOnlyRobotsAndBaseStationsAreReplaceable(t *testing.T) {
	r := clustertest.Mixed(t).View().Roster
	for id, want := range map[member.ID]error{"robot": nil, "base": nil, "person": nodeerr.ErrRequest, "job": nodeerr.ErrRequest, "r99": nodeerr.ErrNoMember} {
		_, err := replaceable(r, id)
		require.ErrorIs(t, err, want, id)
	}
}

func TestReplacementInheritsNoPlatformAndNoPin(t *testing.T) {
	old := map[string]string{"model": "mk1", member.PlatformLabel: "linux/arm", member.PinLabel("app"): "1.0"}
	require.Equal(t, map[string]string{"model": "mk1"}, inheritedLabels(old))
}

// The swarm would wait for an unmarked spare, which stays offline.
func TestAddedOperatorIsASpareOnlyOnRequest(t *testing.T) {
	r := &member.Roster{Format: member.RosterFormat, Swarm: "orchard", Epoch: 1, Members: []member.Member{{ID: "op", Role: member.Operator, Key: clustertest.Job}}}
	for _, spare := range []bool{false, true} {
		next, err := WithOperator(r, manifest.Sum(nil), clustertest.Person, spare)
		require.NoError(t, err)
		require.Equal(t, spare, cluster.IsSpare(next.ByKey(clustertest.Person)))
		require.Equal(t, member.ID("op-2"), next.ByKey(clustertest.Person).ID)
	}
}

func TestOnlyAValidReplacementRevokesTheRobot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		ad.NodeByID = func(member.ID) (*model.NodeView, error) { return &model.NodeView{}, nil }
		ad.Disconnect = func(envelope.Key) {}
		admitRobots(t, ad, clustertest.Robot)
		serveJobs(t, ad)
		_, err := ad.Replace(t.Context(), "r1", model.ReplaceRequest{Addresses: []string{"no port"}})
		require.ErrorContains(t, err, "invalid address")
		require.NotNil(t, ad.Cluster.View().Member(clustertest.Robot))

		for _, first := range []bool{true, false} {
			out, err := ad.Replace(t.Context(), "r1", model.ReplaceRequest{Addresses: []string{"laptop:7947"}})
			require.NoError(t, err)
			require.Equal(t, first, out.Revoked != nil)
			require.Nil(t, ad.Cluster.View().Member(clustertest.Robot))
		}
	})
}
