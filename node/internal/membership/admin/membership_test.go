package admin

import (
	"context"
	"crypto/ed25519"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/order/ordertest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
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

func TestRevocationPromisesNoReplacementWithoutAQuorum(t *testing.T) {
	for voters, lost := range map[int]bool{1: true, 2: true, 3: false, 4: false} {
		require.Equal(t, lost, strings.Contains(describeLostVoter(voters), "starling voters set"), voters)
	}
}

func TestARevocationInAnOutdatedRosterFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		admitRobots(t, ad, clustertest.Robot)
		outdated := ad.Cluster.View()
		admitRobots(t, ad, clustertest.Base)
		require.ErrorIs(t, ad.revoke(t.Context(), outdated, 1), verified.ErrOvertaken)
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
		freed := ad.Cluster.View()
		require.NoError(t, ad.freeSlots(t.Context(), freed))
		require.Equal(t, freed.RosterRef, ad.Cluster.View().RosterRef, "no entry is left to free")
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

// The swarm's decisions refer to members by index, so a new member would inherit a voter's seat.
func TestOnlyTheSlotsOfRevokedNonVotersAreFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		admitRobots(t, ad, clustertest.Robot, clustertest.Base, clustertest.Stranger)
		for _, i := range []member.Index{1, 2} {
			require.NoError(t, ad.revoke(t.Context(), ad.Cluster.View(), i))
		}
		v := *ad.Cluster.View()
		v.Electorate = &order.Electorate{Voters: []order.Voter{{Member: 1}}}
		require.NoError(t, ad.freeSlots(t.Context(), &v))
		for _, m := range ad.Cluster.View().Roster.Members[1:] {
			require.Equal(t, m.Index == 2, m.JoinedAt == 0, m.Index)
		}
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

func TestAnInviteLastsAtMostAYear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		for seconds, want := range map[int64]error{366 * 24 * 3600: nil, 366*24*3600 + 1: nodeerr.ErrRequest} {
			_, err := ad.newInvite(ad.Cluster.View(), model.InviteRequest{Seconds: seconds, Addresses: []string{"127.0.0.1:7947"}})
			require.ErrorIs(t, err, want)
		}
	})
}

// admitRobots admits one robot for each key.
func admitRobots(t *testing.T, ad *Service, robots ...envelope.Key) {
	for _, robot := range robots {
		_, use := inviteRobot(t, ad, robot)
		require.Equal(t, join.None, use())
	}
}

// serveJobs marks the node as ready, and runs the functions that are passed to Do.
func serveJobs(t *testing.T, ad *Service) {
	ad.Cluster.OperatorNode = true
	ad.Cluster.MarkReady()
	go func() {
		for {
			select {
			case j := <-ad.jobs:
				j.done <- j.do(t.Context(), ad.Cluster.View())
			case <-t.Context().Done():
				return
			}
		}
	}()
}

func TestInvalidInvitesAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		own := []string{"laptop:7947"}
		ad.InviteAddresses = func(*verified.View) []string { return own }
		create := func(r model.InviteRequest) error {
			_, err := ad.newInvite(ad.Cluster.View(), r)
			return err
		}
		invite, err := ad.newInvite(ad.Cluster.View(), model.InviteRequest{Role: "base"})
		require.NoError(t, err)
		require.Equal(t, own, invite.Addrs)
		require.Equal(t, member.Base, invite.Role)

		require.ErrorContains(t, create(model.InviteRequest{Role: "operator"}), "invalid role")
		require.ErrorContains(t, create(model.InviteRequest{Seconds: -1}), "invalid invite lifetime")
		reserved := []member.Member{{}}
		policy.Policy{FixedVoters: true}.Store(reserved)
		require.ErrorContains(t, create(model.InviteRequest{Labels: reserved[0].Labels}), "is reserved")
		for _, addr := range []string{"laptop", "laptop:0", "laptop:65536", ":7947", "lee@laptop:7947"} {
			require.ErrorContains(t, create(model.InviteRequest{Addresses: []string{addr}}), "invalid address", addr)
		}
		own = nil
		require.ErrorContains(t, create(model.InviteRequest{}), "no network connection")
	})
}

func TestEachRobotGetsOneEntryAndItsOwnName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		_, use := inviteRobot(t, ad, clustertest.Robot)
		require.Equal(t, join.None, use())
		require.Equal(t, join.None, use(), "the first response was lost")
		admitRobots(t, ad, clustertest.Base)
		require.Len(t, ad.Cluster.View().Roster.Members, 3)
		var kinds []string
		for _, e := range ad.History.All() {
			kinds = append(kinds, e.Kind)
		}
		require.Equal(t, []string{"joined", "joined", "name-taken"}, kinds)

		invite, use := inviteRobot(t, ad, clustertest.Stranger)
		_, err := ad.Book.AddReplacing(invite, "r1", time.Now())
		require.NoError(t, err)
		require.Equal(t, join.UsedUp, use(), "the name belongs to a member that is not revoked")
	})
}

