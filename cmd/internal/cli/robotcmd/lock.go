package robotcmd

import (
	"context"
	"fmt"
	"os"
	"os/user"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/operator"
)

// NewLock returns "starling lock".
func NewLock(c *cli.Env) *cobra.Command {
	lock := cli.Group("lock", "Control when a robot may update (the update lock)",
		lockAction(c, "permit", "Permit updates for a limited time (gate.mode: permit)"),
		lockAction(c, "hold", "Block updates for a limited time (gate.mode: hold)"),
		lockAction(c, "release", "Release a permit or hold on the update lock before it expires"),
		lockShow(c))
	lock.Aliases = []string{"gate"}
	return lock
}

func lockShow(c *cli.Env) *cobra.Command {
	var component string
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Show the state of the update lock and its holders",
		Example: `  starling lock show
  starling lock show --component app
  starling lock show --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return updateLock(cmd.Context(), c, component, nil)
		},
	}
	cmd.Flags().StringVar(&component, "component", "", "`name` of the component (default the only component)")
	return cmd
}

func lockAction(c *cli.Env, action, short string) *cobra.Command {
	q := node.GateRequest{Action: action}
	var life string
	cmd := &cobra.Command{
		Use:     action,
		Short:   short,
		Example: fmt.Sprintf("  starling lock %[1]s\n  starling lock %[1]s --owner mission --json", action),
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			d, err := cli.ParseDuration("--for", life)
			if err != nil {
				return err
			}
			if d <= 0 {
				return problem.Usage(fmt.Sprintf("invalid --for %q: expected a duration such as 10m, at most 24h", life))
			}
			if len(args) > 0 {
				if q.Owner != "" {
					return problem.Usage("--owner applies only on the robot itself: a robot has one permit for all operators")
				}
				return overrideLock(cmd.Context(), c, q, d, args)
			}
			if action == "permit" && q.Reason != "" {
				return problem.New(api.Usage, "on an operator's laptop, name the robots; on the robot itself, omit --reason", "--reason needs the name of a robot")
			}
			q.Seconds = d.Seconds()
			return updateLock(cmd.Context(), c, q.Component, &q)
		},
	}
	cmd.Flags().StringVar(&q.Component, "component", "", "`name` of the component (default the only component)")
	cmd.Flags().StringVar(&q.Owner, "owner", "", "`name` of the lock's holder; each holder has a separate permit or hold (default the current user)")
	life = "10m"
	if action != "release" {
		cmd.Flags().StringVar(&life, "for", life, "`duration` after which the "+action+" expires, at most 24h")
	}
	switch action {
	case "hold":
		cmd.Flags().StringVar(&q.Reason, "reason", "", "`text` that explains the hold, shown in status output")
		cmd.Example += "\n  starling lock hold --component app"
		return cmd
	case "permit":
		cmd.Flags().StringVar(&q.Reason, "reason", "", "`text` for the audit log that explains why an operator permits updates; required with ROBOT")
		cmd.Long = `Permit updates and remote restarts for a limited time (gate.mode: permit).

On a robot, name no robot. On an operator's laptop, name the robots whose
program is down or hangs, and therefore cannot permit its own fix. Make sure
that an interruption is safe first. The audit log records the operator, the
robot, the duration and the reason. A permit ends when the robot's node
restarts. It does not override a hold, a freeze or a manual stop.`
		cmd.Example += "\n  starling lock permit r07 r08 --for 30m --reason \"parked, needs the new password\""
	case "release":
		cmd.Long = `Release a permit or hold on the update lock before it expires.

On an operator's laptop, name the robots. The command then releases only the
permit that an operator has granted, and never that of a program, or a hold.`
		cmd.Example += "\n  starling lock release r07"
	}
	cmd.Use, cmd.Args = action+" [ROBOT]…", cobra.ArbitraryArgs
	return cmd
}

// maxLockRequests limits the concurrent commands for update locks, which interrupt no program themselves.
const maxLockRequests = 16

// overrideLock grants or releases an operator's permit on the named robots. The permit lasts for d.
func overrideLock(ctx context.Context, c *cli.Env, g node.GateRequest, d time.Duration, robots []string) error {
	q := operator.ProgramRequest{Component: g.Component, Action: control.Action(g.Action)}
	if q.Action == control.Permit {
		q.Seconds, q.Reason = uint32((d+time.Second-1)/time.Second), human.Printable(strings.Join(strings.Fields(g.Reason), " "))
		switch {
		case d > control.MaxPermit:
			return problem.Usage(fmt.Sprintf("invalid --for %s: expected at most 24h", human.FormatDuration(d)))
		case len(q.Reason) > control.MaxReasonBytes:
			return problem.Usage(fmt.Sprintf("invalid --reason: %d bytes, the limit is %d", len(q.Reason), control.MaxReasonBytes))
		}
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	s, err := cl.Status(ctx)
	switch {
	case err != nil:
		return err
	case !isLaptop(s):
		return problem.New(api.Usage, "for this machine, name no robot; "+otherRobotHint, "only an operator's laptop can change the update lock of a named robot")
	case q.Action == control.Permit && q.Reason == "":
		return problem.New(api.Usage, "make sure that an interruption is safe, and add --reason TEXT", "an operator's permit needs a reason for the audit log")
	case namesSeveral(robots):
		return controlSeveral(ctx, c, cl, q, robots, "", maxLockRequests)
	}
	q.Robot = member.ID(robots[0])
	return intervene.ControlProgram(ctx, c, q)
}

// updateLock prints the state of a component's update lock. If q is not nil, it first sends q,
// which is a permit, hold or release request.
func updateLock(ctx context.Context, c *cli.Env, component string, q *node.GateRequest) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	s, err := cl.Status(ctx)
	if err != nil {
		return err
	}
	if len(s.Here) == 0 {
		return problem.New(api.Usage, "run the command on the robot, or pass the robot's socket with --addr; to grant a permit from a laptop, run: starling lock permit ROBOT --reason TEXT", "this node runs no program, so it has no update lock")
	}
	g, err := cl.Gate(ctx, component)
	if err != nil {
		return err
	}
	if q != nil {
		if err := checkLockAction(g, q.Action); err != nil {
			return err
		}
		if q.Owner == "" {
			q.Owner = currentUser()
		}
		if g, err = cl.SetGate(ctx, *q); err != nil {
			return err
		}
	}
	return c.Result(g, func() {
		printLock(c, g)
		if q != nil && q.Action == "release" && len(g.Leases) > 0 {
			command := "sudo starling lock release --owner " + human.ShellQuote(g.Leases[0].Owner)
			if q.Component != "" {
				command += " --component " + q.Component
			}
			c.Hint("%s still has a %s on the update lock; to release it too, ask its owner first, then run: %s", g.Leases[0].Owner, g.Mode, command)
		}
	})
}

// currentUser returns the name of the invoking user, even under sudo. It returns "operator" if that
// name is not valid as a lock owner.
func currentUser() string {
	name := os.Getenv("SUDO_USER")
	if u, err := user.Current(); name == "" && err == nil {
		name = u.Username
	}
	if !manifest.ValidName(name) {
		return "operator"
	}
	return name
}

// checkLockAction returns an error if the mode of the update lock does not support the given
// action. The hint shows how to configure a mode that supports it.
func checkLockAction(g *node.GateView, action string) error {
	if action == "release" && g.Mode != "" || action == g.Mode {
		return nil
	}
	want, has := action, fmt.Sprintf("the update lock is in mode %s (use starling lock %[1]s)", g.Mode)
	if action == "release" {
		want = "hold"
	}
	if g.Mode == "" {
		has = "no update lock is configured, so the robot updates whenever a rollout reaches it"
	}
	return problem.New(api.Usage, fmt.Sprintf("to use mode %s, ship a release with \"gate: {mode: %[1]s}\" in its starling-release.yaml, or add this under \"components\" in the robot's configuration\n    %s: {gate: {mode: %[1]s}}\n  and restart the node", want, g.Component),
		"cannot use \"lock %s\" for component %s: %s", action, g.Component, has)
}

func printLock(c *cli.Env, g *node.GateView) {
	word := "unlocked"
	if !g.Open {
		word = "locked: " + g.Reason
	}
	mode := map[string]string{
		"":       "none: the robot may update at any time; to enable the lock, set gate.mode of " + g.Component + " in its release or in the configuration",
		"permit": "permit: locked, except while the program permits updates",
		"hold":   "hold: unlocked, except while the program holds the lock",
	}[g.Mode]
	c.Table([][]string{{"update lock", g.Component + " is " + word}, {"mode", mode}})
	for _, l := range g.Leases {
		c.Print("%s", strings.TrimSuffix(fmt.Sprintf("%s by %s, expires in %.0f s: %s", g.Mode, l.Owner, l.LeftSeconds, l.Reason), ": "))
	}
}
