package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os/exec"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/health/notifier"
	"github.com/starling-swarm/starling/node/internal/metrics/exposition"
)

// monitoring runs a node's alerts and its Prometheus endpoint. Their failures never stop the node.
type monitoring struct {
	alerts *notifier.Service
	page   *exposition.Server // nil unless enabled
}

func newMonitoring(c *config.Config, operator bool, log *slog.Logger) *monitoring {
	t := &monitoring{alerts: notifier.New(notifier.Config{
		Alerts: c.Alerts, Dir: c.Dir, Profile: c.Profile, Swarm: operator || c.Base, Scraped: c.Scraped.Enabled, Log: log,
		Launcher: sync.OnceValue(func() install.Launcher { return launcher("alerts", c.Dir, log) }),
	})}
	if c.Scraped.Enabled {
		t.page = exposition.NewServer(c.Scraped.Address(), log)
	}
	return t
}

func (t *monitoring) amend(s *node.Status) {
	t.alerts.AddWarnings(s)
	if t.page != nil {
		t.page.Amend(s)
	}
}

// run runs until ctx is cancelled, and then returns nil.
func (t *monitoring) run(ctx context.Context, n *node.Node) error {
	var g errgroup.Group
	g.Go(func() error { return t.alerts.Run(ctx, n) })
	if t.page != nil {
		g.Go(func() error { return t.page.Run(ctx, n, t.alerts) })
	}
	return g.Wait()
}

// alertWarnings describes settings that would prevent the delivery of alerts.
func alertWarnings(c *config.Config) (all []string) {
	if argv := c.Alerts.Command; len(argv) > 0 {
		if _, err := exec.LookPath(argv[0]); err != nil {
			all = append(all, fmt.Sprintf("alerts.command cannot be run: %v", err))
		}
	}
	if len(c.Alerts.WebhookHeaders) > 0 && c.Alerts.Webhook == "" {
		all = append(all, "alerts.webhook_headers has no effect, because alerts.webhook is missing")
	}
	if c.Alerts.WebhookFormat != "" && c.Alerts.Webhook == "" {
		all = append(all, "alerts.webhook_format has no effect, because alerts.webhook is missing")
	}
	if u, err := url.Parse(c.Alerts.Webhook); err == nil && strings.HasSuffix(strings.ToLower(u.Hostname()), ".webhook.office.com") {
		all = append(all, "alerts.webhook is an Office 365 connector, which Microsoft has retired; create a webhook with the Workflows app of Teams")
	}
	return all
}
