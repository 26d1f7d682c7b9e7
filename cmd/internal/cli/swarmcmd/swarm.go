package swarmcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// NewSwarm returns "starling swarm".
func NewSwarm(c *cli.Env) *cobra.Command {
	return cli.Group("swarm", "List and select swarms, or change a swarm's settings", swarmList(c), swarmUse(c), swarmPower(c), swarmUpgrade(c))
}

func swarmUpgrade(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "upgrade",
		Short: "Raise the swarm's feature level after updating Starling",
		Long: `Raise the swarm's feature level to the highest level that all members support.
Higher levels enable:

  - concurrent rollouts, --only, --replace, --together and "rollout skip"
  - rollouts that compare metrics
  - waves that wait for busy robots, and rollbacks that respect --needs
  - update windows in plans
  - rollouts that use the robots that are online, and "ship --with-config"
  - protection against rollbacks from a laptop that has missed a newer release
  - rollouts that update the computers of one robot together

This cannot be undone. Afterwards, a member with an older Starling keeps running
its current releases, and installs only Starling updates (component agent).
Therefore update all members first, including operators' laptops.
"starling status" lists the members that still need the update.

The members need not be online at the same time: this laptop and the leader
remember the levels that members have reported. Members that have been offline
for a month do not block the upgrade. The command lists them and prompts for
confirmation. It waits until any rollout in progress has ended and the voters
have applied the new level.`,
		Example: `  starling swarm upgrade
  starling swarm upgrade --yes --timeout 10m
  starling swarm upgrade --yes --json`,
		Args:        cobra.NoArgs,
		Annotations: cli.Endless,
		RunE:        c.WithClient(func(ctx context.Context, cl *api.Client, _ []string) error { return upgrade(ctx, c, cl) }),
	}
}

// upgrade raises the swarm's feature level step by step to the newest level that all members
// support.
func upgrade(ctx context.Context, c *cli.Env, cl *api.Client) (err error) {
	v := &operator.Operator{Client: cl}
	for raised := false; ; raised = true {
		if v.Status, err = cl.Status(ctx); err != nil {
			return err
		}
		if !v.Status.Joined {
			return problem.New(api.Unreachable, "starling status", "this node has not joined a swarm yet: %s", v.Status.Text)
		}
		if err := v.CheckBootstrapped(); err != nil {
			return err
		}
		l, o := v.Status.FeatureLevel, v.Status.Order
		switch {
		case o.Level > o.BuildLevel:
			return problem.New(api.Refused, "update Starling on this machine", "the swarm is at feature level %d, but this machine supports only up to level %d", o.Level, o.BuildLevel)
		case l == nil && o.BuildLevel < order.Level:
			return problem.New(api.Refused, "stop the agent and start it again: starling agent", "the agent is older than this command: the agent supports feature levels up to %d, the command up to %d", o.BuildLevel, order.Level)
		case l == nil:
			out := &api.Outcome{Schema: api.DoneSchema, Text: fmt.Sprintf("the swarm is at feature level %d, the highest that this Starling version supports", o.Level)}
			return c.Result(out, func() { c.Print("%s", out.Text) })
		case !v.Status.Self.Operator:
			return node.ErrNotOperator
		case raised && len(l.WaitsFor) > 0: // the swarm has reached the highest level that all members support
			out := &api.Outcome{Schema: api.DoneSchema, Text: l.Text}
			return c.Result(out, func() { c.Print("%s", out.Text) })
		}
		if err := checkLevelSupported(v.Status); err != nil {
			return err
		}
		if l.Asks {
			if err := confirmLevel(c, l); err != nil {
				return err
			}
		}
		if err := v.AwaitQuorum(ctx); err != nil {
			return err
		}
		if err := awaitLevel(ctx, c, v, l); err != nil {
			return err
		}
	}
}

// checkLevelSupported returns an error if any member does not support the next feature level. The
// error names those members.
func checkLevelSupported(s *node.Status) error {
	if s.FeatureLevel == nil || len(s.FeatureLevel.WaitsFor) == 0 {
		return nil
	}
	next := "switch on these members, and update Starling on them if it is older; they need not be online at the same time"
	if i := slices.IndexFunc(s.Warnings, func(w node.Warning) bool { return w.Code == "level_waits" }); i >= 0 {
		next = s.Warnings[i].Next
	}
	return problem.New(api.Refused, next, "cannot upgrade the swarm: %s", s.FeatureLevel.Text)
}

