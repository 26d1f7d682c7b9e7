package rolloutcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/watchcmd"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

func rolloutSkip(c *cli.Env) *cobra.Command {
	var id uint64
	var reason string
	cmd := &cobra.Command{
		Use:   "skip ROBOT…",
		Short: "Go on without robots that are in repair: they catch up when they are back",
		Long: `Take robots out of a rollout that is under way: nobody waits for them, and no check counts
them. They get the release after its end. If a canary is skipped, another robot goes first.`,
		Example: `  starling rollout skip r09
  starling rollout skip r09 r12 --id 3 --reason "in repair"
  starling rollout skip r09 --json`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := c.Connect(cmd.Context())
			if err != nil {
				return err
			}
			defer v.Client.Close()
			r, err := v.FindRollout(cmd.Context(), id)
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
			if err := v.AwaitQuorum(cmd.Context()); err != nil {
				return err
			}
			if err := skip(cmd.Context(), c, v, r, set, reason); err != nil {
				return err
			}
			return c.Result(watchcmd.NewRolloutResult(r), func() {
				c.Print("rollout %d of %s %s goes on without %s", r.ID, r.Component, &r.Release, strings.Join(args, ", "))
				c.Hint("starling rollout watch %d", r.ID)
			})
		},
	}
	cmd.Flags().Uint64Var(&id, "id", 0, "which rollout, if several are open")
	cmd.Flags().StringVar(&reason, "reason", "", "why, for people")
	return cmd
}

// skip excludes robots from an open rollout.
func skip(ctx context.Context, c *cli.Env, v *operator.Operator, r *node.RolloutView, set member.Set, reason string) error {
	if level := v.Status.Order.Level; level < rollout.ChoiceLevel {
		return problem.New(api.Refused, fmt.Sprintf("starling rollout resume %d goes on without those that had their time; to be able to skip: %s", r.ID, operator.UpgradeHint),
			"to skip robots needs feature level %d, and the swarm is at %d", rollout.ChoiceLevel, level)
	}
	return v.Submit(ctx, rollout.Intent{Format: rollout.SkipIntentFormat, Verb: rollout.VerbSkip, Rollout: r.ID, Robots: new(set.Trim()), Reason: reason})
}

// SkipRevoked removes a revoked member from the rollouts that wait for it.
func SkipRevoked(ctx context.Context, c *cli.Env, id member.ID) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	i := slices.IndexFunc(v.Roster.Members, func(m member.Member) bool { return m.ID == id })
	if i < 0 || v.Roster.Members[i].Role != member.Robot {
		return nil
	}
	for _, r := range v.Status.Open() {
		if err := skip(ctx, c, v, r, member.Set(nil).With(i), "revoked"); err != nil {
			c.Note("rollout %d may wait for %s until its time is over: %v", r.ID, id, err)
		}
	}
	return nil
}

// robotsToSkip resolves the arguments of skip, which are names or labels.
func robotsToSkip(v *operator.Operator, args []string) (member.Set, error) {
	sel, err := operator.ParseSelector(strings.Join(args, ","))
	if err != nil {
		return nil, problem.Usage("skip " + err.Error())
	}
	if sel.IsZero() {
		return nil, problem.Usage("skip: want a label such as site=north, or robots by name: r03,r11")
	}
	return v.Swarm().Select("skip", sel)
}
