package voter

import (
	"context"
	"crypto/ed25519"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/join"
)

// A pipe is an incoming connection from the voter with the key from.
type pipe struct {
	net.Conn
	from envelope.Key
}

// pipeStreams connects the replicas that share the map listeners. Other voters are unreachable.
type pipeStreams struct {
	*raftStreams
	self      envelope.Key
	listeners map[envelope.Key]chan pipe
}

func (s pipeStreams) Dial(_ context.Context, to envelope.Key) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case s.listeners[to] <- pipe{far, s.self}:
		return near, nil
	default:
		return nil, p2p.ErrUnreachable
	}
}

func (s pipeStreams) Accept() (net.Conn, envelope.Key, error) {
	select {
	case c := <-s.listeners[s.self]:
		return c, c.from, nil
	case <-s.done:
		return nil, envelope.Key{}, net.ErrClosed
	}
}

// bootstrap returns a genesis under the first trust metadata, with this node and others as the voters.
func (b *fixture) bootstrap(others ...order.Voter) *order.Genesis {
	g := &order.Genesis{Format: order.GenesisFormat, Reason: "test", Roles: b.first.Roles(), Order: order.Order{
		Format: order.Format, Swarm: "field", Generation: 1, Level: 1, Time: time.Now().Unix(), Trust: b.first.Ref(), Roster: b.refs[1],
		Electorate: order.Electorate{Version: 1, Voters: append([]order.Voter{{Key: b.Cluster.Key(), Server: "r0"}}, others...)},
	}}
	b.view.Trust, b.view.Order = b.first, &g.Order
	b.Cluster.Keeper.SetView(*b.view)
	return g
}

// replicaOf runs the replica of the voter with the given key. Call it in a synctest bubble.
func (b *fixture) replicaOf(g *order.Genesis, key ed25519.PrivateKey, listeners map[envelope.Key]chan pipe) *consensus.Replica {
	seat := g.Order.Electorate.Voters[g.Order.Electorate.Seat(envelope.KeyOf(key))]
	r, err := consensus.New(consensus.Config{
		Dir: b.t.TempDir(), Key: key, Self: seat.Member, Server: seat.Server, Genesis: g, GenesisDigest: g.Seal().Digest(), TrustRoot: b.view.Root,
		Streams: pipeStreams{newRaftStreams(nil), seat.Key, listeners}, Heartbeat: b.Cluster.Timing.Heartbeat,
		Push: func(context.Context, order.Voter, consensus.SignedStatement) error { return p2p.ErrUnreachable },
	})
	require.NoError(b.t, err)
	done := make(chan error, 1)
	go func() { done <- r.Run(b.t.Context()) }()
	b.t.Cleanup(func() {
		require.NoError(b.t, <-done)
		require.NoError(b.t, r.Close())
	})
	return r
}

// startReplica bootstraps the swarm and runs this node's replica, which reaches no other voter.
func (b *fixture) startReplica(others ...order.Voter) *consensus.Replica {
	r := b.replicaOf(b.bootstrap(others...), b.Cluster.PrivateKey, nil)
	b.replica.Store(r)
	return r
}

// awaitElection waits long enough for a sole voter to become the leader, but less than electionHeartbeats.
func (b *fixture) awaitElection() {
	time.Sleep((electionHeartbeats - 1) * b.Cluster.Timing.Heartbeat)
	synctest.Wait()
}

// offlineDocuments fails every download.
type offlineDocuments struct{ Documents }

func (offlineDocuments) Get(context.Context, join.DocumentKind, manifest.Digest) ([]byte, error) {
	return nil, verified.ErrNoDocument
}

func (offlineDocuments) Request(context.Context, envelope.Key, join.DocumentKind, manifest.Digest) ([]byte, error) {
	return nil, verified.ErrNoDocument
}

// The voters could never sign the result of a false publication, and the log cannot be undone.
func TestTheLeaderLogsOnlyAPublicationThatItHasChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		b.Documents = offlineDocuments{b.Documents}
		r := b.startReplica()
		b.awaitElection()
		honest := rollout.Publish{
			Format: rollout.PublishFormat, Swarm: "field", ExpectTrust: b.first.Ref().Digest, ExpectRoster: b.refs[1].Digest,
			Trust: b.second.Ref(), Roster: b.refs[1], Roles: b.second.Roles(),
		}
		propose := func(p rollout.Publish, want VerdictCode, text string) {
			t.Helper()
			e := envelope.New(envelope.Publish, rollout.PublishFormat, envelope.SwarmScope("field"), p).Sign(clustertest.Key(1))
			a := b.acceptProposal(t.Context(), clustertest.Person, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindPublish, Publish: e.Encode()})
			require.Equal(t, want, a.Code, a.Text)
			require.Contains(t, a.Text, text)
			require.Equal(t, want == Applied, r.State().Trust == b.second.Ref())
		}
		propose(honest, NotLeader, "cannot download the documents")
		b.keep(join.TrustDocument, b.second.Bundle().Encode())
		forged := honest
		forged.Roles.Roster = envelope.Only(clustertest.Job)
		propose(forged, Refused, "signing roles")
		require.True(t, b.upToDate())
		propose(honest, Applied, "")
		require.False(t, b.upToDate(), "the new order is not certified yet")
	})
}

