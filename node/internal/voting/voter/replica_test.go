package voter

import (
	"context"
	"net"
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
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// isolatedStreams reaches no other voter.
type isolatedStreams struct{ *raftStreams }

func (isolatedStreams) Dial(context.Context, envelope.Key) (net.Conn, error) {
	return nil, p2p.ErrUnreachable
}

// startReplica runs a replica under the first trust metadata, with this node and others as the voters.
// Call it in a synctest bubble.
func (b *fixture) startReplica(others ...order.Voter) *consensus.Replica {
	g := &order.Genesis{Format: order.GenesisFormat, Reason: "test", Roles: b.first.Roles(), Order: order.Order{
		Format: order.Format, Swarm: "field", Generation: 1, Level: 1, Time: time.Now().Unix(), Trust: b.first.Ref(), Roster: b.refs[1],
		Electorate: order.Electorate{Version: 1, Voters: append([]order.Voter{{Key: b.Cluster.Key(), Server: "r0"}}, others...)},
	}}
	b.view.Trust, b.view.Order = b.first, &g.Order
	b.Cluster.Keeper.SetView(*b.view)
	r, err := consensus.New(consensus.Config{
		Dir: b.t.TempDir(), Key: b.Cluster.PrivateKey, Server: "r0", Genesis: g, GenesisDigest: g.Seal().Digest(), TrustRoot: b.view.Root,
		Streams: isolatedStreams{newRaftStreams(nil)}, Heartbeat: b.Cluster.Timing.Heartbeat,
		Push: func(context.Context, order.Voter, consensus.SignedStatement) error { return p2p.ErrUnreachable },
	})
	require.NoError(b.t, err)
	done := make(chan error, 1)
	go func() { done <- r.Run(b.t.Context()) }()
	b.t.Cleanup(func() {
		require.NoError(b.t, <-done)
		require.NoError(b.t, r.Close())
	})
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
