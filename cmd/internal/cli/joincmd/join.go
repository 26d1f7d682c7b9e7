package joincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// joinOptions are the flags of join.
type joinOptions struct {
	name         string
	run          bool
	service      bool
	group        string        // the Unix group that may use the service's API
	adopt        string        // the unit that drives the robot, setup.NoUnit, or empty
	base         bool          // the invite is for a base station, which runs no program
	asNew        bool          // join as a new member, dropping any earlier identity
	watchdog     time.Duration // hardware watchdog timeout; 0 leaves it unchanged
	links        setup.Network
	profileGiven bool // --profile was set; otherwise the invite's profile applies
}

// NewJoin returns "starling join".
func NewJoin(c *cli.Env) *cobra.Command {
	var o joinOptions
	cmd := &cobra.Command{
		Use:   "join FILE | TEXT | -",
		Short: "Join this robot to a swarm, using an invite",
		Long: `Join this machine to a swarm. Pass the invite as a FILE, as the TEXT that
"starling invite --text" prints, or as - to read either from standard input.
With sudo, use a file or -, because sudo writes its arguments to the system log.

The command waits until the operator's node responds, so that node must be
running. Other members may be offline. A robot joins only once, and afterwards
finds the other members automatically. With --run, the node keeps running.

The configuration is written to robot.yaml in the swarm directory. You can add
health checks, an update lock and other settings to it. If the file already
exists, its settings are kept.

With --service (requires root), systemd runs the node now and after each boot,
even without a network. Running the command again repairs missing parts and
changes nothing else. It creates:

  /etc/starling/robot.yaml   the configuration
  /var/lib/starling          the node's state
  starlingd.service          runs the node
  starling-freeze.service    receives "starling freeze"
  starling-bbr.service       allows BBR congestion control for the node,
                             without changing the host's default

The service is installed first, and joins when the operator's node is reachable,
even after a reboot. The command waits for 30 seconds and then exits with 0,
whether or not the robot has joined. "starling status" shows why it is waiting.
With --timeout, the command waits for that time instead, and fails if the robot
has not joined.

If a service may already control the robot, Starling installs no releases until
you name its systemd unit, with --adopt or later with "starling adopt".

Two machines with a cloned SD card share one identity. Use --rejoin on one of
them, or on a revoked robot, to join as a new member. The machine keeps running
its current releases. Its old identity is archived as former-TIME in the state
directory.`,
		Example: `  sudo starling join invite.json --service
  starling join invite.json --dir /var/lib/starling --name r07 --run
  sudo starling join invite.json --service --rejoin`,
		Args:        cobra.MinimumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.profileGiven = cmd.Flags().Changed("profile")
			return runJoin(cmd.Context(), c, args, o)
		},
	}
	cmd.Flags().StringVar(&o.name, "name", "", "`name` of the robot in the swarm (default the hostname)")
	cmd.Flags().BoolVar(&o.run, "run", false, "keep running the node in the foreground after joining")
	cmd.Flags().BoolVar(&o.service, "service", false, "install the node as a systemd service and start it (requires root)")
	cmd.Flags().StringVar(&o.group, "group", "", "with --service: let this Unix `group`, such as that of the robot's program, use the node's status, update lock and conditions")
	cmd.Flags().StringVar(&o.adopt, "adopt", "", "with --service: adopt the systemd `unit` that runs the robot's existing program (see starling adopt), or \"none\"")
	cmd.Flags().Var((*human.Flag)(&o.watchdog), "watchdog", "with --service: let the hardware watchdog reset the machine whenever it hangs for this `duration`")
	cmd.Flags().BoolVar(&o.asNew, "rejoin", false, "join as a new member, for a cloned SD card or a revoked robot")
	cli.AliasFlags(cmd, map[string]string{"anew": "rejoin"})
	cli.NetworkFlags(&o.links, cmd)
	profile := cmd.Flags().Lookup("profile")
	profile.Usage, profile.DefValue = profile.Usage+" (default the invite's profile)", ""
	return cmd
}

func runJoin(ctx context.Context, c *cli.Env, args []string, o joinOptions) error {
	if o.name != "" && !manifest.ValidName(o.name) {
		return problem.Usage(fmt.Sprintf("invalid --name %q: expected 1 to 32 characters (a-z 0-9 . - _)", o.name))
	}
	if err := o.check(); err != nil {
		return err
	}
	i, file, err := enroll.ReadInvite(c, args)
	if err != nil {
		return err
	}
	if enroll.IsForOperator(i) {
		return problem.New(api.Usage, "on that operator's laptop, run: starling operator join INVITE", "this invite is for the operator %s, not for a robot", i.Labels[operator.PersonLabel])
	}
	if i.Profile != "" && !o.profileGiven {
		o.links.Profile = i.Profile
	}
	o.base = i.Role == member.Base
	if o.service {
		return joinAsService(ctx, c, i, o)
	}
	h, err := robotHome(c, i.Swarm)
	if err != nil {
		return err
	}
	if swarm, err := node.SwarmOf(config.StateDir(string(h))); err == nil {
		if err := checkSameSwarm(swarm, string(h), i); err != nil {
			return err
		}
	}
	if err := writeRobot(h, i.Swarm, file, o); err != nil {
		return err
	}
	cfg, err := config.Load(h.Path(swarmdir.RobotFile), os.Environ())
	if err != nil {
		return err
	}
	o.warnOverridden(c, cfg, h.Path(swarmdir.RobotFile))
	if i.Profile != "" && cfg.Profile != i.Profile {
		c.Warn("the swarm uses profile %s but this robot uses %s, so members may wrongly appear offline; set \"profile: %[1]s\" in %[3]s", i.Profile, cfg.Profile, h.Path(swarmdir.RobotFile))
	}
	if o.run {
		if err := enroll.LeaveSwarm(c, cfg.Dir, o.asNew); err != nil {
			return err
		}
		log, err := daemon.Logger(cfg.Log, c.Err)
		if err != nil {
			return err
		}
		return daemon.Run(ctx, cfg, log, daemon.Options{Invite: i, Env: os.Environ()})
	}
	out, err := enroll.Join(ctx, c, cfg, i, enroll.JoinOptions{AsNew: o.asNew})
	if err != nil {
		return err
	}
	out.Dir, out.Config = h.Path(), h.Path(swarmdir.RobotFile)
	return c.Result(out, func() {
		c.Print("%s is member %d of swarm %s", out.Node, out.Index, out.Swarm)
		c.Print("configuration  %s", out.Config)
		c.Hint("starling agent --config %s", human.ShellQuote(out.Config))
		out.HintSecrets(c)
	})
}

