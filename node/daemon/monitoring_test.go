package daemon

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
)

func TestANodeRunsWithoutItsPortForPrometheus(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer other.Close()
	c, key := operator(t, t.TempDir())
	c.Scraped = config.Prometheus{Enabled: true, Listen: other.Addr().String()}
	ctx, cancel := context.WithCancel(t.Context())
	opened, done := make(chan *node.Node, 1), make(chan error, 1)
	go func() {
		done <- Run(ctx, c, nil, Options{OperatorKey: key, Started: func(n *node.Node) { opened <- n }})
	}()
	n := <-opened
	require.Eventually(t, func() bool {
		s := n.Status()
		return s.Joined && slices.ContainsFunc(s.Warnings, func(w node.Warning) bool { return w.Code == "prometheus_port" })
	}, time.Minute, 10*time.Millisecond)
	cancel()
	require.NoError(t, <-done)
}

func TestMissingAlertCommandCausesAWarning(t *testing.T) {
	c := &config.Config{Alerts: config.Alerts{Command: []string{"no-such-pager"}}}
	require.Contains(t, configWarnings(c)[0], `alerts.command cannot be run: exec: "no-such-pager"`)
}

func TestMoreMetricsThanANodeStores(t *testing.T) {
	source := config.Source{Pick: map[string]string{"a": "a", "b": "b"}}
	c := &config.Config{Measure: config.Measure{Sources: slices.Repeat([]config.Source{source}, 33)}}
	require.Contains(t, configWarnings(c)[0], "picks 66 metrics, but a node stores at most 64")
}

func TestRetiredTeamsConnectorCausesAWarning(t *testing.T) {
	c := &config.Config{Alerts: config.Alerts{Webhook: "https://acme.webhook.office.com/webhookb2/x"}}
	require.Contains(t, configWarnings(c)[0], "Workflows")
}
