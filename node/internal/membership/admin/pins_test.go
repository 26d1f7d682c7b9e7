package admin

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

func TestExtraPinsNeedEveryMemberToReadThem(t *testing.T) {
	const now, old = feature.ExtraPins, feature.ExtraPins - 1
	for _, c := range []struct {
		swarm         uint
		robot, laptop uint8 // 0 is unknown
		want          string
	}{
		{now, now, now, ""}, {now, now, 0, ""},
		{old, now, now, "starling swarm upgrade"}, {now, old, now, "on r1 "}, {now, 0, now, "on r1 "}, {now, now, old, "on ana "},
	} {
		v := &verified.View{Order: &order.Order{Level: c.swarm}, Roster: &member.Roster{Members: []member.Member{
			{ID: "op", Role: member.Operator}, {Index: 1, ID: "r1"}, {Index: 2, ID: "ana", Role: member.Operator}, {Index: 3, ID: "gone", Revoked: true},
		}}}
		var robot, laptop gossip.Member
		robot.Meta.Level, laptop.Meta.Level = c.robot, c.laptop
		err := checkExtraPins(v, map[member.Index]gossip.Member{1: robot, 2: laptop}, "r1")
		if c.want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.want)
		}
	}
}

func TestAnOlderRobotCannotJoinARosterWithExtraPins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		invite, joinFirst := inviteRobot(t, ad, envelope.Key{1})
		require.Equal(t, join.None, joinFirst())
		next := nextRoster(ad.Cluster.View().Roster)
		labels := map[string]string{member.PinLabel("app"): "1.0 -"}
		for i := range member.MaxLabels {
			labels[fmt.Sprint("l", i)] = "x"
		}
		next.Members[1].Labels = labels
		require.NoError(t, ad.SignRoster(t.Context(), ad.Cluster.View(), next))
		for i, want := range []join.Refusal{join.TooOld, join.None} { // the robot is updated, and uses the invite again
			q, err := invite.Request(envelope.Key{2}, "r2", "linux/arm64", uint(feature.ExtraPins-1+i))
			require.NoError(t, err)
			r, err := ad.admit(t.Context(), ad.Cluster.View(), joinJob{request: q, robot: envelope.Key{2}})
			require.NoError(t, err)
			require.Equal(t, want, r.Refusal)
		}
	})
}
