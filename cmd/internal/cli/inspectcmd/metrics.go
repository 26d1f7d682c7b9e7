package inspectcmd

import (
	"context"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// NewMetrics returns "starling metrics".
func NewMetrics(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "metrics [NODE] [NAME…]",
		Short: "Show a node's metrics, now and over the last 24 hours",
		Long: `Show a node's metrics: the current value and the last 24 hours of each metric,
breached thresholds, failing metric sources, and system information.

Without NODE, show this node's metrics. Other nodes are queried over the
network. Each NAME selects metrics, and may contain the wildcard *.

In the last column, each bar is the median of one hour, scaled between the day's
lowest and highest value. A dot marks an hour without values.`,
		Example: `  starling metrics r07
  starling metrics r07 battery_percent 'motor_*'
  starling metrics --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*node.MetricsView, error) {
				return fetchMetrics(ctx, cl, args)
			}, func(v *node.MetricsView) { printMetrics(c, v) })
		},
	}
}

// fetchMetrics fetches the metrics that match the given names. If the first name is the name of a
// member, fetchMetrics queries that member instead of this machine.
func fetchMetrics(ctx context.Context, cl *api.Client, names []string) (*node.MetricsView, error) {
	var id member.ID
	var members []string
	if len(names) > 0 {
		var err error
		if members, err = cli.MemberNames(ctx, cl); err != nil {
			return nil, err
		}
		if slices.Contains(members, names[0]) {
			id, names = member.ID(names[0]), names[1:]
		}
	}
	v, err := cl.Metrics(ctx, id, true)
	if err != nil || len(names) == 0 {
		return v, err
	}
	var chosen []string
	has := lists.Map(v.Metrics, func(m node.MetricView) string { return m.Name })
	for i, name := range strings.Split(strings.Join(names, ","), ",") {
		found := slices.DeleteFunc(slices.Clone(has), func(m string) bool {
			is, err := path.Match(name, m)
			return !is || err != nil
		})
		switch {
		case len(found) > 0:
			chosen = append(chosen, found...)
		case i == 0 && id == "":
			return nil, problem.New(api.Usage, "starling node ls", "%q is neither a member of the swarm nor a metric of this node%s", name, cli.DidYouMean(name, append(members, has...)))
		default:
			return nil, problem.New(api.Usage, strings.TrimSpace("starling metrics "+string(id)), "%s has no metric %q%s", v.Node, name, cli.DidYouMean(name, has))
		}
	}
	v.Metrics = slices.DeleteFunc(v.Metrics, func(m node.MetricView) bool { return !slices.Contains(chosen, m.Name) })
	return v, nil
}

func printMetrics(c *cli.Env, v *node.MetricsView) {
	rows := [][]string{{"METRIC", "NOW", "AGE", "MIN", "MEDIAN", "MAX", "LAST DAY"}}
	for _, m := range v.Metrics {
		row := []string{m.Name, formatMetric(m.Name, m.Value), human.FormatAge(m.AgeSeconds), "-", "-", "-", "-"}
		if d := m.Day; d != nil {
			row = append(row[:3], formatMetric(m.Name, float64(d.Min)), formatMetric(m.Name, float64(d.Median)), formatMetric(m.Name, float64(d.Max)), sparkline(d))
		}
		rows = append(rows, row)
	}
	if len(v.Metrics) == 0 {
		c.Print("%s has no metrics yet", cli.OrDash(string(v.Node)))
	} else {
		c.Table(rows)
	}
	rows = [][]string{{""}, {"node", cli.OrDash(string(v.Node))}}
	for _, name := range slices.Sorted(maps.Keys(v.Facts)) {
		rows = append(rows, []string{name, v.Facts[name]})
	}
	c.Table(rows)
	for _, t := range v.Breached {
		c.Print("%s %s (for %s)", c.Color(cli.Red, "!"), t.Words, human.FormatAge(int64(v.Time.Sub(t.Since).Seconds())))
	}
	for _, t := range v.Failing {
		c.Print("%s metrics are missing from %s: %s (for %s)", c.Color(cli.Yellow, "!"), t.Name, t.Words, human.FormatAge(int64(v.Time.Sub(t.Since).Seconds())))
	}
}

// formatMetric formats a metric's value. If the name ends in "_bytes", the value is formatted as a
// size. Otherwise, values from 1000 upwards are formatted as integers, and smaller values with four
// significant digits.
func formatMetric(name string, x float64) string {
	switch size := math.Abs(x); {
	case size >= math.MaxFloat32: // nodes store an infinity as this value
		return fmt.Sprint(math.Inf(int(math.Copysign(1, x))))
	case strings.HasSuffix(name, "_bytes") && x >= 0 && x < 1<<62:
		return human.FormatBytes(int64(x))
	case size >= 1000 && size < 1e15:
		return fmt.Sprintf("%.0f", x)
	}
	return strconv.FormatFloat(x, 'g', 4, 64)
}

// sparkline returns one character for each hour.
func sparkline(d *node.MetricDay) string {
	bars := []rune("▁▂▃▄▅▆▇█")
	var out []rune
	for _, x := range d.Hours {
		switch {
		case x == nil:
			out = append(out, '·')
		case d.Max <= d.Min:
			out = append(out, bars[0])
		default:
			share := (float64(*x) - float64(d.Min)) / (float64(d.Max) - float64(d.Min))
			out = append(out, bars[int(math.Round(min(max(share, 0), 1)*float64(len(bars)-1)))])
		}
	}
	return string(out)
}
