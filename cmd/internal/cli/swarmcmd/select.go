package swarmcmd

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/background"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
)

// listTimeout is how long "swarm ls" waits for each node.
const listTimeout = 3 * time.Second

// SwarmList is the output of "starling swarm ls".
type SwarmList struct {
	Schema string        `json:"schema"`
	Swarms []ListedSwarm `json:"swarms"`
}

// A ListedSwarm is one swarm of this laptop. Health and Releases are absent unless its node responds.
type ListedSwarm struct {
	Name        string             `json:"name"`
	Dir         string             `json:"dir"`
	Selected    bool               `json:"selected"`
	Development bool               `json:"development"`
	Node        string             `json:"node"` // "running", "stopped" or "unknown"
	Text        string             `json:"text"`
	Health      node.Verdict       `json:"health,omitempty"`
	Releases    []node.ReleaseName `json:"releases,omitempty"` // the active release of each component
}

// UseResult is the output of "starling swarm use".
type UseResult struct {
	Schema  string `json:"schema"`
	Default string `json:"default"` // empty after --unset
}

func swarmList(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List this laptop's swarms, with their health and releases",
		Long: `List the swarms that --swarm can select. An asterisk marks the selected swarm.
The health and the releases of a swarm are known only while its node is running.`,
		Example: `  starling swarm ls
  starling swarm ls --json
  starling swarm ls --timeout 10s`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := swarmdir.List()
			if err != nil {
				return err
			}
			selected, _ := c.Home() // there may be none
			out, rows := SwarmList{"starling.swarms/v1", []ListedSwarm{}}, [][]string{{"", "NAME", "RELEASE", "HEALTH"}}
			for _, s := range all {
				l := ListedSwarm{Name: s.Name, Dir: s.Dir.Path(), Selected: s.Dir.Same(selected), Development: keystore.IsDevelopment(s.Dir.Path()), Node: "running"}
				if err := l.assess(cmd.Context(), c); background.NoListener(err) {
					l.Node, l.Text = "stopped", "unknown: this laptop's node is not running"
				} else if err != nil {
					l.Node, l.Text = "unknown", "unknown: "+problem.Of(err).Reason
				}
				releases := lists.Map(l.Releases, func(r node.ReleaseName) string { return r.Component + " " + r.Version })
				out.Swarms = append(out.Swarms, l)
				rows = append(rows, []string{map[bool]string{true: "*"}[l.Selected], l.Name, cli.OrDash(strings.Join(releases, ", ")), l.Text})
			}
			return cmp.Or(cmd.Context().Err(), c.Result(out, func() {
				if c.Table(rows); len(all) == 0 {
					c.Hint("to create a swarm, run: starling init NAME")
				}
			}))
		},
	}
}

// assess fills in what the swarm's node reports.
func (l *ListedSwarm) assess(ctx context.Context, c *cli.Env) error {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	other, err := cli.OpenSwarm(c, l.Name)
	if err != nil {
		return err
	}
	defer cli.Disconnect(other)
	cl, err := other.Client()
	if err != nil {
		return err
	}
	s, err := cl.Status(ctx)
	members := &node.Nodes{}
	if err == nil && s.Joined {
		members, err = cl.Nodes(ctx)
	}
	if err != nil {
		return err
	}
	a := node.Assess(s, members.Nodes)
	l.Health, l.Text = a.Verdict, a.Headline
	for _, component := range s.Components {
		if component.Active != nil {
			l.Releases = append(l.Releases, *component.Active)
		}
	}
	return nil
}

func swarmUse(c *cli.Env) *cobra.Command {
	var unset bool
	cmd := &cobra.Command{
		Use:   "use [NAME]",
		Short: "Set the default swarm of this laptop",
		Long: `Set the default swarm. A command selects its swarm by the first of these:

  1. --swarm or --dir
  2. $STARLING_HOME
  3. $STARLING_SWARM
  4. the default swarm
  5. the only swarm

To give a name to a swarm that "init --dir" has created elsewhere, link to it:
ln -s DIRECTORY ~/.config/starling/NAME`,
		Example: `  starling swarm use lab
  starling swarm use farm --json
  starling swarm use --unset`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) (err error) {
			var s swarmdir.Named
			if unset == (len(args) == 1) {
				return problem.Usage("specify either a swarm or --unset; to list the swarms, run: starling swarm ls")
			} else if !unset {
				s, err = swarmdir.Find(args[0])
			}
			if err == nil {
				err = swarmdir.SetDefault(s.Name)
			}
			if err != nil {
				return err
			}
			if !unset && !cli.SelectsWithoutFlag(c, s.Dir) {
				c.Warn("$STARLING_HOME or $STARLING_SWARM selects another swarm in this shell")
			}
			return c.Result(UseResult{"starling.default-swarm/v1", s.Name}, func() { c.Print("Default swarm: %s", cmp.Or(s.Name, "none")) })
		},
	}
	cmd.Flags().BoolVar(&unset, "unset", false, "remove the default, so that each command must select a swarm")
	return cmd
}
