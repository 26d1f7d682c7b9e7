package admin

import (
	"crypto/ed25519"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/order/ordertest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// runLaptop runs the operator's node of a new swarm, without a network. Call it in a synctest bubble.
func runLaptop(t *testing.T) *Service {
	keys, dir := []ed25519.PrivateKey{clustertest.Key(1)}, statedir.Dir(t.TempDir())
	public := []envelope.Key{envelope.KeyOf(keys[0])}
	b, err := trust.Init(public, 1, public, trust.Signers{Owner: keys, Operator: keys}, time.Now())
	require.NoError(t, err)
	require.NoError(t, verified.InitSwarm(string(dir), "orchard", "op", b, keys[0]))
	c := cluster.New(dir, "lan", cluster.Profiles["lan"])
	c.PrivateKey, err = dir.Key()
	require.NoError(t, err)
	m, err := dir.Membership()
	require.NoError(t, err)
	c.Keeper, err = verified.Open(dir, m, c.Key(), clustertest.Log)
	require.NoError(t, err)
	c.Keeper.SetPullInterval(c.Timing.Pull)
	go func() { require.NoError(t, c.Keeper.Run(t.Context())) }()
	ad := New(Config{Cluster: c, History: clustertest.History(t), Log: clustertest.Log})
	require.NoError(t, ad.Open(keys[0]))
	return ad
}

// inviteRobot returns a new invite, and a function with which the robot uses it.
func inviteRobot(t *testing.T, ad *Service, robot envelope.Key) (*join.Invite, func() join.Refusal) {
	invite, err := ad.newInvite(ad.Cluster.View(), model.InviteRequest{Uses: 2, Addresses: []string{"127.0.0.1:7947"}})
	require.NoError(t, err)
	require.NoError(t, ad.Book.Add(invite))
	return invite, func() join.Refusal {
		q, err := invite.Request(robot, "r1", "linux/arm64", order.Level)
		require.NoError(t, err)
		r, err := ad.admit(t.Context(), ad.Cluster.View(), joinJob{request: q, robot: robot})
		require.NoError(t, err)
		require.Equal(t, r.Refusal == join.None, ad.Cluster.View().Member(robot) != nil)
		return r.Refusal
	}
}

func TestRevocationReplacesTheGossipKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		_, use := inviteRobot(t, ad, clustertest.Robot)
		require.Equal(t, join.None, use())
		old := ad.Cluster.View().GossipKeys[0]
		require.NoError(t, ad.revoke(t.Context(), ad.Cluster.View(), 1))
		require.Nil(t, ad.Cluster.View().Member(clustertest.Robot))

		time.Sleep(91 * time.Second)
		keys := ad.Cluster.View().KeysInUse
		require.NotEqual(t, old, keys[0], "the key that encrypts")
		require.NotEqual(t, make([]byte, gossip.KeyBytes), keys[0])
		time.Sleep(3 * time.Minute)
		require.Equal(t, keys[:1], ad.Cluster.View().KeysInUse)
	})
}

func TestARevokedRobotCannotJoinAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		invite, use := inviteRobot(t, ad, clustertest.Robot)
		require.Equal(t, join.None, use())
		require.NoError(t, ad.revoke(t.Context(), ad.Cluster.View(), 1))
		require.Equal(t, join.KeyInUse, use())

		// After a re-bootstrap, a new member takes the robot's entry.
		v := ad.Cluster.View()
		voters := ordertest.Begin(ad.Signer(), v.Roles(), order.Order{Swarm: v.Swarm, Generation: 2, Roster: v.RosterRef, Trust: v.Trust.Ref()}, "again")
		require.NoError(t, ad.Cluster.Keeper.Offer(t.Context(), &join.MetaReply{Genesis: voters.Sealed.Encode()}))
		require.NoError(t, ad.freeSlots(t.Context(), ad.Cluster.View()))
		_, useOther := inviteRobot(t, ad, clustertest.Base)
		require.Equal(t, join.None, useOther())
		require.Len(t, ad.Cluster.View().Roster.Members, 2)
		require.Equal(t, join.KeyInUse, use())

		time.Sleep(time.Until(invite.Expires) + time.Second)
		require.Equal(t, join.ExpiredAt, use())
		_, err := ad.Book.Withdraw(t.Context(), invite.ID, time.Now())
		require.NoError(t, err)
		require.Equal(t, join.Withdrawn.Sent(), use())
	})
}

func TestJoiningNeedsTheSecretOfAValidInvite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		invite, use := inviteRobot(t, ad, clustertest.Robot)
		invite.Token[0]++
		require.Equal(t, join.Unknown, use())
		invite.Token[0]--
		time.Sleep(model.DefaultInviteLife + time.Second)
		require.Equal(t, join.ExpiredAt, use())
	})
}

func TestAnInviteLastsAtMostThirtyDays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		for seconds, want := range map[int64]error{30 * 24 * 3600: nil, 30*24*3600 + 1: nodeerr.ErrRequest} {
			_, err := ad.newInvite(ad.Cluster.View(), model.InviteRequest{Seconds: seconds, Addresses: []string{"127.0.0.1:7947"}})
			require.ErrorIs(t, err, want)
		}
	})
}
