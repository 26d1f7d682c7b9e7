package joincmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/join"
)

// joinAsService implements join --service. It sets up systemd to run the node, and then waits a
// while for the node to join. Each step is idempotent, and accepts work done by an earlier attempt or
// by hand.
func joinAsService(ctx context.Context, c *cli.Env, i *join.Invite, o joinOptions) error {
	m := c.Machine
	if err := m.CheckCanChange(c.CommandLine); err != nil {
		return err
	}
	if o.adopt != "" && o.adopt != setup.NoUnit { // check before changing anything
		o.adopt = setup.UnitName(o.adopt)
		if _, err := m.Adoptable(ctx, o.adopt); err != nil {
			return err
		}
	}
	if err := m.CheckWatchdog(o.watchdog); err != nil {
		return err
	}
	previous, err := m.BackUpNode(ctx)
	if err != nil {
		return err
	}
	started := false
	defer func() {
		if started {
			return
		}
		if changed, err := previous.Restore(context.WithoutCancel(ctx)); err != nil {
			c.Warn("cannot restore the previous service: %v", err)
		} else if changed {
			c.Note("restored the previous service")
		}
	}()
	argv, err := m.Command()
	if err != nil {
		return err
	}
	cfg, err := serviceConfig(c, i, o)
	if err != nil {
		return err
	}
	o.warnOverridden(c, cfg, m.Path(setup.ConfigFile))
	joins, err := needsInvite(c, cfg, i, o.asNew)
	if err != nil {
		return err
	}
	confined := setup.Sandbox(cfg)
	if err := m.CheckSystemd(ctx); err != nil { // programs would inherit the node's sandbox
		c.Warn("the node runs without a sandbox: %v", err)
		confined = nil
	}
	for name, text := range setup.Units(argv, confined, m.Path(setup.TCPSysctls)) {
		if name == setup.BBRUnit && m.Masked(name) { // the documented way to opt out
			continue
		}
		kept, err := m.WriteUnit(name, text)
		if err != nil {
			return err
		}
		if kept != "" {
			c.Note("backed up the existing unit as %s", kept)
		}
	}
	if err := m.SetWatchdog(ctx, o.watchdog, c.Warn); err != nil {
		return err
	}
	if joins {
		if cfg, err = storeInvite(ctx, c, cfg, i, o.asNew); err != nil {
			return err
		}
	}
	waits, err := m.EnsureSingleProgram(ctx, cfg, o.adopt)
	if err != nil {
		return err
	}
	if err := m.Start(ctx); err != nil {
		return err
	}
	started = true
	if !m.AllowsBBR() {
		c.Warn("BBR congestion control is not allowed here, so transfers over lossy links will be slower; to see the reason, run: journalctl -u %s", setup.BBRUnit)
	}
	var s *node.Status
	if joins {
		s, err = awaitJoin(ctx, c, cfg, i)
	} else {
		s, err = m.Status(ctx, cfg.API)
	}
	if err != nil {
		return err
	}
	out := &enroll.JoinResult{
		Schema: enroll.JoinedSchema, Swarm: s.Swarm, Node: string(s.Self.ID), Index: uint16(s.Self.Index), Dir: cfg.Dir, Config: m.Path(setup.ConfigFile), Service: setup.NodeUnit, Waits: waits,
	}
	if s.Self.ID == "" {
		out.Pending = waitReason(s)
	} else {
		out.HasSettings = !o.base && enroll.HasSettings(s)
	}
	return c.Result(out, func() { printServiceSetup(c, out, o) })
}

// firstShip is the hint with the commands that an operator runs once all robots have joined.
const firstShip = "when all robots have joined, run on the operator's laptop: starling bootstrap (only with fewer than four robots), then starling ship PATH --version 1.0 --quick"

