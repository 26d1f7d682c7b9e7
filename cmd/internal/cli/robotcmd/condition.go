package robotcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/install"
)

// NewCondition returns "starling condition".
func NewCondition(c *cli.Env) *cobra.Command {
	return cli.Group("condition", "Set or show this robot's conditions for downloading", conditionSet(c), conditionShow(c))
}

func conditionShow(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "show",
		Short: "Show the download conditions and whether they are met",
		Example: `  starling condition show
  starling condition show --json
  starling condition show --addr unix:/run/starling/api.sock`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Query(cmd.Context(), c, (*api.Client).Conditions, func(all *node.Conditions) { printConditions(c, all) })
		},
	}
}

func conditionSet(c *cli.Env) *cobra.Command {
	var life string
	cmd := &cobra.Command{
		Use:   "set NAME=yes|no ...",
		Short: "Report whether this robot is charging or standing still",
		Long: `Report whether this robot is charging or standing still. The robot downloads
images only while all conditions in transfer.only_when are met.

A value expires after --for, and is then treated as "no". The robot's program
should therefore run this command periodically.

The third condition, idle, is met while the update lock is unlocked. See
"starling lock".`,
		Example: `  starling condition set charging=yes
  starling condition set charging=yes still=no --for 1m
  starling condition set still=yes --for 30s --json`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			d, err := cli.ParseDuration("--for", life)
			if err != nil {
				return err
			}
			if d <= 0 || d > install.MaxLease {
				return problem.Usage(fmt.Sprintf("invalid --for %q: expected a duration such as 1m, at most 24h", life))
			}
			q := node.ConditionsRequest{Words: map[node.Condition]bool{}, Seconds: d.Seconds()}
			for _, a := range args {
				name, word, _ := strings.Cut(a, "=")
				if name == "" || word != "yes" && word != "no" {
					return problem.Usage(fmt.Sprintf("invalid condition %q: expected charging=yes, charging=no, still=yes or still=no", a))
				}
				if _, twice := q.Words[node.Condition(name)]; twice {
					return problem.Usage(fmt.Sprintf("condition %s is given more than once", name))
				}
				q.Words[node.Condition(name)] = word == "yes"
			}
			return cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*node.Conditions, error) {
				return cl.SetConditions(ctx, q)
			}, func(all *node.Conditions) { printConditions(c, all) })
		},
	}
	cmd.Flags().StringVar(&life, "for", "1m", "`duration` after which the values expire, at most 24h")
	return cmd
}

func printConditions(c *cli.Env, all *node.Conditions) {
	rows := [][]string{{"CONDITION", "REQUIRED", "MET", "EXPIRES IN"}}
	for _, v := range all.All {
		left := "-"
		if v.Said {
			left = fmt.Sprintf("%.0f s", v.LeftSeconds)
		}
		rows = append(rows, []string{string(v.Name), yesNo(v.Needed), yesNo(v.Holds), left})
	}
	c.Table(rows)
	if all.Hold {
		c.Print("%s", all.Text)
	} else {
		c.Print("not downloading: %s", all.Text)
	}
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
