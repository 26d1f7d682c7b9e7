package admin

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/order/ordertest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

func TestJoinResponseWaitsForTheDecidedRoster(t *testing.T) {
	robot, other := envelope.KeyOf(clustertest.Key(1)), envelope.KeyOf(clustertest.Key(2))
	ref := func(epoch uint64, name string) order.RosterRef {
		return order.RosterRef{Epoch: epoch, Digest: manifest.Sum([]byte(name))}
	}
	// mine contains the robot at another index than the operator first assigned.
	mine := verified.View{RosterRef: ref(5, "mine"), Roster: &member.Roster{Members: []member.Member{{Index: 0, ID: "op", Key: other}, {Index: 1, ID: "r-2", Key: robot}}}}
	theirs := verified.View{RosterRef: ref(5, "theirs"), Roster: &member.Roster{Members: []member.Member{{Index: 0, ID: "op", Key: other}}}}
	ordered := func(v verified.View, r order.RosterRef) verified.View {
		v.Order = &order.Order{Roster: r}
		return v
	}
	newer := mine
	newer.RosterRef = ref(6, "newer")
	accepted := join.Reply{Format: 1, Index: 9, ID: "r"}
	for _, c := range []struct {
		name  string
		views []verified.View // one per second
		given join.Reply
		want  join.Refusal
		took  time.Duration
	}{
		{"before the first generation, at once", []verified.View{mine}, accepted, join.None, 0},
		{"known already", []verified.View{ordered(mine, ref(5, "mine"))}, accepted, join.None, 0},
		{"known after a while", []verified.View{ordered(mine, ref(4, "old")), ordered(mine, ref(4, "old")), ordered(mine, ref(5, "mine"))}, accepted, join.None, 2 * time.Second},
		{"a newer roster is on its way already", []verified.View{ordered(mine, ref(4, "old")), ordered(newer, ref(5, "mine"))}, accepted, join.None, time.Second},
		{"never known", []verified.View{ordered(mine, ref(4, "old"))}, accepted, join.Wait, 5 * time.Second},
		{"another roster of that epoch is the swarm's", []verified.View{ordered(mine, ref(4, "old")), ordered(mine, ref(5, "theirs")), ordered(theirs, ref(5, "theirs"))}, accepted, join.Wait, 2 * time.Second},
		{"refused", []verified.View{theirs}, join.Reply{Refusal: join.UsedUp}, join.UsedUp, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := New(Config{Cluster: clustertest.State(t, &verified.View{})})
				n.Cluster.Keeper.SetView(c.views[0])
				go func() {
					for _, v := range c.views[1:] {
						time.Sleep(time.Second) // virtual time
						n.Cluster.Keeper.SetView(v)
					}
				}()
				began := time.Now()
				r := n.awaitAdmission(t.Context(), robot, c.given)
				require.Equal(t, c.want, r.Refusal)
				require.Equal(t, c.took, time.Since(began))
				if c.want == join.None {
					require.Equal(t, member.Index(1), r.Index, "what the roster says now")
					require.Equal(t, member.ID("r-2"), r.ID)
				}
			})
		})
	}
}

func TestRefusalsAreBoundedUnderAnyName(t *testing.T) {
	ad := New(Config{Cluster: clustertest.State(t, &verified.View{}), History: clustertest.History(t)})
	for i := range 2 * maxRefusals {
		ad.recordRefusal(fmt.Sprintf("r%d", i), join.UsedUp)
	}
	require.Len(t, ad.History.All(), maxRefusals)
}

// In a large swarm, the local roster is usually newer than the decided one.
func TestLargeSwarmAdmitsTheRobotsOfTheDecidedRoster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		ad.Cluster.LargeFrom = 1
		admitRobots(t, ad, clustertest.Robot)
		v := ad.Cluster.View()
		voters := ordertest.Begin(ad.Signer(), v.Roles(), order.Order{Swarm: v.Swarm, Generation: 1, Roster: v.RosterRef, Trust: v.Trust.Ref()}, "first")
		require.NoError(t, ad.Cluster.Keeper.Offer(t.Context(), &join.MetaReply{Genesis: voters.Sealed.Encode()}))
		admitRobots(t, ad, clustertest.Base)

		began := time.Now()
		require.Equal(t, join.Reply{Index: 1, ID: "r1", Roster: v.RosterRef.Digest}, ad.awaitAdmission(t.Context(), clustertest.Robot, join.Reply{}))
		require.Equal(t, join.Wait, ad.awaitAdmission(t.Context(), clustertest.Base, join.Reply{}).Refusal)
		require.Zero(t, time.Since(began), "other robots need the connection")
	})
}
