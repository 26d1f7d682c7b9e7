package metadata

import (
	"context"
	"crypto/ed25519"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// The private keys of the signing operator, and of the node clustertest.Person.
var operatorKey, personKey = clustertest.Key(1), clustertest.Key(100)

// background runs a loop until the test ends.
func background(t *testing.T, run func(context.Context) error) {
	var wg sync.WaitGroup
	wg.Go(func() { _ = run(t.Context()) }) // ends with the context
	t.Cleanup(wg.Wait)
}

// founder returns the ready node that has created a swarm. Member 1, "ana", is clustertest.Person.
func founder(t *testing.T) *cluster.State {
	keys, public := []ed25519.PrivateKey{operatorKey}, []envelope.Key{envelope.KeyOf(operatorKey)}
	b, err := trust.Init(public, 1, public, trust.Signers{Owner: keys, Operator: keys}, time.Now())
	require.NoError(t, err)
	c := clustertest.State(t, &verified.View{})
	require.NoError(t, verified.InitSwarm(string(c.Dir), "orchard-3", "op", b, operatorKey))
	m, err := c.Dir.Membership()
	require.NoError(t, err)
	c.Keeper, err = verified.Open(c.Dir, m, m.Operator, clustertest.Log)
	require.NoError(t, err)
	background(t, c.Keeper.Run)

	r := *c.View().Roster
	r.Epoch, r.Previous = 2, c.View().RosterRef.Digest
	r.Members = append(slices.Clone(r.Members), member.Member{Index: 1, ID: "ana", Key: clustertest.Person, Role: member.Operator, JoinedAt: 2})
	sealed := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(r.Swarm), &r).Sign(operatorKey).Encode()
	require.NoError(t, c.Keeper.OfferLocal(t.Context(), &join.MetaReply{Roster: sealed}))
	c.MarkReady()
	return c
}

// withOnline starts gossip for c and for other members, and waits until c has found them.
func withOnline(t *testing.T, c *cluster.State, others ...member.Index) {
	var addr string
	c.Gossip, addr = clustertest.Gossip(t, c.View().Self)
	for _, i := range others {
		clustertest.Gossip(t, i, addr)
	}
	require.Eventually(t, func() bool { return len(c.Candidates()) == len(others) }, time.Minute, time.Millisecond)
}

// connectedToPerson returns a Syncer of c. It reaches clustertest.Person, which serves p on loopback.
func connectedToPerson(t *testing.T, c *cluster.State, p rpc.Protocol) *Syncer {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server, err := p2p.New(p2p.Config{Key: personKey, Listener: l})
	require.NoError(t, err)
	server.Handle(p.Name, p2p.Answer(p.MaxRequest, time.Minute, p.Handler))
	client, err := p2p.New(p2p.Config{Key: c.PrivateKey, Resolve: func(envelope.Key) []string { return []string{l.Addr().String()} }})
	require.NoError(t, err)
	background(t, server.Run)
	background(t, client.Run)
	return NewSyncer(Config{
		Cluster: c, RPC: &rpc.Client{Cluster: c, Bulk: client}, Discovery: &discovery.Service{Book: &discovery.AddressBook{}}, Log: clustertest.Log,
	})
}

func TestCatchUpReportsWhetherAMemberHasResponded(t *testing.T) {
	c := founder(t)
	c.Started = time.Time{} // no retries
	withOnline(t, c, 1)
	for _, response := range [][]byte{canonical.Encode(join.MetaReply{Format: join.MetaFormat}), nil} {
		sy := connectedToPerson(t, c, rpc.Protocol{Name: join.MetaProtocol, MaxRequest: join.MaxMetaRequestBytes,
			Handler: func(context.Context, envelope.Key, []byte) ([]byte, error) { return response, nil }})
		require.Equal(t, response != nil, sy.CatchUp(t.Context()))
		require.Equal(t, response != nil, !sy.LastContact().IsZero())
	}
}

// A refusal starts an introduction, and a lasting refusal shows that this node may be revoked.
func TestARefusedPullIsReturnedAndRecorded(t *testing.T) {
	c := founder(t)
	sy := connectedToPerson(t, c, rpc.Protocol{Name: "/starling/other/1"})
	require.ErrorIs(t, sy.pullOnce(t.Context(), c.View(), clustertest.Person, "", order.Pointer{}), p2p.ErrRefused)
	require.Equal(t, []member.Index{1}, sy.Refusals.Persistent(0))
}

