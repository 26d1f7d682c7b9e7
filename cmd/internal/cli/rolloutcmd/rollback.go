package rolloutcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/watchcmd"
	"github.com/starling-swarm/starling/cmd/internal/problem"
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
		Short: "Take a rollout back everywhere, also after it is done; or this robot alone",
		Long: `Stop the last rollout and send every robot back to what was active before it, or
after its end to one of its fallbacks (--to). What is taken back is blocked. If the
last rollout was taken back already, --to takes back what is active before it as well.
It ends when no robot runs it any more that can go back by itself, as ship does.

With --local, on a robot, only this robot goes back to its last committed slot. That
needs no key, no agreement and no network.`,
		Example: `  starling rollback --reason "drifts to the left"
  starling rollback --to 1.4.1 --yes
  starling rollback --local --component app`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			if local {
				if to != "" || len(args) > 0 {
					return problem.Usage("--local goes back one step; it takes neither --to nor a rollout")
				}
				return rollbackLocal(cmd.Context(), c, component, reason)
			}
			id, err := cli.ParseRolloutID(args)
			if err != nil {
				return err
			}
			if strings.HasPrefix(to, "/") || strings.HasSuffix(to, "/") {
				return problem.Usage("--to " + to + ": want VERSION or COMPONENT/VERSION")
			}
			q := operator.RollbackRequest{ID: id, Reason: reason}
			q.Component, q.Version = cli.SplitRelease(to, component)
			if component != "" && q.Component != component {
				return problem.Usage(fmt.Sprintf("--to %s is not a release of --component %s", to, component))
			}
			return Rollback(cmd.Context(), c, q, detach)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "go back to this version, a fallback of what runs")
	cmd.Flags().StringVar(&reason, "reason", "", "why, for people")
	cmd.Flags().BoolVar(&local, "local", false, "this robot only")
	cmd.Flags().BoolVar(&detach, "detach", false, "end when the swarm has decided it")
	cmd.Flags().StringVar(&component, "component", "", "with --local: which component (default the only one)")
	return cmd
}

func rollbackLocal(ctx context.Context, c *cli.Env, component, reason string) error {
	return cli.Query(ctx, c, func(cl *api.Client, ctx context.Context) (*node.ComponentView, error) {
		return cl.Rollback(ctx, component, reason)
	}, func(out *node.ComponentView) {
		if strings.HasPrefix(out.Reason, "nothing to go back to") {
			c.Print("%s goes on with %s: nothing else that ran well is left on this robot", out.Name, out.Running)
			c.Hint("ship a better release: starling ship PATH --version V; back to a program that was adopted: starling adopt UNIT --undo")
			return
		}
		if out.Stopped != "" {
			c.Print("%s goes back, and is not started: %s", out.Name, out.Stopped)
			return
		}
		c.Print("%s goes back; it is at phase %s and %s", out.Name, out.Phase, out.Describe())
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
				"--component %s: rollout %d is of component %s; nothing was rolled back", q.Component, r.ID, r.Component)
		}
		q.Component = ""
	}
	q.Confirm = c.Confirm
	back, err := v.Rollback(ctx, q)
	switch {
	case err != nil:
		return err
	case back.Rollout != nil && detach:
		return printState(c, back.Rollout)
	case back.Rollout != nil:
		return watchRollback(ctx, c, v.Client, back.Rollout)
	}
	err = c.Result(v.Status, func() { c.Print("%s %s is active; robots go back to it", back.Component, back.To.Version) })
	if err != nil || detach {
		return err
	}
	return awaitRolledBack(ctx, c, v.Client, back.Component, back.From)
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
	return nil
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
		c.Note("no robot runs %s any more", was.Version)
		return nil
	}
	c.Note("%d still run %s: %s", len(left), was.Version, strings.Join(left, ", "))
	c.Hint("why one does not go back: starling rollout explain %s", left[0])
	return problem.Outcome{Code: api.Missing}
}
