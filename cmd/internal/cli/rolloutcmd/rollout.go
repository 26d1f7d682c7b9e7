package rolloutcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/cli/ownersign"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// NewRollout returns "starling rollout". The commands watch and wait become subcommands of it.
func NewRollout(c *cli.Env, watch, wait *cobra.Command) *cobra.Command {
	return cli.Group("rollout", "Plan, start, watch and control rollouts",
		rolloutPlan(c), rolloutStart(c), rolloutLs(c), rolloutShow(c), watch, wait,
		pauseOrResume(c, rollout.VerbPause, "Pause a rollout, so that no further robots start updating"),
		pauseOrResume(c, rollout.VerbResume, "Resume a rollout, ignoring the robots that caused its hold"),
		rolloutSkip(c), rolloutExplain(c), NewRollback(c))
}

func rolloutLs(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List rollouts, newest first",
		Example: `  starling rollout ls
  starling rollout ls --json
  starling rollout ls --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Query(cmd.Context(), c, (*api.Client).Rollouts, func(all *node.Rollouts) {
				rows := [][]string{{"ID", "RELEASE", "STATUS", "STAGE", "REASON"}}
				tries := 0
				for i := range all.Rollouts {
					r := &all.Rollouts[i]
					if r.Final && !c.Verbose && ownersign.IsGenerated(r.Release.Ref()) {
						if tries++; tries > ownersign.RecentGenerated {
							continue
						}
					}
					release := r.Component + "/" + r.Release.String()
					if r.Settings != nil {
						release += " + " + r.Settings.Component + "/" + r.Settings.String()
					}
					rows = append(rows, []string{fmt.Sprint(r.ID), release, statusName(r), cli.OrDash(formatStage(r)), formatReason(r)})
				}
				c.Table(rows)
				c.Print("%s known to %s", human.Count(len(all.Rollouts), "rollout"), all.SeenBy)
				if tries > ownersign.RecentGenerated {
					c.Hint("to include %s with a generated version, add --verbose", human.Count(tries-ownersign.RecentGenerated, "older rollout"))
				}
			})
		},
	}
}

// statusName returns the status of a rollout. The API reports a paused rollout as held.
func statusName(r *node.RolloutView) string {
	if r.StatusValue() == order.Held && r.Code().IsPause() {
		return "paused"
	}
	return terms.Status(r.Status)
}

// formatStage returns the stage that a rollout is in or has ended in, or "" if all stages have passed.
func formatStage(r *node.RolloutView) string {
	if r.StageValue() == order.Done {
		return ""
	}
	return terms.Stage(r.Stage, r.Wave)
}

// formatStatus returns a rollout's status, with its stage if it has one.
func formatStatus(r *node.RolloutView) string {
	text := statusName(r)
	if stage := formatStage(r); stage != "" {
		text += " (stage: " + stage + ")"
	}
	return text
}

// formatReason returns the reason for a rollout's status.
func formatReason(r *node.RolloutView) string {
	if r.Reason == "" && r.StatusValue() == order.Finished {
		return "every stage passed"
	}
	return cli.OrDash(r.Reason)
}

func rolloutShow(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "show [ID]",
		Short: "Show a rollout and its history (default: the latest)",
		Example: `  starling rollout show
  starling rollout show 3
  starling rollout show 3 --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := fetchDetail(cmd.Context(), c, args)
			if err != nil {
				return err
			}
			return c.Result(r, func() {
				c.Print("%s", r.Text)
				c.Table([][]string{
					{"release", formatRelease(&r.RolloutView)},
					{"status", formatStatus(&r.RolloutView)},
					{"updating", cli.OrDash(strings.Join(r.Open, " "))},
					{"robots", cli.OrDash(cli.FormatCounts(r.Counts))},
				})
				for _, d := range r.Details {
					c.Print("%s", d)
				}
				for _, e := range r.Events {
					c.Print("%s  %s", e.Time.Local().Format("2006-01-02 15:04:05"), e.Text)
				}
			})
		},
	}
}

// formatRelease names a rollout's release and, if known, the previous release. The previous release
// is unknown for a rollout that was read from the history.
func formatRelease(r *node.RolloutView) string {
	text := r.Subject()
	if r.Counts == nil {
		return text
	}
	previous := "none"
	if r.From != nil {
		previous = r.From.String()
	}
	return text + " (previous release: " + previous + ")"
}

