package rolloutcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/watchcmd"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// NewRollback returns "starling rollback".
func NewRollback(c *cli.Env) *cobra.Command {
	var to, reason, component string
	var local, detach bool
	cmd := &cobra.Command{
		Use:   "rollback [ID]",
		Short: "Roll back a release on all robots, or on this robot only",
		Long: `Stop the latest rollout and return all robots to the release that was active
before it. This also works after the rollout has completed. The release that is
rolled back is blocked.

After a rollout has ended, --to selects the previous release or a fallback
release of the active release. If the latest rollout is already rolled back,
--to rolls back the active release.

A rollback needs no quorum. Without one, it spreads from member to member like
a freeze, and the voters record it when they have a quorum again.

The command waits until every robot that can roll back automatically has done so.

With --local, on a robot, only that robot returns to its last committed release.
This needs no key, no quorum and no network.`,
		Example: `  starling rollback --reason "drifts to the left"
  starling rollback --to 1.4.1 --yes
  starling rollback --local --component app`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			if local {
				if to != "" || len(args) > 0 {
					return problem.Usage("--local cannot be used with --to or a rollout ID: it always returns to the previous release")
				}
				return rollbackLocal(cmd.Context(), c, component, reason)
			}
			id, err := cli.ParseRolloutID(args)
			if err != nil {
				return err
			}
			if strings.HasPrefix(to, "/") || strings.HasSuffix(to, "/") {
				return problem.Usage(fmt.Sprintf("invalid --to %q: expected VERSION or COMPONENT/VERSION", to))
			}
			q := operator.RollbackRequest{ID: id, Reason: reason}
			q.Component, q.Version = cli.SplitRelease(to, component)
			if component != "" && q.Component != component {
				return problem.Usage(fmt.Sprintf("--to %s is not a release of --component %s", to, component))
			}
			return Rollback(cmd.Context(), c, q, detach)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "roll back to this version: the previous release, or a fallback release of the active release")
	cmd.Flags().StringVar(&reason, "reason", "", "reason for the rollback, recorded in the history")
	cmd.Flags().BoolVar(&local, "local", false, "roll back only this robot")
	cmd.Flags().BoolVar(&detach, "detach", false, "exit when the rollback has started, without waiting for robots")
	cmd.Flags().StringVar(&component, "component", "", "component to roll back with --local (default: the only component)")
	return cmd
}

func rollbackLocal(ctx context.Context, c *cli.Env, component, reason string) error {
	return cli.Query(ctx, c, func(cl *api.Client, ctx context.Context) (*node.ComponentView, error) {
		return cl.Rollback(ctx, component, reason)
	}, func(out *node.ComponentView) {
		if strings.HasPrefix(out.Reason, "nothing to go back to") { // nodes of all versions send this text
			c.Print("%s stays on %s: this robot has no other healthy release to roll back to", out.Name, out.Running)
			c.Hint("ship a fixed release with starling ship; to restore an adopted program, run: starling adopt UNIT --undo")
			return
		}
		if out.Stopped != "" {
			c.Print("Rolling back %s. The program stays stopped until you start it (%s)", out.Name, out.Stopped)
			return
		}
		c.Print("Rolling back %s (phase %s): %s", out.Name, out.Phase, out.Describe())
	})
}

// Rollback rolls a release back everywhere. Unless detach is set, it waits for the robots.
func Rollback(ctx context.Context, c *cli.Env, q operator.RollbackRequest, detach bool) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	if q.Component != "" && q.Version == "" { // it must not be ignored in favour of another component
		r, err := v.FindRollout(ctx, q.ID)
		if err != nil {
			return err
		}
		if r.Component != q.Component {
			return problem.New(api.Usage, "starling rollback --to "+q.Component+"/VERSION",
				"--component %s: rollout %d belongs to component %s; nothing was rolled back", q.Component, r.ID, r.Component)
		}
		q.Component = ""
	}
	q.Confirm = c.Confirm
	back, err := v.Rollback(ctx, q)
	if err == nil && (back.Component == fleetconfig.Component || back.Rollout != nil && back.Rollout.Component == fleetconfig.Component) {
		c.Note("hint: a rollback does not change the source file; to see the values that the next version would restore, run: starling config diff")
	}
	if err == nil && back.Delivery != nil {
		noteDelivery(c, back.Delivery)
	}
	switch {
	case err != nil:
		return err
	case back.Rollout != nil && detach:
		return printState(c, back.Rollout)
	case back.Rollout != nil:
		return watchRollback(ctx, c, v.Client, back.Rollout)
	}
	err = c.Result(v.Status, func() {
		c.Print("%s %s is now the active release. Robots are rolling back to it.", back.Component, back.To.Version)
	})
	if err != nil || detach {
		return err
	}
	return awaitRolledBack(ctx, c, v.Client, back.Component, back.From)
}

// noteDelivery states which members have received a rollback without a quorum.
func noteDelivery(c *cli.Env, d *node.RollbackDelivery) {
	const maxNames = 12
	c.Note("No quorum: the rollback was sent directly to %s. The voters record it when they have a quorum.", cli.Plural(len(d.Received), "member"))
	if len(d.Offline) > 0 {
		c.Note("Offline: %s. They roll back when they reach a member that has the rollback.", human.JoinFirst(d.Offline, maxNames, ", "))
	}
	if len(d.Received) == 0 {
		c.Note("warning: only this machine has the rollback; keep its node running until a robot is online")
	}
	if len(d.TooOld) > 0 {
		c.Note("warning: these members run an older version of Starling, and roll back only when there is a quorum: %s", human.JoinFirst(d.TooOld, maxNames, ", "))
		c.Hint("to roll such a robot back now, run on it: sudo starling rollback --local")
	}
}

// watchRollback shows the progress of a rollback until all robots that can roll back automatically
// have done so.
func watchRollback(ctx context.Context, c *cli.Env, cl *api.Client, r *node.RolloutView) (err error) {
	if c.JSON {
		r, err = operator.Watch(ctx, cl, r.ID, nil, nil)
	} else {
		r, err = watchcmd.Follow(ctx, c, cl, r.ID, nil)
	}
	if err != nil {
		return err
	}
	if err := c.Result(watchcmd.NewRolloutResult(r), func() { watchcmd.HintMissing(c, r) }); err != nil {
		return err
	}
	if len(r.Missing) > 0 {
		return problem.Outcome{Code: api.Missing}
	}
	if r.Counts == nil { // the status shows another rollout, so check the robots' own reports
		return awaitRolledBack(ctx, c, cl, r.Component, r.Release.Ref())
	}
	if r.Missing != nil && r.StatusValue() == order.Reverted { // nil means that this node does not know
		noteRolledBack(c, r.Release.Version)
	}
	return nil
}

func noteRolledBack(c *cli.Env, version string) {
	c.Note("Rollback completed: no robot runs %s any more", version)
}

// awaitRolledBack waits until all robots that can roll back automatically have stopped running a
// release. It lists the robots that still run it.
func awaitRolledBack(ctx context.Context, c *cli.Env, cl *api.Client, component string, was manifest.Ref) error {
	stop := watchcmd.NoteWaits(ctx, c, cl, component)
	left, err := operator.AwaitRollback(ctx, cl, component, was)
	stop()
	if err != nil {
		return err
	}
	if len(left) == 0 {
		noteRolledBack(c, was.Version)
		return nil
	}
	c.Note("%s is still running on %s: %s", was.Version, cli.Plural(len(left), "robot"), strings.Join(left, ", "))
	c.Hint("to see why a robot has not rolled back, run: starling rollout explain %s", left[0])
	return problem.Outcome{Code: api.Missing}
}