func TestARevokedVoterReceivesNoPush(t *testing.T) {
	sy := NewSyncer(Config{Cluster: clustertest.Mixed(t)})
	v := sy.Cluster.View()
	v.Order.Electorate.Voters = []order.Voter{{Key: clustertest.Robot}, {Key: clustertest.Revoked}, {Key: v.Key}}
	require.Equal(t, []envelope.Key{clustertest.Robot}, sy.otherVoters(v))
}

func TestAnOversizedPushIsNotSent(t *testing.T) {
	sy := NewSyncer(Config{Cluster: founder(t)})
	v := *sy.Cluster.View()
	v.Order, v.SealedRoster, sy.Cluster.OperatorNode = &order.Order{}, make([]byte, maxOrderPushBytes), true
	request, err := sy.encodePush(&verified.View{}, &v)
	require.Error(t, err)
	require.Nil(t, request)
}

func TestARollbackListsTheMembersThatItHasNotReached(t *testing.T) {
	ws := &SignedRollbacks{Cluster: founder(t), Log: clustertest.Log}
	withOnline(t, ws.Cluster)
	w := rollout.Withdrawal{Format: rollout.WithdrawalFormat, Swarm: "orchard-3", Component: "app", Releases: []manifest.Ref{clustertest.Ref("1.1", 2)}}
	w.To = clustertest.Ref("1.0", 1)
	_, err := ws.Withdraw(t.Context(), w.Seal().Sign(personKey).Encode())
	require.ErrorIs(t, err, nodeerr.ErrRequest)
	delivery, err := ws.Withdraw(t.Context(), w.Seal().Sign(operatorKey).Encode())
	require.NoError(t, err)
	require.Equal(t, []string{"ana"}, delivery.Offline)
	require.Empty(t, delivery.Received)
}

func TestOnlyTheFounderPushesTheFirstOrder(t *testing.T) {
	sy := NewSyncer(Config{Cluster: founder(t)})
	pushes := func(self member.Index, operatorNode bool) bool {
		v := *sy.Cluster.View()
		v.Self, v.Order, sy.Cluster.OperatorNode = self, &order.Order{}, operatorNode
		request, err := sy.encodePush(&verified.View{}, &v)
		require.NoError(t, err)
		return request != nil
	}
	require.True(t, pushes(cluster.Founder, true))
	require.False(t, pushes(cluster.Founder, false))
	require.False(t, pushes(1, true))
}

func TestAnUnpublishedRosterIsOfferedOnlyIfPullsWouldMissIt(t *testing.T) {
	c := clustertest.Mixed(t)
	withOnline(t, c)
	received := make(chan []manifest.Digest, 1)
	bs := Branches{Syncer: connectedToPerson(t, c, branchProtocol.Serve(func(_ context.Context, _ envelope.Key, q *branchOffer) (*branchResponse, error) {
		received <- q.Digests
		return &branchResponse{Format: branchFormat}, nil
	}))}
	offers := func(epochsAhead uint64, metered bool) bool {
		v := *c.View()
		v.RosterRef = order.RosterRef{Epoch: v.Order.Roster.Epoch + epochsAhead, Digest: manifest.Digest{7}}
		c.Keeper.SetView(v)
		c.Metered.Store(metered)
		require.NoError(t, bs.offer(t.Context(), clustertest.Person))
		return len(received) > 0 && slices.Contains(<-received, v.RosterRef.Digest) // an empty offer is not sent
	}
	require.True(t, offers(1, true))
	require.False(t, offers(1, false), "the periodic pulls spread the roster")
	require.False(t, offers(0, true), "the order names the roster")
	bs.stalled.Store(true)
	require.True(t, offers(1, false))
}

func TestARosterWaitsOnlyWhileTheVotersPublishNone(t *testing.T) {
	var timer publicationTimer
	start := time.Now()
	waited := func(second int, published, own uint64) time.Duration {
		v := clustertest.View(1, nil)
		v.Order.Roster.Epoch, v.RosterRef.Epoch = published, own
		return timer.observe(v, start.Add(time.Duration(second)*time.Second))
	}
	require.Zero(t, waited(0, 1, 1))
	require.Zero(t, waited(60, 1, 2))
	require.Equal(t, 10*time.Second, waited(70, 1, 3))
	require.Zero(t, waited(80, 2, 3), "the voters make progress")
	require.Zero(t, waited(90, 3, 3))
}