// fetchDetail fetches the rollout that args names, with its history.
func fetchDetail(ctx context.Context, c *cli.Env, args []string) (*node.RolloutDetail, error) {
	id, err := cli.ParseRolloutID(args)
	if err != nil {
		return nil, err
	}
	cl, err := c.Client()
	if err != nil {
		return nil, err
	}
	if id == 0 {
		s, err := cl.Status(ctx)
		if err != nil {
			return nil, err
		}
		r := operator.LatestRollout(s, 0)
		if r == nil {
			_, err := (&operator.Operator{Status: s}).FindRollout(ctx, 0)
			return nil, err
		}
		id = r.ID
	}
	return cl.Rollout(ctx, id)
}

func rolloutExplain(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "explain [ROBOT]",
		Short: "Explain the state of a rollout or a robot, and what to do",
		Example: `  starling rollout explain
  starling rollout explain r07
  starling rollout explain r07 --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, args []string) error {
			robot := member.ID("")
			if len(args) == 1 {
				robot = member.ID(args[0])
			}
			x, err := cl.Explain(ctx, robot)
			if err != nil {
				return err
			}
			return c.Result(x, func() {
				c.Print("%s", x.Text)
				if x.Until != "" {
					c.Print("  waiting until %s", x.Until)
				}
				if t := x.Target; t != nil {
					c.Print("  target: %s %s, by rule %s", t.Component, t.Release, t.Rule)
				}
				for _, d := range x.Details {
					c.Print("  %s", d)
				}
				c.Print("as seen by %s at %s", x.SeenBy, x.Time.Local().Format("15:04:05"))
				c.HintFor(x)
			})
		}),
	}
}

func pauseOrResume(c *cli.Env, verb rollout.Verb, short string) *cobra.Command {
	var reason string
	var unproven bool
	cmd := &cobra.Command{
		Use:   string(verb) + " [ID]",
		Short: short,
		Example: fmt.Sprintf(`  starling rollout %[1]s
  starling rollout %[1]s 3 --reason "harvest today"
  starling rollout %[1]s --json`, verb),
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := cli.ParseRolloutID(args)
			if err != nil {
				return err
			}
			if verb == rollout.VerbPause {
				return intervene.Pause(cmd.Context(), c, id, reason)
			}
			return intervene.Resume(cmd.Context(), c, id, operator.ResumeOptions{Reason: reason, WithoutCanary: unproven})
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason, recorded in the rollout's history")
	if verb == rollout.VerbResume {
		cmd.Flags().BoolVar(&unproven, "without-canary", false, "continue even though no canary has run the release")
	}
	return cmd
}

func rolloutSkip(c *cli.Env) *cobra.Command {
	var id uint64
	var reason string
	cmd := &cobra.Command{
		Use:   "skip ROBOT…",
		Short: "Continue a rollout without certain robots",
		Long: `Remove robots from a rollout in progress, for example while they are being
repaired. The rollout does not wait for them, and its health checks ignore them.
They install the release after the rollout has completed.

If a canary is skipped, another robot becomes a canary.`,
		Example: `  starling rollout skip r09
  starling rollout skip r09 r12 --id 3 --reason "in repair"
  starling rollout skip r09 --json`,
		Args: cobra.MinimumNArgs(1),
		RunE: cli.WithOperator(c, func(ctx context.Context, v *operator.Operator, args []string) error {
			r, err := v.FindRollout(ctx, id)
			if err != nil {
				return err
			}
			if r.Final {
				return problem.New(api.Refused, operator.NextStep(r), "nothing to skip: %s", r.Text)
			}
			set, err := robotsToSkip(v, args)
			if err != nil {
				return err
			}
			if err := v.AwaitQuorum(ctx); err != nil {
				return err
			}
			if err := v.Skip(ctx, r.ID, set, reason); err != nil {
				return err
			}
			return c.Result(follow.NewRolloutResult(r), func() {
				c.Print("Rollout %d (%s %s): continuing without %s", r.ID, r.Component, &r.Release, strings.Join(args, ", "))
				c.Hint("starling rollout watch %d", r.ID)
			})
		}),
	}
	cmd.Flags().Uint64Var(&id, "id", 0, "ID of the rollout, if several are in progress")
	cmd.Flags().StringVar(&reason, "reason", "", "reason, recorded in the rollout's history")
	return cmd
}

// robotsToSkip resolves the arguments of skip, which are names or labels.
func robotsToSkip(v *operator.Operator, args []string) (member.Set, error) {
	sel, err := operator.ParseSelector(strings.Join(args, ","))
	if err != nil {
		return nil, problem.Usage("invalid robot selection: " + err.Error())
	}
	if sel.IsZero() {
		return nil, problem.Usage("no robots to skip: expected a label such as site=north, or robot names such as r03,r11")
	}
	if len(args) == 1 {
		if set := intervene.RevokedRobot(v.Roster, member.ID(args[0])); len(set) > 0 {
			return set, nil
		}
	}
	return v.Swarm().Select("skip", sel)
}