// confirmLevel describes the benefits and consequences of a feature level, and prompts for
// confirmation.
func confirmLevel(c *cli.Env, l *node.LevelView) error {
	left := ""
	if len(l.LeftBehind) > 0 {
		left = fmt.Sprintf("these members have been offline for a month, and will install only Starling updates if their version is too old: %s", cli.JoinIDs(l.LeftBehind))
	}
	if c.Yes {
		if left != "" {
			c.Warn("%s", left)
		}
		return nil
	}
	if !c.JSON {
		if l.Brings != "" {
			c.Print("Feature level %d enables %s.", l.Next, l.Brings)
		}
		c.Print("This cannot be undone. Afterwards, a member with an older Starling keeps running its current")
		c.Print("releases, and installs only Starling updates (component agent).")
		if left != "" {
			c.Print("%s %s", c.Color(cli.Yellow, "!"), left)
		}
	}
	return c.Confirm(fmt.Sprintf("Upgrade to feature level %d?", l.Next))
}

// awaitLevel waits until this machine sees the swarm at the next feature level. If the swarm does
// not move to that level automatically, awaitLevel requests the change as soon as no rollout is
// running.
func awaitLevel(ctx context.Context, c *cli.Env, v *operator.Operator, l *node.LevelView) error {
	asked, told := false, false
	for s, err := range v.Client.Watch(ctx) {
		if err != nil {
			return err
		}
		if s.Order != nil && s.Order.Level >= l.Next {
			return nil
		}
		if err := checkLevelSupported(s); err != nil && !asked {
			return err
		}
		if r := s.Rollout; r != nil && !r.Final {
			if !told {
				c.Note("waiting for rollout %d to end (status: %s)", r.ID, r.Status)
			}
			told = true
			continue
		}
		if l.Asks && !asked {
			if _, err := v.Client.RaiseLevel(ctx, l.Next); err != nil {
				return err
			}
			asked = true
		}
	}
	if !asked {
		return problem.Ended(ctx, "stopped waiting before feature level %d was requested", l.Next)
	}
	return problem.Ended(ctx, "the voters have accepted feature level %d, but this node has not received the change yet", l.Next)
}

const intermittent, continuous = "intermittent", "continuous"

func swarmPower(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "power [intermittent|continuous]",
		Short: "Show or declare whether the robots' power is cut routinely",
		Long: `Show or declare whether the robots' power is cut routinely.

With intermittent power, a robot that is offline raises no alert. If a robot
goes offline during its trial, the rollout waits until the robot returns.

With continuous power, the default, a robot that goes offline without a clean
shutdown raises an alert, and fails its trial.

Power is always intermittent while only laptops are voters. The choice needs no
quorum, and lasts until it is changed. See the guide "Fleets that are mostly
off" in the manual.`,
		Example: `  starling swarm power
  starling swarm power intermittent
  starling swarm power continuous --json`,
		Args:      cobra.MaximumNArgs(1),
		ValidArgs: []string{intermittent, continuous},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && args[0] != intermittent && args[0] != continuous {
				return problem.New(api.Usage, "starling swarm power --help", "invalid power mode %q: expected intermittent or continuous", args[0])
			}
			return cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*api.Outcome, error) {
				return power(ctx, c, cl, args)
			}, func(out *api.Outcome) { c.Print("%s", out.Text) })
		},
	}
}

// power applies the mode in args, if there is one, and describes the mode that is in effect.
func power(ctx context.Context, c *cli.Env, cl *api.Client, args []string) (*api.Outcome, error) {
	if len(args) == 1 {
		if _, err := cl.SetIntermittentPower(ctx, args[0] == intermittent); err != nil {
			return nil, err
		}
	}
	s, err := cl.Status(ctx)
	switch {
	case err != nil:
		return nil, err
	case !s.Joined:
		return nil, node.ErrNotReady
	case !s.IntermittentPower:
		return &api.Outcome{Schema: api.DoneSchema, Text: "power is continuous: a robot that loses power raises an alert, and fails its trial"}, nil
	case len(args) == 1 && args[0] == continuous:
		c.Warn("power stays intermittent while only laptops are voters; see: starling voters")
	}
	text := "power is intermittent: a robot that is offline raises no alert"
	if s.Order != nil && s.Order.Level < feature.OfflinePlanRules {
		c.Warn("a power cut still fails a trial until the swarm has feature level %d; see: starling swarm upgrade", feature.OfflinePlanRules)
	} else {
		text += ", and does not fail its trial"
	}
	return &api.Outcome{Schema: api.DoneSchema, Text: text}, nil
}
