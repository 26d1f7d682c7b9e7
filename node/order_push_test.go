package node

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// newPair returns a swarm that is not bootstrapped yet, with two robots that know each other.
func newPair(t *testing.T) (s *swarm, a, b *testNode) {
	s = newSwarm(t, 2, "1.0.0")
	a, b = s.robots[0], s.robots[1]
	s.wait("the robots know each other", func() bool {
		return a.cluster.IsReady() && b.cluster.IsReady() && a.cluster.MayBeOnline(b.cluster.Key())
	})
	return s, a, b
}

func TestPushedOrdersAndDocumentsAreVerified(t *testing.T) {
	t.Parallel()
	s, robot, other := newPair(t)
	listed, _ := s.op.cluster.ReadyView().Trust.Release("app", "1.0.0")
	release, err := s.op.cluster.Docs.Get(join.ReleaseDocument, listed.Ref.Digest)
	require.NoError(t, err)
	plan := s.plan(manifest.Ref{}, listed.Ref).Seal()
	push := func(from envelope.Key, p metadata.OrderPush) error {
		p.Format = metadata.PushFormat
		_, err := robot.rpc.Dispatch(s.ctx, from, metadata.PushProtocol, canonical.Encode(p))
		return err
	}
	stored := func() error {
		_, err := robot.cluster.Docs.Get(join.PlanDocument, plan.Digest())
		return err
	}
	forged := s.plan(manifest.Ref{}, listed.Ref).Seal().Sign(newKey(t)).Encode()
	signed := plan.Sign(s.operator).Encode()

	require.ErrorContains(t, push(other.cluster.Key(), metadata.OrderPush{Release: release, Plan: signed}), "only voters and operators")
	require.Error(t, push(s.op.cluster.Key(), metadata.OrderPush{Release: release, Plan: forged}))
	require.Error(t, push(s.op.cluster.Key(), metadata.OrderPush{Release: []byte("unsigned"), Plan: signed}))
	require.ErrorIs(t, stored(), verified.ErrNoDocument)
	require.ErrorContains(t, push(s.op.cluster.Key(), metadata.OrderPush{Genesis: signed}), "bootstrap document rejected")
	require.ErrorIs(t, push(s.op.cluster.Key(), metadata.OrderPush{Order: make([]join.Proof, 2)}), canonical.ErrMalformed)
	require.Nil(t, robot.cluster.ReadyView().Order)

	require.NoError(t, push(s.op.cluster.Key(), metadata.OrderPush{Release: release, Plan: signed}))
	require.NoError(t, stored())
}

func TestRedialRetriesOnlyWhileTheLinkIsDown(t *testing.T) {
	t.Parallel()
	s, robot, other := newPair(t)
	attempts := func(peer envelope.Key, wanted bool, failure error) (n int) {
		err := robot.rpc.Redial(s.ctx, peer, func() bool { return wanted }, func() error {
			if n++; n < 3 {
				return failure
			}
			return nil
		})
		require.Equal(t, n == 3, err == nil)
		return n
	}
	require.Equal(t, 3, attempts(other.cluster.Key(), true, p2p.ErrUnreachable))
	require.Equal(t, 1, attempts(other.cluster.Key(), false, p2p.ErrUnreachable), "the request is out of date")
	require.Equal(t, 1, attempts(other.cluster.Key(), true, p2p.ErrRefused))
	require.Equal(t, 1, attempts(other.cluster.Key(), true, fmt.Errorf("%w: %w", p2p.ErrUnreachable, syscall.ECONNREFUSED)))
	require.Equal(t, 1, attempts(envelope.KeyOf(newKey(t)), true, p2p.ErrUnreachable), "gossip does not know the peer")
}