func TestRevocationWarnsOnlyAboutAUsableInvite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		invite, use := inviteRobot(t, ad, clustertest.Robot)
		require.Equal(t, join.None, use())
		require.Contains(t, ad.inviteWarning(clustertest.Robot), invite.ID)
		require.Empty(t, ad.inviteWarning(clustertest.Base))
		time.Sleep(model.DefaultInviteLife + time.Second)
		require.Empty(t, ad.inviteWarning(clustertest.Robot))
	})
}

// A revoked robot knows the gossip keys of the laptop that has not revoked it.
func TestMergeReplacesAGossipKeyThatARevokedRobotKnows(t *testing.T) {
	for name, c := range map[string]struct {
		ours   []member.Index // the revocations on this laptop; the other laptop revokes member 1
		rekeys bool
	}{
		"a new revocation with an older key":   {[]member.Index{2, 3}, true},
		"a known revocation with a rival key":  {[]member.Index{1}, true},
		"a known revocation with an older key": {[]member.Index{1, 2}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ad := runLaptop(t)
			admitRobots(t, ad, clustertest.Robot, clustertest.Base, clustertest.Stranger)
			v := ad.Cluster.View()
			branch := nextRoster(v.Roster)
			branch.Members[1].Revoked = true
			require.NoError(t, replaceGossipKey(v, branch, v.GossipKey+1, &join.MetaReply{}))
			_, err := ad.sealRoster(v, branch)
			require.NoError(t, err)
			for _, i := range c.ours {
				require.NoError(t, ad.revoke(t.Context(), ad.Cluster.View(), i))
			}

			split := *ad.Cluster.View()
			split.Split.Rosters = []verified.SignedRoster{{Roster: branch}, {Roster: split.Roster}} // the last branch needs no new key
			require.NoError(t, ad.merger.mergeRosters(t.Context(), &split))
			merged := ad.Cluster.View().Roster
			require.True(t, merged.Members[1].Revoked, name)
			require.Equal(t, c.rekeys, merged.GossipProof != split.Roster.GossipProof, name)
		})
	}
}

func TestChangesNeedAReadyOperatorsNodeWithAValidKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad, ctx := runLaptop(t), t.Context()
		do := func() error { return ad.Do(ctx, func(context.Context, *verified.View) error { return nil }) }
		requireAll := func(want error) {
			t.Helper()
			_, err := ad.TakeTrust(ctx, nil)
			require.ErrorIs(t, err, want)
			require.ErrorIs(t, ad.SetOperatorKey(ad.Signer()), want)
			require.ErrorIs(t, do(), want)
		}
		ad.Cluster.OperatorNode = true
		requireAll(nodeerr.ErrNotReady)
		_, err := ad.CatchUp(ctx)
		require.ErrorIs(t, err, nodeerr.ErrNotReady)

		serveJobs(t, ad)
		require.NoError(t, do())
		ad.Cluster.OperatorNode = false
		requireAll(nodeerr.ErrNotOperator)
		require.ErrorIs(t, ad.Publish(ctx, canonical.Encode(model.Publication{Format: 1})), nodeerr.ErrNotOperator)

		ad.Cluster.OperatorNode = true
		valid, foreign := ad.Signer(), clustertest.Key(2)
		require.ErrorIs(t, ad.SetOperatorKey(foreign), nodeerr.ErrRequest)
		require.ErrorIs(t, ad.SetOperatorKey(nil), nodeerr.ErrRequest)
		ad.key.Store(&foreign)
		require.ErrorIs(t, do(), nodeerr.ErrRequest)
		require.NoError(t, ad.SetOperatorKey(valid))
		require.NoError(t, do())
	})
}

func TestOnlyAMemberMayRenameItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		admitRobots(t, ad, clustertest.Robot, clustertest.Revoked)
		require.NoError(t, ad.revoke(t.Context(), ad.Cluster.View(), 2))
		serveJobs(t, ad)
		clustertest.RequireOnly(t, func(peer envelope.Key) bool {
			_, err := ad.handleRename(t.Context(), peer, []byte("op"))
			return err == nil
		}, clustertest.Robot)
		require.Equal(t, member.ID("op-2"), ad.Cluster.View().Member(clustertest.Robot).ID, "the name of another member")
		_, err := ad.handleRename(t.Context(), clustertest.Robot, []byte("../r1"))
		require.ErrorIs(t, err, nodeerr.ErrRequest)
	})
}

func TestReplacementKeepsTheNameOfTheOldComputer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		admitRobots(t, ad, clustertest.Revoked)
		serveJobs(t, ad)
		_, err := ad.rename(t.Context(), clustertest.Revoked, "old")
		require.NoError(t, err)
		require.NoError(t, ad.revoke(t.Context(), ad.Cluster.View(), 1))
		invite, use := inviteRobot(t, ad, clustertest.Stranger)
		_, err = ad.Book.AddReplacing(invite, "old", time.Now())
		require.NoError(t, err)
		require.Equal(t, join.None, use())
		for _, requested := range []string{"r1", "old"} { // it requested r1 when it joined
			id, err := ad.rename(t.Context(), clustertest.Stranger, requested)
			require.NoError(t, err)
			require.Equal(t, member.ID("old"), id)
		}
	})
}