// printServiceSetup prints the result of join --service and the next step.
func printServiceSetup(c *cli.Env, out *enroll.JoinResult, o joinOptions) {
	unit := o.adopt
	if out.Pending == "" {
		c.Print("%s is member %d of swarm %s; systemd runs its node now and after each boot (%s, %s)", out.Node, out.Index, out.Swarm, setup.NodeUnit, out.Config)
	} else {
		c.Print("%s is installed and enabled (%s)", setup.NodeUnit, out.Config)
		c.Print("this robot %s", out.Pending)
		c.Print("the service keeps trying, also after a reboot, and joins automatically as long as the invite is valid")
		c.Hint("start the operator's node with: starling agent; check this robot with: sudo starling status")
	}
	switch {
	case unit != "" && unit != setup.NoUnit:
		c.Print("Adopted %s. Its program keeps running, and is the rollback target if the first release fails.", unit)
		c.Hint(firstShip)
	case len(out.Waits) > 0:
		c.Print("Found services that may control this robot: %s. No release is installed until you adopt a unit.", strings.Join(out.Waits, ", "))
		c.Hint("starling adopt %s, or if no service controls this robot: sudo %s --adopt %s", human.ShellQuote(out.Waits[0]), c.CommandLine, setup.NoUnit)
	case out.Pending == "" && o.base:
		c.Hint("this base station now downloads the current releases for the robots; to check it, run: sudo starling status")
	case out.Pending == "":
		c.Hint("this robot now installs the releases that the operator ships; to check it, run: sudo starling status")
	}
	out.HintSecrets(c)
}

// serviceConfig loads the service's configuration file. If the file does not exist, serviceConfig
// writes it first.
func serviceConfig(c *cli.Env, i *join.Invite, o joinOptions) (*config.Config, error) {
	path := c.Machine.Path(setup.ConfigFile)
	old, err := config.ReadFile(path)
	text, write := old, setup.RewriteConfig
	if errors.Is(err, fs.ErrNotExist) {
		write = func(path string, data []byte) error { return safefile.Write(path, data, 0o644) }
		if text, err = firstConfig(c, i, o); err == nil && o.group == "" && !o.base {
			o.group, err = c.AskOptional("Which Unix group may use this node without sudo (status, update lock, conditions)? [none] ")
		}
	}
	if err == nil && o.group != "" {
		text, err = setup.AllowGroup(text, o.group)
	}
	if err == nil && !bytes.Equal(text, old) {
		err = write(path, text)
	}
	if err != nil {
		return nil, err
	}
	cfg, err := config.Load(path, os.Environ())
	if err != nil {
		return nil, err
	}
	// Other users may traverse the directory but not list it, because the program's user must reach
	// the slots. Secret files in it are protected by their own modes.
	if err := durable.MkdirAll(cfg.Dir, 0o711); err != nil {
		return nil, fmt.Errorf("create the state directory: %w", err)
	}
	return cfg, nil
}

// firstConfig returns the configuration for a robot that has no configuration file in /etc. If the
// robot has joined earlier without --service, firstConfig reuses the configuration from that join.
func firstConfig(c *cli.Env, i *join.Invite, o joinOptions) ([]byte, error) {
	for _, h := range earlierHomes(c, i.Swarm) {
		data, err := config.ReadFile(h.Path(swarmdir.RobotFile))
		if err != nil {
			continue
		}
		cfg, err := config.Load(h.Path(swarmdir.RobotFile), nil)
		if err != nil {
			return nil, err
		}
		if swarm, err := node.SwarmOf(cfg.Dir); err != nil || swarm != i.Swarm {
			continue
		}
		c.Note("reusing the configuration and state from an earlier join: %s", h)
		return config.Absolute(data, string(h))
	}
	links, err := o.links.YAML()
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(cmp.Or(c.Dir, c.Machine.Path(setup.StateDir)))
	if err != nil {
		return nil, err
	}
	text := fmt.Sprintf("# Configuration of this robot's Starling node (%s).\ndir: %s\n", setup.NodeUnit, config.Word(dir))
	return []byte(text + o.yaml(links)), nil
}

// earlierHomes returns the directories in which this robot may have joined a swarm without
// --service, either as root or as the user who ran sudo.
func earlierHomes(c *cli.Env, swarm string) []swarmdir.Dir {
	var out []swarmdir.Dir
	if dir := string(c.GivenHome()); dir != "" {
		if abs, err := filepath.Abs(dir); err == nil {
			out = append(out, swarmdir.Dir(abs))
		}
	}
	if base, err := swarmdir.Base(); err == nil {
		out = append(out, swarmdir.Dir(filepath.Join(base, swarm)))
	}
	if u, err := user.Lookup(os.Getenv("SUDO_USER")); err == nil {
		out = append(out, swarmdir.Dir(filepath.Join(u.HomeDir, ".config", "starling", swarm)))
	}
	return out
}

