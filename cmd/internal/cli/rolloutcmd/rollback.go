package rolloutcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/operator"
)

// NewRollback returns "starling rollback".
func NewRollback(c *cli.Env) *cobra.Command {
	var to, reason, component, only string
	var local, detach bool
	cmd := &cobra.Command{
		Use:   "rollback [ID]",
		Short: "Roll back a release on all robots, or on some robots only",
		Long: `Stop the latest rollout and return all robots to the release that was active
before it. This also works after the rollout has completed. The release that is
rolled back is blocked.

After a rollout has ended, --to selects the previous release or a fallback
release of the active release. If the latest rollout is already rolled back,
--to rolls back the active release.

A rollback needs no quorum. Without one, it spreads from member to member like
a freeze, and the voters record it when they have a quorum again.

The command waits until every robot that can roll back automatically has done so.

With --only, the selected robots return to their previous release, one after
another, and the release stays active. With --to, they can also return to the
active release after "ship --only". They must be online, and refuse while their
update lock is locked. The command waits for each robot's trial. A robot whose
trial fails keeps its release. To undo this, run "starling node retry ROBOT".

With --local, on a robot, only that robot returns to its previous release. This
needs no key and no network, and ignores the update lock.`,
		Example: `  starling rollback --to 1.4.1 --reason "drifts to the left"
  starling rollback --only r03,r07
  starling rollback --local --component app`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case local && (to != "" || len(args) > 0):
				return problem.Usage("--local cannot be used with --to or a rollout ID: it always returns to the previous release")
			case only != "" && (len(args) > 0 || local || detach):
				return problem.Usage("--only cannot be used with --local, --detach or a rollout ID: the command waits for each robot")
			case local:
				return rollbackLocal(cmd.Context(), c, component, reason)
			}
			id, err := cli.ParseRolloutID(args)
			if err != nil {
				return problem.New(api.Usage, "to roll back to a version, use --to VERSION; to roll back single robots, use --only ROBOTS", "%s", problem.Of(err).Reason)
			}
			if strings.HasPrefix(to, "/") || strings.HasSuffix(to, "/") {
				return problem.Usage(fmt.Sprintf("invalid --to %q: expected VERSION or COMPONENT/VERSION", to))
			}
			q := operator.RollbackRequest{ID: id, Reason: reason}
			q.Component, q.Version = cli.SplitRelease(to, component)
			if component != "" && q.Component != component {
				return problem.Usage(fmt.Sprintf("--to %s is not a release of --component %s", to, component))
			}
			if only != "" {
				return rollbackRobots(cmd.Context(), c, only, operator.ProgramRequest{Component: cmp.Or(component, q.Component), Action: control.Rollback, Reason: reason, To: q.Version})
			}
			return intervene.Rollback(cmd.Context(), c, q, detach)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "roll back to this version: the previous release, a fallback release of the active release, or with --only the active release")
	cmd.Flags().StringVar(&reason, "reason", "", "reason for the rollback, recorded in the history")
	cmd.Flags().StringVar(&only, "only", "", "roll back only these `robots`: a label (site=north) or names (r03,r11)")
	flagrules.RequireValue(cmd.Flags().Lookup("only"))
	cmd.Flags().BoolVar(&local, "local", false, "roll back only this robot")
	cmd.Flags().BoolVar(&detach, "detach", false, "exit when the rollback has started, without waiting for robots")
	cmd.Flags().StringVar(&component, "component", "", "component to roll back with --only or --local (default: the only component)")
	return cmd
}

func rollbackRobots(ctx context.Context, c *cli.Env, only string, q operator.ProgramRequest) error {
	selector, err := operator.ParseSelector(only)
	switch {
	case err != nil:
		return problem.Usage("invalid --only " + err.Error())
	case q.To != "" && !manifest.ValidVersion(q.To):
		return problem.Usage(fmt.Sprintf("invalid --to %q: expected VERSION or COMPONENT/VERSION", q.To))
	case human.OneLine(q.Reason, control.MaxReasonBytes) != q.Reason:
		return problem.Usage(fmt.Sprintf("invalid --reason: expected one line of up to %d bytes", control.MaxReasonBytes))
	}
	return intervene.ControlPrograms(ctx, c, q, selector, 1)
}

func rollbackLocal(ctx context.Context, c *cli.Env, component, reason string) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	out, err := cl.Rollback(ctx, component, reason)
	if cause.Of(err).Code == cause.UnknownComponent {
		if s, statusErr := cl.Status(ctx); statusErr == nil && len(s.Here) == 0 {
			err = problem.New(api.Usage, "to roll back robots from an operator's laptop, run: starling rollback --only ROBOT", "--local rolls back this machine, which runs no program")
		}
	}
	if err != nil {
		return err
	}
	code := api.Done
	if out.Cause().Code == cause.NoPreviousRelease {
		code = api.Refused
	} else if out.Phase == member.Trial.String() { // it waits for a stopped program
		code = api.Missing
	}
	return cli.Verdict(c, out, code == api.Done, code, func() { printLocalRollback(c, out) })
}

func printLocalRollback(c *cli.Env, out *node.ComponentView) {
	if len(out.Modified) > 0 {
		c.Print("warning: %s %s has modified files, and runs with them until the next release: %s", out.Name, out.Committed, human.JoinFirst(out.Modified, 10, ", "))
	}
	switch {
	case out.Cause().Code == cause.NoPreviousRelease:
		c.Print("%s stays on %s: this robot has no other healthy release to roll back to", out.Name, out.Running)
		c.Hint("ship a fixed release with starling ship; to restore an adopted program, run: starling adopt UNIT --undo")
	case out.Phase == member.Trial.String():
		c.Print("Switched %s to %s. Its trial begins when you start the program (%s)", out.Name, out.Running, out.Stopped)
	case out.Stopped != "":
		c.Print("Rolling back %s. The program stays stopped until you start it (%s)", out.Name, out.Stopped)
	case out.Phase == member.Reverted.String():
		c.Print("Rolled back %s: %s", out.Name, out.Describe())
	default:
		c.Print("Rolling back %s (phase %s): %s", out.Name, out.Phase, out.Describe())
	}
}