// robotHome returns the directory for a robot's files.
func robotHome(c *cli.Env, swarm string) (swarmdir.Dir, error) {
	h, err := c.HomeFor(swarm)
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(h.Path(swarmdir.OperatorFile)); err == nil {
		return "", problem.New(api.Refused, "choose another directory with --dir", "%s is an operator's directory", h)
	}
	return h, nil
}

// localComponent is a configuration fragment that shortens a component's timeouts, for experiments
// on one machine. The defaults for robots are much longer.
const localComponent = `components:
  app: {min_healthy: 1s, healthy_deadline: 30s, grace: 1s}
`

// yaml returns the lines of the configuration file that correspond to the flags. links holds the
// network settings as YAML lines, and is included in the result.
func (o *joinOptions) yaml(links string) string {
	text := links
	if o.name != "" {
		text = "name: " + config.Word(o.name) + "\n" + text
	}
	if o.base {
		return text + "base: true\n"
	}
	if o.links.Profile == "local" {
		text += localComponent
	}
	return text
}

// warnOverridden warns of each flag that has no effect, because the configuration at path already existed.
func (o *joinOptions) warnOverridden(c *cli.Env, cfg *config.Config, path string) {
	flags := o.links.Overridden(cfg)
	if o.name != "" && cfg.Name != o.name {
		flags = append(flags, "name")
	}
	if o.profileGiven && cfg.Profile != o.links.Profile {
		flags = append(flags, "profile")
	}
	for _, flag := range flags {
		c.Warn("--%s has no effect, because the existing configuration is kept; set %[1]q in %s, and restart the node", flag, path)
	}
}

// checkSameSwarm returns an error if the invite is not for the swarm that dir belongs to.
func checkSameSwarm(swarm, dir string, i *join.Invite) error {
	if swarm == i.Swarm {
		return nil
	}
	return problem.New(api.Refused, "to leave that swarm permanently, stop the node and move its state before you join: mv "+human.ShellQuote(dir)+" "+human.ShellQuote(dir+"."+swarm),
		"this robot belongs to swarm %s (%s), but the invite is for %s", swarm, dir, i.Swarm)
}

// writeRobot writes robot.yaml. If the file already exists, writeRobot changes only the path of the
// invite, so that later join attempts use the new invite.
func writeRobot(h swarmdir.Dir, swarm, invite string, o joinOptions) error {
	named := ""
	if invite != "" { // a pasted invite has no file to refer to
		abs, err := filepath.Abs(invite)
		if err != nil {
			return err
		}
		named = config.Word(abs)
	}
	_, err := config.ReadFile(h.Path(swarmdir.RobotFile))
	if err == nil && named != "" {
		return setup.SetConfigKey(h.Path(swarmdir.RobotFile), named, "join")
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	links, err := o.links.YAML()
	if err != nil {
		return err
	}
	dir := "node"
	if !safefile.Missing(h.Path("membership")) { // starlingd has joined with this directory as its state directory
		dir = "."
	}
	text := "swarm: " + config.Word(swarm) + "\ndir: " + dir + "\n"
	if named != "" {
		text += "join: " + named + "\n"
	}
	if safefile.Missing(h.Path()) { // a program with its own user must reach its slot, whatever the umask
		if err := cmp.Or(durable.MkdirAll(h.Path(), 0o711), os.Chmod(h.Path(), 0o711)); err != nil {
			return fmt.Errorf("create the robot's directory: %w", err)
		}
	}
	return safefile.Write(h.Path(swarmdir.RobotFile), []byte(text+o.yaml(links)), 0o600)
}

// check returns an error for incompatible flags.
func (o *joinOptions) check() error {
	switch {
	case o.watchdog != 0 && !o.service:
		return problem.Usage("--watchdog requires --service")
	case o.run && o.service:
		return problem.Usage("--run and --service cannot be used together: the node runs either in this terminal or under systemd")
	case o.adopt != "" && !o.service:
		return problem.New(api.Usage, "sudo starling join FILE --service --adopt "+human.ShellQuote(o.adopt), "--adopt requires --service")
	case o.group != "" && !o.service:
		return problem.New(api.Usage, "set \"api_group: "+o.group+"\" in the node's configuration", "--group requires --service")
	}
	return nil
}
