package inspectcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// maxNamed is the number of members that one line names.
const maxNamed = 10

// NewAlerts returns "starling alerts".
func NewAlerts(c *cli.Env) *cobra.Command {
	cmd := cli.Group("alerts", "Show the alerts that are on, and whether their messages get out", alertsTest(c), alertsRules(c))
	cmd.Long = `Show the alerts that are on at this machine's node. The operator's node and a base
watch the whole swarm. Every problem that needs a person raises an alert, such as a
failing program, an automatic rollback, a silent robot or a low battery. The start
and the end of each alert go to the node's log, and to the command and the webhook
under alerts: in its configuration.`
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
		c.Hint("ask the operator's node or a base; a robot watches itself if it has alerts.command or alerts.webhook; alerts.disable switches rules off")
		return
	}
	rows, next := [][]string{{"RULE", "SINCE", "WHAT"}}, []string{}
	for _, x := range a.On {
		if x.Unknown {
			x.Text += " (the last that was known)"
		}
		rows = append(rows, []string{x.Rule, human.FormatAge(max(0, int64(time.Since(x.Since)/time.Second))), x.Text})
		if !slices.Contains(next, x.Next) {
			next = append(next, x.Next)
		}
	}
	if len(a.On) == 0 {
		c.Print("no alert is on")
	} else {
		c.Table(rows)
	}
	for _, n := range next[:min(len(next), 5)] {
		c.Hint("%s", n)
	}
	if a.LeftOut > 0 {
		c.Print("%s %d more are left out: there is no room for them", c.Color(cli.Yellow, "!"), a.LeftOut)
	}
	whom := "the swarm"
	if a.Watches == "self" {
		whom = "this robot"
	}
	rows = [][]string{{"watches", whom + ": " + strings.Join(a.Rules, " ")}}
	if unasked := slices.DeleteFunc(a.Unasked, func(id string) bool { return slices.Contains(a.Older, id) }); len(unasked) > 0 {
		rows = append(rows, []string{"", "no answer yet on battery, disk and thresholds: " + human.JoinFirst(unasked, maxNamed, " ")})
	}
	if len(a.Older) > 0 {
		rows = append(rows, []string{"", "an older Starling, which tells no battery, disk or threshold: " + human.JoinFirst(a.Older, maxNamed, " ")})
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
		Short: "Send a message by each way of alerts, and say how it fared",
		Long: `Have this machine's node send a message by each way: its log, and the command and
the webhook under alerts: in its configuration, as it was when the node started.
Each is tried once; the exit code is 1 if one fails.`,
		Example: `  starling alerts test
  starling alerts test --json
  sudo starling alerts test --addr unix:/var/lib/starling/api.sock`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var failed error
			err := cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*api.AlertTest, error) {
				t, err := cl.TestAlerts(ctx)
				if err == nil && slices.ContainsFunc(t.Ways, func(w api.AlertWay) bool { return w.Error != "" }) {
					failed = problem.Outcome{Code: api.Failed}
				}
				return t, err
			}, func(t *api.AlertTest) { printAlertTest(c, t) })
			return cmp.Or(err, failed)
		},
	}
}

func printAlertTest(c *cli.Env, t *api.AlertTest) {
	var rows [][]string
	next := ""
	for _, w := range t.Ways {
		how := "sent"
		if w.Error != "" {
			how, next = "FAILED: "+w.Error, "mend it, or alerts."+w.Way+" in the node's configuration; the node reads that when it starts"
		} else if w.To != "" {
			how += " to " + w.To
		}
		rows = append(rows, []string{w.Way, how})
	}
	c.Table(rows)
	if len(t.Ways) == 1 {
		next = "for more than the node's log, write alerts.command or alerts.webhook into its configuration, and start it again"
	}
	if next != "" {
		c.Hint("%s", next)
	}
}

func alertsRules(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "prometheus-rules",
		Short: "Print alerting rules for a Prometheus that scrapes nodes",
		Long: `Print a file of alerting rules for Prometheus, to be named under rule_files: in
its configuration. Nodes with prometheus: true in theirs can be scraped.`,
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
		text += fmt.Sprintf(", %d wait, %d lost", w.Waiting, w.Lost)
	}
	if w.Error != "" {
		text += "; FAILS: " + w.Error
	}
	return text
}
