package node

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/order/ordertest"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// Two nodes hold different certified orders with the same index. They detect that through gossip,
// exchange the proofs, and both suspend updates.
func TestAForkIsFoundByGossip(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 0)
	i, err := s.op.Invite(s.ctx, InviteRequest{Role: "base", NoVote: true})
	require.NoError(t, err)
	cfg := loopback(s.dir + "/r01")
	cfg.Name, cfg.Invite = "r01", i
	base := s.start(cfg)
	s.wait("the base node", base.cluster.IsReady)

	v := s.op.cluster.View()
	start := order.Order{Swarm: v.Swarm, Generation: 1, Roster: v.RosterRef, Trust: v.Trust.Ref()}
	h := ordertest.Begin(s.operator, v.Trust.Roles(), start, "start")
	truths := []order.Proven{h.Certify(5, 3, nil), h.Certify(5, 4, func(o *order.Order) { o.Halt = 7 })}
	for i, m := range []**testNode{&s.op, &base} {
		n := *m
		n.stop()
		<-n.gone
		require.NoError(t, os.WriteFile(n.cluster.Dir.Path("genesis"), h.Sealed.Encode(), 0o600))
		k, err := verified.Open(n.cluster.Dir, n.cluster.Membership, n.cluster.Key(), clustertest.Log)
		require.NoError(t, err)
		require.NoError(t, k.Apply(&join.MetaReply{Order: verified.EncodeProofs(truths[i])}, true))
		next := n.cfg
		next.Invite = nil
		*m = s.start(next)
	}
	s.wait("both hold", func() bool {
		return s.op.cluster.IsReady() && base.cluster.IsReady() && s.op.cluster.ReadyView().Alarm != "" && base.cluster.ReadyView().Alarm != ""
	})
	for i, n := range []*testNode{s.op, base} {
		require.Equal(t, truths[i].Order.Digest(), n.cluster.ReadyView().Order.Digest(), "what was there first stays")
		require.ErrorContains(t, n.host.Permits.Request(s.ctx, "app", manifest.Ref{}, false), "conflicting swarm states")
	}
}
