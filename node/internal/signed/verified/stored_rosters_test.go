package verified

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// The owner who removes the stolen key knows neither roster.
func TestARevocationOutlastsAStolenKeyThatHasSignedALaterRoster(t *testing.T) {
	x := newTheft(t)
	add := func(key envelope.Key, revoked bool) func(*member.Roster) {
		return func(r *member.Roster) {
			r.Members = append(r.Members, member.Member{Index: member.Index(len(r.Members)), ID: member.ID(key.Short()), Key: key, JoinedAt: r.Epoch, Revoked: revoked})
		}
	}
	revoked, thiefs, unpublished := envelope.Key{1}, envelope.Key{2}, envelope.Key{3}
	honest := x.successor(x.successor(x.View().SignedRoster(), add(envelope.Key{4}, false)), add(revoked, true))
	_, err := x.docs.Put(join.RosterDocument, x.successor(honest, add(unpublished, false)).Sealed)
	require.NoError(t, err)
	later := (&laptop{t: t, key: x.thief}).successor(honest, add(thiefs, false))
	for _, r := range []SignedRoster{honest, later} {
		require.NoError(t, x.pulls(&join.MetaReply{Roster: r.Sealed}))
	}

	require.NoError(t, x.pulls(x.without))
	x.goesBy(x.without)
	require.Len(t, x.View().Split.Rosters, 1)
	require.Equal(t, honest.Ref, x.View().Split.Rosters[0].Ref)
	require.Len(t, x.View().Split.Discarded, 1)
	require.Contains(t, x.View().Split.Discarded[0].Detail, "the admission of "+thiefs.Short()+", because", "only the thief's change is lost")
}
