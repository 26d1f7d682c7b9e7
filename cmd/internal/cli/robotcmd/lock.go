package robotcmd

import (
	"context"
	"fmt"
	"os"
	"os/user"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// NewLock returns "starling lock".
func NewLock(c *cli.Env) *cobra.Command {
	lock := cli.Group("lock", "The update lock: say when this robot may switch to another release, and when not",
		lockAction(c, "permit", "It is safe to switch until the time is over (gate.mode permit)"),
		lockAction(c, "hold", "Do not switch until this is released or the time is over (gate.mode hold)"),
		lockAction(c, "release", "Take back this owner's permit or hold"),
		lockShow(c))
	lock.Aliases = []string{"gate"}
	return lock
}

func lockShow(c *cli.Env) *cobra.Command {
	var component string
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Show whether this robot's update lock is open, and who says so",
		Example: `  starling lock show
  starling lock show --component app
  starling lock show --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return updateLock(cmd.Context(), c, component, nil)
		},
	}
	cmd.Flags().StringVar(&component, "component", "", "which component (default the only one)")
	return cmd
}

func lockAction(c *cli.Env, action, short string) *cobra.Command {
	q := node.GateRequest{Action: action}
	var life string
	cmd := &cobra.Command{
		Use:   action,
		Short: short,
		Example: fmt.Sprintf(`  starling lock %[1]s
  starling lock %[1]s --owner mission --json
  starling lock %[1]s --component app`, action),
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := cli.ParseDuration("--for", life)
			if err != nil {
				return err
			}
			if d <= 0 {
				return problem.Usage(fmt.Sprintf("--for %q: want a time such as 10m, at most a day", life))
			}
			q.Seconds = d.Seconds()
			return updateLock(cmd.Context(), c, q.Component, &q)
		},
	}
	cmd.Flags().StringVar(&q.Component, "component", "", "which component (default the only one)")
	cmd.Flags().StringVar(&q.Owner, "owner", "", "in whose `name` (default the user's); each name has a permit or hold of its own")
	life = "10m"
	if action != "release" {
		cmd.Flags().StringVar(&life, "for", life, "how long it counts, at most a day")
	}
	if action == "hold" {
		cmd.Flags().StringVar(&q.Reason, "reason", "", "why, for people")
	}
	return cmd
}

// updateLock prints the state of a component's update lock. If q is not nil, it first sends q,
// which is a permit, hold or release request.
func updateLock(ctx context.Context, c *cli.Env, component string, q *node.GateRequest) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	g, err := lockOf(ctx, c, cl, component)
	if err != nil {
		return err
	}
	if q != nil {
		if err := checkLockAction(c, g, q.Action); err != nil {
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
			c.Hint("%s holds it too, not only %s; if they agree: sudo starling lock release --owner %s", g.Leases[0].Owner, q.Owner, human.ShellQuote(g.Leases[0].Owner))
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

// lockOf requests the update lock of one of this machine's components.
func lockOf(ctx context.Context, c *cli.Env, cl *api.Client, component string) (*node.GateView, error) {
	s, err := cl.Status(ctx)
	if err != nil {
		return nil, err
	}
	if len(s.Here) == 0 {
		return nil, problem.New(api.Usage, "run it on the robot, or name the robot's socket with --addr", "this node runs no program, so it has no update lock")
	}
	return cl.Gate(ctx, component)
}

// checkLockAction returns an error if the mode of the update lock does not support the given
// action. The hint shows how to configure a mode that supports it.
func checkLockAction(c *cli.Env, g *node.GateView, action string) error {
	if action == "release" && g.Mode != "" || action == g.Mode {
		return nil
	}
	want, has := action, fmt.Sprintf("its mode is %s: starling lock %[1]s", g.Mode)
	if action == "release" {
		want = "hold"
	}
	if g.Mode == "" {
		has = "there is none: the robot switches when the swarm lets it"
	}
	return problem.New(api.Usage, fmt.Sprintf("for mode %s, write under components: in the robot's configuration\n    %s: {gate: {mode: %s}}\n  and start its node again", want, g.Component, want),
		"update lock of %s, %s: %s", g.Component, action, has)
}

func printLock(c *cli.Env, g *node.GateView) {
	word := "open"
	if !g.Open {
		word = "closed: " + g.Reason
	}
	mode := map[string]string{
		"":       "none: the robot may always switch; for a lock, set gate.mode of " + g.Component + " in the configuration",
		"permit": "permit: closed, but while the application permits a switch",
		"hold":   "hold: open, but while the application holds it",
	}[g.Mode]
	c.Table([][]string{{"update lock", g.Component + " is " + word}, {"mode", mode}})
	for _, l := range g.Leases {
		c.Print("%s for %.0f s more %s", l.Owner, l.LeftSeconds, l.Reason)
	}
}