func TestALaptopReportsOnlyItsOwnMergesAndRollbacks(t *testing.T) {
	c := clustertest.Mixed(t)
	withOnline(t, c)
	v := *c.View()
	v.Split.Discarded = []verified.Discarded{
		{Kind: verified.RosterDecision, Members: []member.ID{v.ID}},
		{Kind: verified.RollbackDecision, Members: []member.ID{"robot"}},
		{Kind: verified.RosterDecision, Members: []member.ID{"person"}},
		{Kind: verified.RolloutDecision, Members: []member.ID{v.ID}},
		{Kind: verified.VotersDecision, Members: []member.ID{v.ID}},
	}
	c.Keeper.SetView(v)
	received := make(chan []verified.Discarded, 1)
	bs := Branches{Syncer: connectedToPerson(t, c, branchProtocol.Serve(func(_ context.Context, _ envelope.Key, q *branchOffer) (*branchResponse, error) {
		received <- q.Discarded
		return &branchResponse{Format: branchFormat}, nil
	}))}
	for laptop, reported := range map[bool]int{true: 2, false: 4} {
		c.OperatorNode = laptop
		require.NoError(t, bs.offer(t.Context(), clustertest.Person))
		require.Len(t, received, 1)
		require.Equal(t, v.Split.Discarded[:reported], <-received)
	}
}

func TestALargeSwarmPullsFromOperatorsOnlyBeforeItsFirstOrder(t *testing.T) {
	sy := NewSyncer(Config{Cluster: clustertest.Mixed(t)})
	withOnline(t, sy.Cluster, 0, 3)
	v, all := *sy.Cluster.View(), []envelope.Key{clustertest.Person, clustertest.Robot}
	require.Equal(t, all, sy.Sources(&v))
	sy.Cluster.LargeFrom = 2
	require.Equal(t, all[1:], sy.Sources(&v))
	v.Order = nil
	require.Equal(t, all, sy.Sources(&v))
}

func TestAnExchangeIsRepeatedOnlyWhenItIsDue(t *testing.T) {
	sp, contacts := spreader{Cluster: clustertest.Mixed(t)}, map[member.Index]*contact{}
	withOnline(t, sp.Cluster, 3)
	isDue := func(digest byte, repeat bool) bool {
		return slices.Contains(sp.dueMembers(sp.Cluster.View(), manifest.Digest{digest}, contacts, repeat), 3)
	}
	require.True(t, isDue(1, false))
	contacts[3].due = time.Now().Add(time.Hour)
	require.False(t, isDue(1, false), "the exchange has failed")
	contacts[3].due = time.Time{}
	require.False(t, isDue(1, false), "the exchange has succeeded")
	require.True(t, isDue(1, true))
	sp.Cluster.Metered.Store(true)
	require.False(t, isDue(1, true))
	require.True(t, isDue(2, false), "the documents have changed")
}

func TestAnUnknownMemberCausesAPullBeforeTheFirstOrder(t *testing.T) {
	c := clustertest.Mixed(t)
	check := func(i member.Index, admitted, pulls bool) {
		t.Helper()
		sy := NewSyncer(Config{Cluster: c})
		require.Equal(t, admitted, sy.AdmitGossip(i, ""))
		require.Equal(t, pulls, len(sy.newcomer) == 1)
	}
	check(6, false, false)
	c.Keeper.SetView(verified.View{Roster: c.View().Roster})
	check(3, true, false)
	check(4, false, false) // revoked
	check(6, false, true)
	check(cluster.LargeSwarm, false, false)
	c.Keeper.SetView(verified.View{})
	check(3, false, false)
}

