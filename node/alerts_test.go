package node

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/receipts"
	"github.com/starling-swarm/starling/node/join"
)

// A base station raises alerts even if it does not vote, so it needs the robots' reports.
func TestBaseReceivesReportsAndServesAlertReceipts(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 1, "1.0.0")
	i, err := join.New(join.Invite{
		Swarm: "orchard-3", Root: s.op.View().Root, Operator: s.op.cluster.Key(), Addrs: []string{s.op.rpc.Bulk.Addr().String()},
		Role: member.Base, Expires: time.Now().Add(time.Hour), Uses: 1,
	})
	require.NoError(t, err)
	require.NoError(t, s.op.admin.Book.Add(i))
	cfg := loopback(filepath.Join(s.dir, "base"))
	cfg.Name, cfg.Invite = "base", i
	base := s.start(cfg)
	s.wait("the base has a report", func() bool {
		return slices.ContainsFunc(base.Nodes().Nodes, func(w NodeView) bool { return w.ID == "r01" && len(w.Reports) > 0 })
	})
	require.False(t, base.View().Votes())

	base.AlertReceipts().Serve(func(rule string) receipts.List { return receipts.List{Sender: receipts.Token{rule[0]}} })
	s.wait("the laptop has the receipts", func() bool {
		l, err := s.op.AlertReceipts().Query(s.ctx, "base", "program")
		return err == nil && l.Sender == receipts.Token{'p'}
	})
}
