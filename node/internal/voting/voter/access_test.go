package voter

import (
	"context"
	"crypto/ed25519"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
)

func TestOnlyAPersonsNodeMayRebootstrapOrRaiseTheLevel(t *testing.T) {
	vt := newVoter(t)
	vt.Cluster = clustertest.Mixed(t)
	clustertest.RequireOnly(t, func(peer envelope.Key) bool {
		a, err := vt.handleRenewal(t.Context(), peer, &renewRequest{})
		require.NoError(t, err)
		return a.Refusal != "only an operator may re-bootstrap the swarm"
	}, clustertest.Person)
	clustertest.RequireOnly(t, func(peer envelope.Key) bool {
		_, code, _ := vt.decideLevelRequest(&rollout.State{Roster: order.RosterRef{Epoch: 99}}, peer, order.Level)
		return code != Refused
	}, clustertest.Person)
}

func TestOnlyVotersMayUseRaft(t *testing.T) {
	vt, c := newVoter(t), clustertest.Mixed(t)
	rc := &rpc.Client{}
	vt.Cluster, rc.Cluster, rc.HasSeat = c, c, vt.HasSeat
	rc.Register(vt.Protocols()...)
	for _, protocol := range []string{raftProtocol, signProtocol, witnessProtocol.Name} {
		clustertest.RequireOnly(t, func(peer envelope.Key) bool { return rc.Admit(peer, protocol) == nil }, clustertest.Robot)
	}
}

func TestWhenAVoterPermitsASwitch(t *testing.T) {
	release := clustertest.Ref("1.1.0", 2).Digest
	for name, c := range map[string]struct {
		view    func(*verified.View)
		request func(*order.Armed)
		refusal string
	}{
		"open batch":      {},
		"frozen":          {view: func(v *verified.View) { v.Halted = true }, refusal: "frozen"},
		"conflict":        {view: func(v *verified.View) { v.Alarm = "two states" }, refusal: "suspended"},
		"blocked":         {view: func(v *verified.View) { v.Order.Quarantine = append(v.Order.Quarantine, release) }, refusal: "blocked"},
		"paused":          {view: func(v *verified.View) { v.Order.Rollout.Status = order.Held }, refusal: "batch is not in progress"},
		"later batch":     {request: func(a *order.Armed) { a.Robot = 2 }, refusal: "batch is not in progress"},
		"robot is behind": {request: func(a *order.Armed) { a.Index-- }, refusal: "robot's swarm state is outdated"},
		"voter is behind": {request: func(a *order.Armed) { a.Index++ }, refusal: "voter's swarm state is outdated"},
		"other state":     {request: func(a *order.Armed) { a.Order[0]++ }, refusal: "states differ"},
		"other release":   {request: func(a *order.Armed) { a.Release[0]++ }, refusal: "neither active nor"},
	} {
		t.Run(name, func(t *testing.T) {
			vt, v := newVoter(t), clustertest.View(7, clustertest.InStage(order.Running, order.Canary, "", 1))
			vt.Selections = func() (none rollout.Selections) { return none }
			if c.view != nil {
				c.view(v)
			}
			a := &order.Armed{Robot: 1, Generation: 1, Index: 7, Order: v.Order.Digest(), Component: "app", Release: release}
			if c.request != nil {
				c.request(a)
			}
			why, _ := vt.arbiter.armRefusal(v, a)
			require.Contains(t, why, c.refusal)
			require.Equal(t, c.refusal == "", why == "", why)
		})
	}
}

