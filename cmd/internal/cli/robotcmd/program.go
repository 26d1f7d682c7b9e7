package robotcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/cause"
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

// programArguments explains the argument of the subcommands.
const programArguments = `

On an operator's laptop, name the robots, or select them with --only. They
execute the command one after another, and offline robots are reported. A robot
refuses while its update lock is locked (see "starling lock permit"), and if a
person at the robot has stopped the program. On the robot itself, name the
component if there are several. The update lock does not apply there.`

// NewProgram returns "starling program".
func NewProgram(c *cli.Env) *cobra.Command {
	return cli.Group("program", "Restart, stop or start a robot's program",
		programAction(c, control.Restart, "Restart the program, for example if it hangs",
			`Restart a robot's program, and wait until it runs and passes its probes. The
restart does not count as a crash. It is refused during an update's trial, and
if the program is stopped.`),
		programAction(c, control.Stop, "Stop the program until you start it or the robot reboots",
			`Stop a robot's program, and wait until all its processes have exited. The
program stays stopped until you run "starling program start" or the robot
reboots. Neither an update nor a restart of the node starts it. The robot
reports to the swarm that the program was stopped.

If a systemd unit runs the program, "systemctl stop" and "systemctl start" on
the robot have the same effect.`),
		programAction(c, control.Start, "Start the program after it was stopped",
			`Start a robot's program after "starling program stop". A different release may
start, because the robot may have rolled back while the program was stopped.`))
}

func programAction(c *cli.Env, action control.Action, short, long string) *cobra.Command {
	var component, only string
	var batch int
	cmd := &cobra.Command{
		Use:     string(action) + " [ROBOT|COMPONENT] [ROBOT]…",
		Short:   short,
		Long:    long + programArguments,
		Example: fmt.Sprintf("  starling program %[1]s r07 r08\n  starling program %[1]s --only site=north --component arm\n  sudo starling program %[1]s", action),
		Args:    cobra.ArbitraryArgs,
		// The robots limit their hooks and their waits, and the time for several robots adds up.
		Annotations: cli.Endless,
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, args []string) error {
			if batch < 1 {
				return problem.Usage(fmt.Sprintf("invalid --batch %d: expected at least 1", batch))
			}
			if only != "" || namesSeveral(args) {
				return controlSeveral(ctx, c, cl, operator.ProgramRequest{Component: component, Action: action}, args, only, batch)
			}
			local := ctx
			if action != control.Restart && c.Timeout == 0 {
				var cancel context.CancelFunc
				local, cancel = context.WithTimeout(ctx, cli.CallTimeout)
				defer cancel()
			}
			// A local stop must work even if the status fails. It reports an unreachable node itself.
			s, err := cl.Status(local)
			if err != nil {
				s = &node.Status{}
			}
			robot, component, err := programTarget(s, args, component)
			if err != nil {
				return err
			}
			if robot != "" {
				return intervene.ControlProgram(ctx, c, operator.ProgramRequest{Robot: robot, Component: component, Action: action})
			}
			out, err := cl.SetProgram(local, node.ProgramRequest{Action: string(action), Component: component})
			if p := api.ProblemOf(err); cause.Of(err).Code == cause.UnknownComponent {
				p.Next = otherRobotHint
				return p
			} else if err != nil {
				return err
			}
			return c.Result(out, func() { printProgram(c, action, out) })
		}),
	}
	cmd.Flags().StringVar(&only, "only", "", "the `robots`: a label (site=north) or names (r03,r11)")
	flagrules.RequireValue(cmd.Flags().Lookup("only"))
	cmd.Flags().IntVar(&batch, "batch", 1, "`number` of robots that execute the command at the same time")
	cmd.Flags().StringVar(&component, "component", "", "the component, if the robot has several")
	return cmd
}

// programTarget interprets the argument and the flag --component. The robot is empty for this machine.
// Only the kind of node determines the argument's meaning, so that a mistyped name never selects
// another machine: a laptop has no components, and a robot cannot control other robots.
func programTarget(s *node.Status, args []string, component string) (member.ID, string, error) {
	laptop := isLaptop(s)
	switch {
	case laptop && (len(args) == 0 || args[0] == ""):
		return "", "", problem.New(api.Usage, "name a robot; to list the robots, run: starling node ls", "no robot is specified, and this machine runs no program")
	case laptop:
		return member.ID(args[0]), component, nil
	case len(args) == 0:
		return "", component, nil
	}
	isComponent := slices.ContainsFunc(s.Here, func(v node.ComponentView) bool { return v.Name == args[0] })
	switch {
	case args[0] == string(s.Self.ID) && (component != "" || !isComponent): // the status of a remote stop suggests this form
		return "", component, nil
	case component != "":
		return "", "", problem.New(api.Usage, otherRobotHint, "%q is not the name of this machine", args[0])
	}
	return "", args[0], nil
}

const otherRobotHint = "to control another robot, run the command on an operator's laptop"

func printProgram(c *cli.Env, action control.Action, out *node.ComponentView) {
	switch {
	case action == control.Stop:
		c.Print("%s is stopped: all its processes have exited", out.Name)
		if out.Phase != "" { // a former component has no phase and cannot be started
			c.Hint("starling program start %s", out.Name)
		}
	case action == control.Restart:
		c.Print("restarted %s %s, and it is running", out.Name, out.Running)
	case out.Running == nil:
		c.Print("%s is allowed to run, but no release is installed yet", out.Name)
	default:
		c.Print("starting %s %s", out.Name, out.Running)
		c.Hint("starling status")
	}
}

// isLaptop reports whether a node can send commands to robots, and has no program that they could mean.
func isLaptop(s *node.Status) bool { return s.Self.RoleValue() == member.Operator && len(s.Here) == 0 }

// namesSeveral reports whether the arguments are a list of robots, such as "r1 r2" or "r1,r2".
func namesSeveral(args []string) bool {
	return len(args) > 1 || len(args) == 1 && strings.Contains(args[0], ",")
}

// controlSeveral sends a command to the robots that the arguments name, or that --only selects.
func controlSeveral(ctx context.Context, c *cli.Env, cl *api.Client, q operator.ProgramRequest, args []string, only string, batch int) error {
	text, what := only, "--only "
	if len(args) > 0 {
		text, what = strings.Join(args, ","), "list of robots "
	}
	selector, err := operator.ParseSelector(text)
	switch {
	case len(args) > 0 && only != "":
		return problem.Usage("name the robots or use --only, but not both")
	case slices.Contains(args, ""): // probably an unset shell variable
		return problem.Usage("the name of a robot is empty")
	case err != nil:
		return problem.Usage("invalid " + what + err.Error())
	case len(args) > 0 && len(selector.Labels) > 0:
		return problem.Usage("invalid " + what + text + ": expected names, and not labels")
	}
	s, err := cl.Status(ctx)
	if err != nil {
		return err
	}
	if !isLaptop(s) {
		return problem.New(api.Usage, otherRobotHint, "this machine cannot control several robots, or several components at once")
	}
	return intervene.ControlPrograms(ctx, c, q, selector, batch)
}
