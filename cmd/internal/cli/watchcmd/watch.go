package watchcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// NewWatch returns "starling watch". The function act performs the actions that the user requests
// in the tree view.
func NewWatch(c *cli.Env, act action.Open) *cobra.Command {
	var lines bool
	cmd := &cobra.Command{
		Use:   "watch [ID]",
		Short: "Show the progress of a rollout until it ends",
		Long: `Show the progress of a rollout until it ends.

On a terminal of at least 60 columns, the command shows a live tree of stages and
robots. Select a row with the arrow keys or j and k. Press Enter to expand a
stage, e to explain, p to pause or resume, h to freeze all updates, or q to quit.

Otherwise, and with --lines or --json, it prints one line for each change of the
rollout or of a robot.

Quitting does not affect the rollout. The exit codes are those of "rollout wait".`,
		Example: `  starling rollout watch
  starling rollout watch 3
  starling rollout watch --json --timeout 1h`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := cli.ParseRolloutID(args)
			if err != nil {
				return err
			}
			cl, err := c.Client()
			if err != nil {
				return err
			}
			var r *node.RolloutView
			if view := treeView(c, act); view != nil && !lines {
				r, err = followInTree(cmd.Context(), c, cl, id, view)
			} else {
				r, err = follow.Rollout(cmd.Context(), c, cl, id, nil)
			}
			if err != nil {
				return err
			}
			follow.HintMissing(c, r)
			return follow.OutcomeOf(r)
		},
	}
	cmd.Flags().BoolVar(&lines, "lines", false, "print one line for each change instead of the live tree")
	return cmd
}

// NewWait returns "starling rollout wait".
func NewWait(c *cli.Env) *cobra.Command {
	var states []string
	cmd := &cobra.Command{
		Use:   "wait [ID]",
		Short: "Wait until a rollout ends or reaches a given status",
		Long: `Wait until the rollout has ended or has one of the statuses given with --for.

Exit codes:
  0   completed on all robots
  13  completed, but some robots are offline, locked, failed or wait for a window
  3   rolled back, aborted, replaced or expired
  4   held or paused
  5   still in progress when --timeout expired`,
		Example: `  starling rollout wait --timeout 2h
  starling rollout wait 3 --for done,reverted,held
  starling rollout wait --for held --json`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, s := range states {
				if !slices.Contains(follow.RolloutStates, s) {
					return problem.Usage(fmt.Sprintf("invalid --for %q: expected one or more of %s", s, strings.Join(follow.RolloutStates, ", ")))
				}
			}
			id, err := cli.ParseRolloutID(args)
			if err != nil {
				return err
			}
			return wait(cmd.Context(), c, id, states)
		},
	}
	cmd.Flags().StringSliceVar(&states, "for", []string{"done", "reverted", "held"}, "stop waiting at these statuses; the end of the rollout always stops the wait")
	return cmd
}

func wait(ctx context.Context, c *cli.Env, id uint64, states []string) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	last, reached := "no status received", false
	r, err := follow.With(ctx, cl, id, states, func(_ *node.Status, r *node.RolloutView) error {
		last, reached = r.Text, r.Final || slices.Contains(states, r.Status)
		return nil
	})
	if err != nil && ctx.Err() != nil && !reached {
		return problem.Ended(ctx, "still waiting: %s", last)
	} else if err != nil {
		return err
	}
	if err := c.Result(follow.NewRolloutResult(r), func() { c.Print("%s", r.Text) }); err != nil {
		return err
	}
	if operator.Outcome(r) == api.TimedOut && slices.Contains(states, r.Status) {
		return nil // the rollout goes on, and has the requested status
	}
	return follow.OutcomeOf(r)
}
