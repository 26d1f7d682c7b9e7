package verified

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestAViewFindsTheMembersOfItsOwnRoster(t *testing.T) {
	a, b, c := envelope.Key{1, 1}, envelope.Key{1, 2}, envelope.Key{2}
	first := &member.Roster{Members: []member.Member{{Key: a}, {Key: b}}}
	second := &member.Roster{Members: []member.Member{{Key: a, Revoked: true}, {Key: b}, {Key: c}}}
	var k Keeper
	for _, r := range []*member.Roster{first, first, second} {
		k.SetView(View{Roster: r})
		for _, key := range []envelope.Key{a, b, c, {1, 3}} {
			require.Same(t, r.ByKey(key), k.View().Member(key))
			changed := *k.View()
			changed.Roster = second
			require.Same(t, second.ByKey(key), changed.Member(key), "a copy with another roster")
		}
	}
}