func TestAVoterAcknowledgesOnlyARobotsOwnRequest(t *testing.T) {
	vt := newVoter(t)
	vt.Cluster, vt.Selections = clustertest.Mixed(t), func() (none rollout.Selections) { return none }
	request := func(robot member.Index, signer ed25519.PrivateKey) error {
		a := &order.Armed{Format: order.ArmFormat, Robot: robot, Component: "app", Empty: true}
		_, err := vt.arbiter.handleArm(t.Context(), clustertest.Robot, a.Seal(vt.Cluster.View().Swarm).Sign(signer).Encode())
		return err
	}
	own := clustertest.Key(103)
	require.ErrorIs(t, request(3, own), nodeerr.ErrStranger, "this node is not a voter")
	vt.Cluster.View().Electorate.Voters[0] = order.Voter{Member: 5, Key: vt.Cluster.Key()}
	require.NoError(t, request(3, own))
	require.ErrorIs(t, request(2, own), nodeerr.ErrStranger)
	require.ErrorIs(t, request(3, clustertest.Key(66)), envelope.ErrUnsigned)
}

func TestAVoterConfirmsOneOperatorsRebootstrapAtATime(t *testing.T) {
	var r Renewal
	now := time.Now()
	require.True(t, r.Promise(1, clustertest.Person, now))
	require.False(t, r.Promise(1, clustertest.Stranger, now))
	require.True(t, r.Promise(1, clustertest.Stranger, now.Add(renewPromiseTime)))
}

func TestInvalidInvitationsAreRefused(t *testing.T) {
	replaced := func(v *verified.View, server string) { // its successor cannot win an election without it
		v.Me().NoVote, v.Genesis = true, &order.Genesis{}
		v.Genesis.Order.Electorate.Voters = []order.Voter{{Member: v.Self, Key: v.Key, Server: server}}
	}
	for name, c := range map[string]struct {
		change  func(*verified.View, *electorate.Request)
		refusal string
	}{
		"valid":                         {func(*verified.View, *electorate.Request) {}, ""},
		"no voters":                     {func(v *verified.View, _ *electorate.Request) { v.Electorate = nil }, "voter lists differ"},
		"other generation":              {func(_ *verified.View, q *electorate.Request) { q.Generation++ }, "voter lists differ"},
		"older voters":                  {func(_ *verified.View, q *electorate.Request) { q.Version-- }, "voter lists differ"},
		"not from a voter":              {func(v *verified.View, _ *electorate.Request) { v.Electorate.Voters[0].Key = clustertest.Base }, "not sent by a voter"},
		"empty server ID":               {func(_ *verified.View, q *electorate.Request) { q.Server = "" }, "invalid Raft server ID"},
		"long server ID":                {func(_ *verified.View, q *electorate.Request) { q.Server = strings.Repeat("x", 49) }, "invalid Raft server ID"},
		"may not vote":                  {func(v *verified.View, _ *electorate.Request) { v.Me().NoVote = true }, "cannot become a voter"},
		"a replaced laptop is recalled": {func(v *verified.View, q *electorate.Request) { replaced(v, q.Server) }, ""},
		"a laptop that was added and replaced": {func(v *verified.View, q *electorate.Request) {
			replaced(v, q.Server)
			v.Chain, v.Genesis = []order.Proven{{Order: &v.Genesis.Order}}, &order.Genesis{}
		}, ""},
		"a replaced laptop under a new ID": {func(v *verified.View, _ *electorate.Request) { replaced(v, "self") }, "cannot become a voter"},
		"conflict":                         {func(v *verified.View, _ *electorate.Request) { v.Alarm = "two states" }, "cannot become a voter"},
	} {
		t.Run(name, func(t *testing.T) {
			vt, v, q := newVoter(t), *clustertest.Mixed(t).View(), &electorate.Request{Version: 1, Server: "self-v2"}
			c.change(&v, q)
			vt.Cluster.Keeper.SetView(v)
			vt.Serving.Store(&q.Server) // as if the replica started at once
			err := vt.acceptInvitation(t.Context(), clustertest.Robot, q)
			if c.refusal == "" {
				require.NoError(t, err)
				require.Equal(t, q.Server, vt.seating.invited.server)
			} else {
				require.ErrorContains(t, err, c.refusal)
				require.Zero(t, vt.seating.invited)
			}
		})
	}
}

