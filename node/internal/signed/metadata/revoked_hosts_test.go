package metadata

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestRevokedHostIsIgnoredUntilItsKeyIsDroppedOrAMemberJoins(t *testing.T) {
	view := func(keys int, revoked ...bool) *verified.View {
		v := &verified.View{}
		v.Roster, v.KeysInUse, v.GossipKey = &member.Roster{GossipKey: 2}, make([][]byte, keys), 2
		for i, r := range revoked {
			v.Roster.Members = append(v.Roster.Members, member.Member{Index: member.Index(i), Key: envelope.Key{byte(i + 1)}, Revoked: r})
		}
		return v
	}
	hostOf := func(i member.Index) string { return fmt.Sprint("10.0.0.", i) }
	revoked := view(2, false, true)
	hosts := revokedHosts(nil).after(view(1, false, false).Roster, revoked, hostOf)
	require.Equal(t, revokedHosts{"10.0.0.1"}, hosts)
	require.Equal(t, hosts, hosts.after(revoked.Roster, view(2, false, true), hostOf), "after another change of the roster")
	require.Empty(t, hosts.after(revoked.Roster, view(1, false, true), hostOf), "after the rotation")
	require.Empty(t, hosts.after(revoked.Roster, view(2, false, true, false), hostOf), "after a join")
}