func TestAStartedVoterIsUpToDateOnceItHasALeader(t *testing.T) {
	for _, sole := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := newFixture(t)
			require.False(t, b.upToDate())
			if sole {
				b.startReplica()
			} else {
				b.startReplica(order.Voter{Member: 1, Key: clustertest.Robot, Server: "r1"})
			}
			b.awaitElection()
			require.Equal(t, sole, b.upToDate())
		})
	}
}

// Raft must reach a new voter before the electorate lists it.
func TestASoleVoterAdmitsTheMemberThatItIsAdding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		r, candidate, other := b.startReplica(), b.view.Roster.At(1), b.view.Roster.At(3)
		b.awaitElection()
		require.True(t, b.HasSeat(b.view, &member.Member{Key: b.Cluster.Key()}))
		require.False(t, b.HasSeat(b.view, candidate))

		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- r.PrepareVoter(ctx, order.Voter{Member: 1, Key: candidate.Key, Server: "r1"}) }()
		synctest.Wait()
		require.True(t, b.HasSeat(b.view, candidate))
		require.False(t, b.HasSeat(b.view, other))
		cancel()
		require.ErrorIs(t, <-done, context.Canceled)
	})
}

// With several voters, the leader alone must not be able to admit a member to the voters' protocols.
func TestSeveralVotersDoNotAdmitACandidate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		second, candidate := b.view.Roster.At(1), b.view.Roster.At(3)
		g := b.bootstrap(order.Voter{Member: 1, Key: second.Key, Server: "r1"})
		listeners := map[envelope.Key]chan pipe{b.Cluster.Key(): make(chan pipe), second.Key: make(chan pipe)}
		replicas := []*consensus.Replica{b.replicaOf(g, b.Cluster.PrivateKey, listeners), b.replicaOf(g, clustertest.Key(11), listeners)}
		time.Sleep(100 * b.Cluster.Timing.Heartbeat) // an election may need several rounds
		leader := replicas[slices.IndexFunc(replicas, (*consensus.Replica).IsLeader)]
		b.replica.Store(leader)

		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- leader.PrepareVoter(ctx, order.Voter{Member: 3, Key: candidate.Key, Server: "r3"}) }()
		synctest.Wait()
		require.Len(t, leader.Unseated(), 1)
		require.False(t, b.HasSeat(b.view, candidate))
		require.True(t, b.HasSeat(b.view, second))
		cancel()
		require.ErrorIs(t, <-done, context.Canceled)
	})
}

func TestAVoterProbesTheOutgoingVoterBeforeItDecides(t *testing.T) {
	members, _ := clustertest.Gossip(t, 0)
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		b.Cluster.PrivateKey, b.Cluster.Gossip = clustertest.Key(10), members // the key of member 0
		g := b.bootstrap()
		b.view.Genesis, b.view.RosterRef = g, b.refs[0] // so the voter reads the state's member list from disk
		b.Cluster.Keeper.SetView(*b.view)
		b.keep(join.RosterDocument, b.rosters[1])
		r := b.replicaOf(g, b.Cluster.PrivateKey, nil)
		b.awaitElection()
		var onProbe func()
		b.RPC = &rpc.Client{Cluster: b.Cluster}
		b.RPC.Register(seatProtocol.Serve(func(context.Context, envelope.Key, *electorate.Request) (*electorate.Response, error) {
			onProbe()
			return &electorate.Response{Format: electorate.Format, Server: "r0"}, nil
		}))
		removal, probes := &rollout.SetVoters{Remove: new(member.Index(0))}, 0

		onProbe = func() { probes++ }
		b.handOver.markUnready(b.Cluster.Key())
		require.Error(t, b.checkVoterChange(t.Context(), r, removal))
		require.Equal(t, 1, probes, "an earlier failure replaces the probe only during a hand-over")

		onProbe = func() { b.Cluster.Docs = verified.NewDocuments(t.TempDir()) }
		require.ErrorIs(t, b.checkVoterChange(t.Context(), r, removal), consensus.ErrNotHere, "the member list was evicted meanwhile")
	})
}
