package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/health/status"
	"github.com/starling-swarm/starling/node/internal/receipts"
)

// A base station raises alerts even if it does not vote, so it needs the robots' reports.
func TestBaseReceivesReportsAndServesAlertReceipts(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 1, "1.0.0")
	base := s.addBase("base")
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

func TestBaseRaisesTheAlertForExposedSecrets(t *testing.T) {
	r := newConfiguredRobot(t)
	base, r02 := r.addBase("base"), r.addRobot("r02")
	r.wait("r02 has joined", func() bool { return r02.cluster.IsReady() && r.op.View().Member(r02.cluster.Key()) != nil })
	r02.stop()
	<-r02.gone
	r.awaitRollout(r.apply("fast"), order.Finished)
	_, err := r.op.Revoke(r.ctx, "r02")
	require.NoError(t, err)
	r.wait("the base raises the alert", func() bool {
		in := status.Input{Now: time.Now(), Status: base.Status(), Nodes: base.Nodes().Nodes, Monitor: &status.Monitor{Rules: []string{"trust"}, Swarm: true}}
		return slices.ContainsFunc(status.Evaluate(in).Findings, func(f status.Finding) bool { return f.Code == "secrets_exposed" })
	})
}
