package verified

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

var stolenRobot, otherLaptop, newRobot = envelope.Key{1}, envelope.Key{2}, envelope.Key{3}

// withColleaguesRoster returns a member of a swarm with a robot and a second laptop, and a roster that it has
// not seen yet. That roster revokes both, and admits another robot.
func withColleaguesRoster(t *testing.T) (*laptop, *join.MetaReply) {
	l := newLaptop(t)
	base := l.successor(l.View().SignedRoster(), func(r *member.Roster) {
		r.Members = append(r.Members, member.Member{Index: 1, ID: "r1", Key: stolenRobot, JoinedAt: r.Epoch},
			member.Member{Index: 2, ID: "lee", Key: otherLaptop, Role: member.Operator, JoinedAt: r.Epoch})
	})
	require.NoError(t, l.pulls(&join.MetaReply{Roster: base.Sealed}))
	hers := l.successor(l.successor(base, func(*member.Roster) {}), func(r *member.Roster) {
		r.Members[1].Revoked, r.Members[2].Revoked = true, true
		r.Members = append(r.Members, member.Member{Index: 3, ID: "r3", Key: newRobot, JoinedAt: r.Epoch})
	})
	return l, &join.MetaReply{Roster: hers.Sealed}
}

func kindsOf(v *View) []DecisionKind {
	return lists.Map(v.Split.Discarded, func(d Discarded) DecisionKind { return d.Kind })
}

func TestARetiredKeyKeepsItsRevocationsButNotItsAdmissions(t *testing.T) {
	for name, first := range map[string]bool{"verified before the removal": true, "received afterwards": false} {
		l, hers := withColleaguesRoster(t)
		removal, key := l.replacesKey(*l.View(), false)
		sequence := []*join.MetaReply{removal, hers}
		if first {
			sequence = []*join.MetaReply{hers, removal}
		}
		for _, r := range sequence {
			require.NoError(t, l.pulls(r), name)
		}
		for range 2 {
			v := l.View()
			require.Nil(t, v.Member(stolenRobot), name)
			require.NotNil(t, v.Member(otherLaptop), "%s: the owners need their laptops", name)
			require.Nil(t, v.Member(newRobot), name)
			require.False(t, v.IsAdmittedBy(newRobot, hers), name)
			require.ElementsMatch(t, []DecisionKind{RevocationDecision, RosterDecision}, kindsOf(v), name)
			l.open(l.dir)
		}

		c := trust.Change{Keyring: l.View().Trust.Keyring(), RenewRoot: true}
		require.True(t, c.Distrust("ana"))
		require.NoError(t, l.process(offer{own: true, reply: &join.MetaReply{Trust: l.signsChange(l.View().Trust, c, key).Encode()}}))
		require.NotNil(t, l.View().Member(stolenRobot), "%s: the key has turned out to be stolen", name)
		require.Error(t, l.pulls(hers), name)
	}
}

func TestAKeyThatWasRetiredLongAgoRevokesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, hers := withColleaguesRoster(t)
		removal, _ := l.replacesKey(*l.View(), false)
		require.NoError(t, l.pulls(removal))
		time.Sleep(retiredKeyLifetime + time.Second)
		require.Error(t, l.pulls(hers))
		require.NotNil(t, l.View().Member(stolenRobot))
		require.Contains(t, kindsOf(l.View()), RevocationDecision)
	})
}