func TestALaptopNoticesRobotsFromAnotherHistory(t *testing.T) {
	c := clustertest.Mixed(t)
	v := *c.View()
	v.Trust, v.GenesisRef, v.Genesis.Order.Generation = founder(t).View().Trust, manifest.Digest{1}, 2
	v.Order.Trust, c.OperatorNode, c.Timing.Pull = v.Trust.Ref(), true, 0
	c.Keeper.SetView(v)
	same, other := v.Order.Trust.Digest, manifest.Digest{2}
	for name, tt := range map[string]struct {
		q              join.MetaRequest
		pulls, holdout bool
	}{
		"up to date":           {join.MetaRequest{Genesis: v.GenesisRef, Order: v.Pointer(), Trust: same}, false, false},
		"new member":           {join.MetaRequest{}, false, false},
		"older generation":     {join.MetaRequest{Genesis: other, Trust: same}, false, false},
		"rival genesis":        {join.MetaRequest{Genesis: other, Order: order.Pointer{Generation: 2}, Trust: same}, true, false},
		"older, other trust":   {join.MetaRequest{Genesis: other, Trust: other}, true, true},
		"current, other trust": {join.MetaRequest{Genesis: v.GenesisRef, Order: v.Pointer(), Trust: other}, true, true},
		"behind, other trust":  {join.MetaRequest{Genesis: v.GenesisRef, Trust: other}, false, true},
	} {
		for peer, robot := range map[envelope.Key]bool{clustertest.Robot: true, clustertest.Person: false} {
			sy := NewSyncer(Config{Cluster: c})
			for range holdoutPulls {
				sy.noteOtherHistory(peer, &tt.q)
			}
			require.Equal(t, tt.pulls && robot, len(sy.ahead) == 1, name)
			require.Equal(t, tt.holdout && robot, len(sy.Holdouts.Since(time.Time{})) == 1, name)
		}
	}
}

// Without the announcement, the other robots find the generation only with a random pull.
func TestANodeThatLeavesTheGossipAnnouncesItsGeneration(t *testing.T) {
	c := founder(t)
	withOnline(t, c, 1)
	pulled := make(chan struct{})
	notify := sync.OnceFunc(func() { close(pulled) })
	sy := connectedToPerson(t, c, rpc.Protocol{Name: join.MetaProtocol, MaxRequest: join.MaxMetaRequestBytes,
		Handler: func(context.Context, envelope.Key, []byte) ([]byte, error) { notify(); return nil, nil }})
	sy.IsLeader = func() bool { return false }
	view := func(generation uint32, key byte) *verified.View {
		v, o := *c.View(), order.Order{Generation: generation}
		v.Order, v.Genesis, v.KeysInUse = &o, &order.Genesis{Order: o}, [][]byte{{key}}
		return &v
	}
	require.Empty(t, sy.leftBehind(view(1, 1), view(2, 1)), "gossip announces it")
	require.Empty(t, sy.leftBehind(view(1, 1), view(1, 2)))

	background(t, sy.PushOrders)
	generation := uint32(0)
	require.Eventually(t, func() bool { // the loop may not have read its first view yet
		generation++
		c.Keeper.SetView(*view(generation, byte(generation)))
		select {
		case <-pulled:
			return true
		default:
			return false
		}
	}, time.Minute, 10*time.Millisecond)
}

// The machine also appears in gossip, under the index of another member.
func TestAnOmittedMemberThatIntroducesItselfIsNoted(t *testing.T) {
	c := founder(t)
	sy := NewSyncer(Config{Cluster: c, Discovery: &discovery.Service{}})
	base := c.View().Roster
	admit := func(name member.ID, key envelope.Key, epoch uint64, by ed25519.PrivateKey) []byte {
		r := *base
		r.Epoch, r.Members = epoch, append(slices.Clone(r.Members), member.Member{Index: 2, ID: name, Key: key, JoinedAt: epoch})
		return envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(r.Swarm), &r).Sign(by).Encode()
	}
	require.NoError(t, c.Keeper.OfferLocal(t.Context(), &join.MetaReply{Roster: admit("r3", clustertest.Robot, 9, operatorKey)}))
	introduce := func(by ed25519.PrivateKey) map[member.Index]member.ID {
		docs := join.MetaReply{Format: join.MetaFormat, Roster: admit("r2", clustertest.Stranger, 3, by)}
		_, err := sy.handleIntroduction(t.Context(), clustertest.Stranger, canonical.Encode(docs))
		require.ErrorIs(t, err, nodeerr.ErrStranger)
		return sy.Discovery.Clones.Omitted()
	}
	require.Empty(t, introduce(personKey), "no operator has signed it")
	require.Equal(t, map[member.Index]member.ID{2: "r2"}, introduce(operatorKey))
}