// joinWait is how long join --service waits for the service to join, unless --timeout is given.
const joinWait = 30 * time.Second

// needsInvite reports whether the service must join with the invite. A member joins again only if
// asNew is set. It returns an error if the robot belongs to another swarm.
func needsInvite(c *cli.Env, cfg *config.Config, i *join.Invite, asNew bool) (bool, error) {
	swarm, err := node.SwarmOf(cfg.Dir)
	switch {
	case err == nil && (!asNew || swarm != i.Swarm):
		c.Note("this robot is already a member of swarm %s, ignoring the invite", swarm)
		return false, checkSameSwarm(swarm, cfg.Dir, i)
	case err != nil && !errors.Is(err, node.ErrNotJoined) && !(asNew && errors.Is(err, node.ErrDamaged)):
		return false, err
	case cfg.Swarm != "" && cfg.Swarm != i.Swarm:
		return false, problem.New(api.Usage, "correct the setting \"swarm\" in "+c.Machine.Path(setup.ConfigFile)+", or use another invite",
			"the invite is for swarm %s, but the configuration names swarm %s", i.Swarm, cfg.Swarm)
	}
	return true, nil
}

// storeInvite saves the invite in the state directory and names it in the service's configuration,
// which it returns. The node joins with the invite when it starts, and then removes it. If asNew is
// set, storeInvite also archives the robot's identity.
func storeInvite(ctx context.Context, c *cli.Env, cfg *config.Config, i *join.Invite, asNew bool) (*config.Config, error) {
	file, path := c.Machine.Path(setup.ConfigFile), filepath.Join(cfg.Dir, join.PendingInviteFile)
	err := c.Machine.WithNodeStopped(ctx, func() error {
		if err := safefile.Write(path, i.Encode(), 0o600); err != nil {
			return fmt.Errorf("store the invite: %w", err)
		}
		if err := setup.SetConfigKey(file, config.Word(path), "join"); err != nil {
			return err
		}
		return enroll.LeaveSwarm(c, cfg.Dir, asNew)
	})
	if err != nil {
		return nil, err
	}
	return config.Load(file, os.Environ())
}

// awaitJoin waits for the service to join, and returns its status. After joinWait it returns the
// status of a node that is still trying. Only --timeout or an interrupt turns that into an error.
func awaitJoin(ctx context.Context, c *cli.Env, cfg *config.Config, i *join.Invite) (*node.Status, error) {
	c.Note("waiting up to %s for the service to join swarm %s; the invite expires on %s", cmp.Or(c.Timeout, joinWait), i.Swarm, i.Expires.Local().Format("2006-01-02 15:04"))
	wait, cancel := cli.WithDefaultTimeout(ctx, c, joinWait)
	defer cancel()
	printed := ""
	s, err := c.Machine.AwaitJoined(wait, cfg.API, func(s *node.Status) {
		if why := waitReason(s); s.Self.ID == "" && why != printed && !enroll.NotJoinedFor(s, cause.JoinRequested) {
			c.Note("  %s", why)
			printed = why
		}
	})
	switch {
	case err != nil:
		return nil, err
	case s.Self.ID != "":
		enroll.NoteOtherName(c, cfg, string(s.Self.ID))
	case ctx.Err() != nil:
		code := api.ProblemOf(ctx.Err()).Code
		if code == api.TimedOut && enroll.NotJoinedFor(s, cause.JoinAwaitsQuorum) {
			code = api.NoQuorum
		}
		return nil, problem.New(code, setup.NodeUnit+" is installed and keeps trying, also after a reboot; check it with: sudo starling status", "this robot %s", waitReason(s))
	}
	return s, nil
}

// waitReason returns why the node with status s has not joined yet.
func waitReason(s *node.Status) string {
	for _, w := range s.Warnings {
		if w.Code == "not_joined" {
			return w.Text
		}
	}
	return s.Text
}
