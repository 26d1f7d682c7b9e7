package inspectcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node/api"
)

// maxNamed is the number of members that one line names.
const maxNamed = 10

// NewAlerts returns "starling alerts".
func NewAlerts(c *cli.Env) *cobra.Command {
	cmd := cli.Group("alerts", "Show firing alerts and the state of the alert channels", alertsTest(c), alertsRules(c))
	cmd.Long = `Show the alerts that are firing on this node. The operator's laptop and base
stations monitor the whole swarm. Every problem that needs attention raises an
alert, such as a failing program, an automatic rollback, an unreachable robot or
a low battery.

When an alert fires or resolves, the node writes a message to its log. It also
sends the message to alerts.command and alerts.webhook, if they are configured.`
	cmd.Example = `  starling alerts
  starling alerts --json
  starling alerts test`
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return cli.UnknownCommand(cmd, args[0])
		}
		return cli.Query(cmd.Context(), c, (*api.Client).Alerts, func(a *api.Alerts) { printAlerts(c, a) })
	}
	return cmd
}

func printAlerts(c *cli.Env, a *api.Alerts) {
	if a.Watches == "nothing" {
		c.Print("this node raises no alerts")
		c.Hint("run this command on the operator's laptop or a base station; a robot monitors itself only if alerts.command or alerts.webhook is set and alerts.disable does not turn off all rules")
		return
	}
	rows, next := [][]string{{"RULE", "AGE", "DESCRIPTION"}}, []string{}
	for _, x := range a.On {
		if x.Unknown {
			x.Text += " (last known state)"
		}
		rows = append(rows, []string{x.Rule, human.FormatAge(max(0, int64(time.Since(x.Since)/time.Second))), x.Text})
		next = lists.AppendNew(next, x.Next)
	}
	if len(a.On) == 0 {
		c.Print("no alerts are firing")
	} else {
		c.Table(rows)
	}
	for _, n := range next[:min(len(next), 5)] {
		c.Hint("%s", n)
	}
	if a.LeftOut > 0 {
		c.Print("%s %s not shown, because the node's alert table is full", c.Color(cli.Yellow, "!"), human.Count(a.LeftOut, "more alert"))
	}
	scope := "the swarm"
	if a.Watches == "self" {
		scope = "this robot"
	}
	rows = [][]string{{"monitoring", scope + ", with the rules " + strings.Join(a.Rules, ", ")}}
	if unasked := slices.DeleteFunc(a.Unasked, func(id string) bool { return slices.Contains(a.Older, id) }); len(unasked) > 0 {
		rows = append(rows, []string{"", "no metrics (battery, disk, thresholds) received yet from: " + human.JoinFirst(unasked, maxNamed, ", ")})
	}
	if len(a.Older) > 0 {
		rows = append(rows, []string{"", "these robots need a newer Starling version to report battery, disk or threshold data: " + human.JoinFirst(a.Older, maxNamed, ", ")})
	}
	for _, w := range a.Ways {
		rows = append(rows, []string{w.Way, describeChannel(w)})
	}
	c.Print("")
	c.Table(rows)
}

func alertsTest(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "test",
		Short: "Send a test message through each alert channel",
		Long: `Send a test message through each alert channel of this node: the log,
alerts.command and alerts.webhook. The node uses the configuration that it read
when it started.

Each channel is tried once. The exit code is 1 if any channel fails.`,
		Example: `  starling alerts test
  starling alerts test --json
  sudo starling alerts test --addr unix:/var/lib/starling/api.sock`,
		Args: cobra.NoArgs,
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, _ []string) error {
			t, err := cl.TestAlerts(ctx)
			if err != nil {
				return err
			}
			failed := slices.ContainsFunc(t.Ways, func(w api.AlertWay) bool { return w.Error != "" })
			return cli.Verdict(c, t, !failed, api.Failed, func() { printAlertTest(c, t) })
		}),
	}
}

func printAlertTest(c *cli.Env, t *api.AlertTest) {
	var rows [][]string
	next := ""
	for _, w := range t.Ways {
		how := "sent"
		if w.Error != "" {
			how, next = "FAILED: "+w.Error, "fix the "+w.Way+", or correct alerts."+w.Way+" in the node's configuration and restart the node"
		} else if w.To != "" {
			how += " to " + w.To
		}
		rows = append(rows, []string{w.Way, how})
	}
	c.Table(rows)
	if len(t.Ways) == 1 {
		next = "alerts go only to the node's log; to receive them elsewhere, set alerts.command or alerts.webhook in the node's configuration and restart the node"
	}
	if next != "" {
		c.Hint("%s", next)
	}
}

func alertsRules(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "prometheus-rules",
		Short: "Print alerting rules for Prometheus",
		Long: `Print a file of Prometheus alerting rules. Save the output, and list the file
under rule_files in the Prometheus configuration.

Prometheus can scrape every node that has "prometheus: true" in its
configuration.`,
		Example: `  starling alerts prometheus-rules
  starling alerts prometheus-rules -q
  starling alerts prometheus-rules --json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return c.Result(RulesResult{"starling.prometheus-rules/v1", c.PrometheusRules}, func() { c.Print("%s", plain.Lines(strings.TrimSuffix(c.PrometheusRules, "\n"))) })
		},
	}
}

// RulesResult is the output of "starling alerts prometheus-rules".
type RulesResult struct {
	Schema string `json:"schema"`
	YAML   string `json:"yaml"`
}

// describeChannel returns the delivery statistics of an alert channel as text.
func describeChannel(w api.AlertWay) string {
	text := fmt.Sprintf("%d sent", w.Sent)
	if w.To != "" {
		text += " to " + w.To
	}
	if w.Skipped > 0 {
		text += fmt.Sprintf(", %d already delivered by another node", w.Skipped)
	}
	if w.Waiting > 0 || w.Lost > 0 {
		text += fmt.Sprintf(", %d queued, %d dropped", w.Waiting, w.Lost)
	}
	if w.Error != "" {
		text += "; FAILING: " + w.Error
	}
	return text
}
