package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// In a large swarm, a roster that only adds robots waits for more joins. A roster with a revocation
// does not wait, and neither do the rosters that follow it.
func TestJoinsAreBatchedInALargeSwarm(t *testing.T) {
	o := &publisher{Cluster: &cluster.State{LargeFrom: cluster.LargeSwarm}}
	ref := func(epoch uint64) order.RosterRef {
		return order.RosterRef{Epoch: epoch, Digest: manifest.Sum([]byte{byte(epoch)})}
	}
	at := func(epoch uint64) *verified.View {
		return &verified.View{RosterRef: ref(epoch), Order: &order.Order{Roster: ref(5)}}
	}
	letIn := func(epoch uint64) { // as in Service.admit
		waits, next := o.mayWait(at(epoch-1)), ref(epoch).Digest
		if waits {
			o.joinsOnly.Store(&next)
		}
	}
	require.True(t, o.mayWait(at(5)), "the swarm's own")
	letIn(6)
	letIn(7)
	require.True(t, o.mayWait(at(7)))
	require.False(t, o.mayWait(at(8)), "a revocation")
	letIn(9)
	require.False(t, o.mayWait(at(9)), "it carries the revocation")

	of := func(members int) *verified.View {
		return &verified.View{Roster: &member.Roster{Members: make([]member.Member, members)}}
	}
	require.Zero(t, o.joinPause(of(cluster.LargeSwarm-1)))
	require.Equal(t, 6*time.Second, o.joinPause(of(300)))
}

// The backoff grows with each refusal. Different content is not delayed.
func TestARefusedPublishIsNotProposedAtOnce(t *testing.T) {
	at, tm := time.Unix(1_800_000_000, 0), cluster.Profiles["lan"]
	p := &rollout.Publish{Roster: order.RosterRef{Epoch: 7}}
	var r publishBackoff
	require.False(t, r.blocks(p, at))
	for _, want := range []time.Duration{tm.Retry, 2 * tm.Retry, 4 * tm.Retry} {
		r.record(p, at, tm)
		require.True(t, r.blocks(p, at.Add(want-1)), want)
		at = at.Add(want)
		require.False(t, r.blocks(p, at), want)
	}
	for range 20 {
		r.record(p, at, tm)
	}
	require.True(t, r.blocks(p, at.Add(maxBackoffCalls*tm.Call-1)))
	require.False(t, r.blocks(p, at.Add(maxBackoffCalls*tm.Call)))
	require.False(t, r.blocks(&rollout.Publish{Roster: p.Roster, ExpectRoster: manifest.Sum(nil)}, at))
}