// An operator must not unknowingly replace the generation that another operator has just started.
func TestAConfirmationDoesNotMoveToAnotherGeneration(t *testing.T) {
	vt := newVoter(t)
	in := func(generation uint32) *verified.View {
		return clustertest.View(7, func(o *order.Order) {
			o.Generation, o.Electorate.Voters = generation, []order.Voter{{Key: vt.Cluster.Key()}}
		})
	}
	vt.RPC = &rpc.Client{Cluster: vt.Cluster}
	vt.RPC.Register(renewProtocol.Serve(func(_ context.Context, _ envelope.Key, q *renewRequest) (*renewResponse, error) {
		if q.Generation != 2 {
			return &renewResponse{Format: renewFormat, Refusal: "not a voter in this generation"}, nil
		}
		return &renewResponse{Format: renewFormat}, nil
	}))
	vt.Cluster.Keeper.SetView(*in(2))
	_, err := vt.ConfirmNewest(t.Context(), in(1), false)
	require.ErrorContains(t, err, "not a voter in this generation")
	_, err = vt.ConfirmNewest(t.Context(), in(2), false)
	require.NoError(t, err)
}

func TestAConfirmationIsRepeatedOnlyForANewerOrderOfTheSameGeneration(t *testing.T) {
	for name, c := range map[string]struct {
		newer      bool
		generation uint32 // of the order that arrives during the first request
		confirmed  bool
	}{
		"newer order":      {true, 1, true},
		"newer generation": {true, 2, false},
		"refusal":          {false, 1, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			vt := newVoter(t)
			at := func(generation uint32, index uint64) *verified.View {
				return clustertest.View(index, func(o *order.Order) {
					o.Generation, o.Electorate.Voters = generation, []order.Voter{{Key: vt.Cluster.Key()}}
				})
			}
			offline, err := p2p.New(p2p.Config{Key: clustertest.Key(1)}) // it has no addresses, so a pull fails
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, offline.Close()) })
			vt.RPC = &rpc.Client{Cluster: vt.Cluster, Bulk: offline}
			vt.Syncer = metadata.NewSyncer(metadata.Config{Cluster: vt.Cluster, RPC: vt.RPC})
			vt.RPC.Register(renewProtocol.Serve(func(_ context.Context, _ envelope.Key, q *renewRequest) (*renewResponse, error) {
				if q.Index == 8 {
					return &renewResponse{Format: renewFormat}, nil
				}
				vt.Cluster.Keeper.SetView(*at(c.generation, 8))
				return &renewResponse{Format: renewFormat, Newer: c.newer, Refusal: "not now"}, nil
			}))
			_, err = vt.ConfirmNewest(t.Context(), at(1, 7), false)
			require.Equal(t, c.confirmed, err == nil, "%s: %v", name, err)
		})
	}
}

func TestOnlyAVotersOwnSignatureEndorsesAChange(t *testing.T) {
	vt := newVoter(t)
	vt.Cluster.Keeper.SetView(*clustertest.View(7, nil))
	state := &rollout.State{Electorate: order.Electorate{Version: 1, Voters: []order.Voter{{Key: vt.Cluster.Key()}}}}
	change := rollout.SetVoters{Add: &order.Voter{Member: 1, Key: clustertest.Robot, Server: "r1"}}
	endorsement := func(key ed25519.PrivateKey) *envelope.Signature {
		c := change
		c.Endorse(state, key)
		return &c.Endorsed[0]
	}
	for refusal, a := range map[string]electorate.Response{
		"":                       {Endorsement: endorsement(vt.Cluster.PrivateKey)},
		"0 of 1 voters":          {Endorsement: endorsement(clustertest.Key(66))},
		"no cause":               {Refusal: "no cause"},
		"neither an endorsement": {},
	} {
		vt.RPC = &rpc.Client{Cluster: vt.Cluster}
		vt.RPC.Register(seatProtocol.Serve(func(context.Context, envelope.Key, *electorate.Request) (*electorate.Response, error) {
			a.Format = electorate.Format
			return &a, nil
		}))
		if err := vt.collectEndorsementsOnce(t.Context(), state, new(change)); refusal == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, refusal)
		}
	}
}
