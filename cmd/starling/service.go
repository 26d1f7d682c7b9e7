package main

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

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/join"
)

// serve is join --service: the robot joins, and systemd runs its node from now on. Each
// step finds what an earlier try, or a person, has done already.
func (c *cli) serve(ctx context.Context, i *join.Invite, o joinOptions) error {
	m := c.machine
	if err := m.mayChange(c.typed); err != nil {
		return err
	}
	if o.adopt != "" && o.adopt != noUnit { // before anything is changed
		o.adopt = unitName(o.adopt)
		if _, err := m.adoptable(ctx, o.adopt); err != nil {
			return err
		}
	}
	if err := m.mayWatch(o.watchdog); err != nil {
		return err
	}
	argv, err := m.program()
	if err != nil {
		return err
	}
	cfg, err := c.serviceConfig(i, o)
	if err != nil {
		return err
	}
	if err := c.joinOrKeep(ctx, cfg, i, o.anew); err != nil {
		return err
	}
	confined := sandboxFor(cfg)
	if err := m.runsServices(ctx); err != nil { // programs would be in the sandbox too
		c.note("the node runs without a sandbox: %v", err)
		confined = nil
	}
	for name, text := range unitsOf(argv, confined, m.path(tcpSysctls)) {
		if name == bbrUnit && m.masked(name) { // the documented way to opt out
			continue
		}
		kept, err := m.writeUnit(name, text)
		if err != nil {
			return err
		}
		if kept != "" {
			c.note("the unit that was there is kept as %s", kept)
		}
	}
	if err := c.setWatchdog(ctx, o.watchdog); err != nil {
		return err
	}
	waits, err := m.onlyOne(ctx, cfg, o.adopt)
	if err != nil {
		return err
	}
	if err := m.start(ctx); err != nil {
		return err
	}
	if !m.allowsBBR() {
		c.note("BBR congestion control is not allowed here, so transfers over lossy links will be slower; for the reason: journalctl -u %s", bbrUnit)
	}
	s, err := m.status(ctx, cfg.API)
	if err != nil {
		return err
	}
	out := &joined{
		Schema: joinedSchema, Swarm: s.Swarm, Node: string(s.Self.ID), Index: uint16(s.Self.Index), Dir: cfg.Dir, Config: m.path(serviceFile), Service: serviceUnit, Waits: waits,
	}
	return c.answer(out, func() { c.saySetUp(out, o.adopt) })
}

// firstShip is what an operator types when the robots are there.
const firstShip = "starling begin (with fewer than four), then starling ship PATH --version 1.1 --bench"

// saySetUp says what runs now, and what comes next.
func (c *cli) saySetUp(out *joined, unit string) {
	c.say("%s is member %d of swarm %s; systemd runs its node now and after each boot (%s, %s)", out.Node, out.Index, out.Swarm, serviceUnit, out.Config)
	switch {
	case unit != "" && unit != noUnit:
		c.say("%s goes on running, and is what this robot goes back to when a release fails", unit)
		c.next("on the operator's laptop, when all robots have joined: %s", firstShip)
	case len(out.Waits) > 0:
		c.say("%s runs here: nothing is installed beside it before you say what drives this robot", strings.Join(out.Waits, ", "))
		c.next("starling adopt %s; if no service drives this robot: sudo %s --adopt %s", human.ShellQuote(out.Waits[0]), c.typed, noUnit)
	default:
		c.next("what you ship on the operator's laptop runs here; how it fares: starling status")
	}
}

// serviceConfig writes the service's configuration, unless there is one, and loads it.
func (c *cli) serviceConfig(i *join.Invite, o joinOptions) (*config.Config, error) {
	path := c.machine.path(serviceFile)
	old, err := config.ReadFile(path)
	text, write := old, rewrite
	if errors.Is(err, fs.ErrNotExist) {
		write = func(path string, data []byte) error { return writeFile(path, data, 0o644) }
		if text, err = c.firstConfig(i, o); err == nil && o.group == "" {
			o.group, err = c.askLine("Which group may ask this node without sudo (status, update lock, conditions)? [nobody] ")
		}
	}
	if err == nil && o.group != "" {
		text, err = allowGroup(text, o.group)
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
	// Only the folder's name may be seen by others on the robot: its program's user must
	// get through to the slots, and what is secret in it has a mode of its own.
	if err := os.MkdirAll(cfg.Dir, 0o711); err != nil {
		return nil, fmt.Errorf("make the state directory: %w", err)
	}
	return cfg, nil
}

// allowGroup writes a group into a configuration.
func allowGroup(text []byte, group string) ([]byte, error) {
	if _, err := user.LookupGroup(group); err != nil {
		return nil, problem(api.Usage, "sudo groupadd --system "+human.ShellQuote(group)+", and type it again", "no group %s on this machine", group)
	}
	return config.Set(text, config.Word(group), "api_group")
}

// firstConfig is that of a robot which has none in /etc: the one that it joined with by
// hand, or a new one.
func (c *cli) firstConfig(i *join.Invite, o joinOptions) ([]byte, error) {
	for _, h := range c.earlierHomes(i.Swarm) {
		data, err := config.ReadFile(h.path(robotFile))
		if err != nil {
			continue
		}
		cfg, err := config.Load(h.path(robotFile), nil)
		if err != nil {
			return nil, err
		}
		if swarm, err := node.SwarmOf(cfg.Dir); err != nil || swarm != i.Swarm {
			continue
		}
		c.note("goes on with what this robot joined with before: %s", h)
		return config.Absolute(data, string(h))
	}
	links, err := o.links.yaml()
	if err != nil {
		return nil, err
	}
	dir := c.dir
	if dir == "" {
		dir = c.machine.path(serviceState)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	text := fmt.Sprintf("# This robot's node, which %s runs.\ndir: %s\n", serviceUnit, config.Word(dir))
	return []byte(text + o.yaml(links)), nil
}

// earlierHomes are the directories in which this robot may have joined a swarm without
// --service: as root, or as the user who has called sudo.
func (c *cli) earlierHomes(swarm string) []home {
	var out []home
	if dir := cmp.Or(c.dir, os.Getenv("STARLING_HOME")); dir != "" {
		if abs, err := filepath.Abs(dir); err == nil {
			out = append(out, home(abs))
		}
	}
	if base, err := configDir(); err == nil {
		out = append(out, home(filepath.Join(base, swarm)))
	}
	if u, err := user.Lookup(os.Getenv("SUDO_USER")); err == nil {
		out = append(out, home(filepath.Join(u.HomeDir, ".config", "starling", swarm)))
	}
	return out
}

// joinOrKeep makes the robot a member of the invite's swarm, unless it is one and is not to be
// another.
func (c *cli) joinOrKeep(ctx context.Context, cfg *config.Config, i *join.Invite, anew bool) (err error) {
	swarm, err := node.SwarmOf(cfg.Dir)
	switch {
	case err == nil && (!anew || swarm != i.Swarm):
		c.note("this robot is in swarm %s already, and the invite is not used", swarm)
		return sameSwarm(swarm, cfg.Dir, i)
	case err != nil && !errors.Is(err, node.ErrNotJoined):
		return err
	}
	m := c.machine
	p, err := m.properties(ctx, serviceUnit, "ActiveState")
	if err != nil {
		return err
	}
	if p["ActiveState"] == "active" { // it waits, with the invite of an earlier try
		if _, err := m.systemctl(ctx, "stop", serviceUnit); err != nil {
			return err
		}
		defer func() {
			if err != nil { // it goes on waiting
				_, again := m.systemctl(context.WithoutCancel(ctx), "start", serviceUnit)
				err = errors.Join(err, again)
			}
		}()
	}
	_, err = c.joinOnce(ctx, cfg, i, anew)
	return err
}

// start has systemd run both units now and after each boot.
func (m machine) start(ctx context.Context) error {
	for _, unit := range []string{serviceUnit, freezeUnit} {
		for _, args := range [][]string{{"daemon-reload"}, {"enable", "--quiet", unit}, {"restart", unit}} {
			if _, err := m.systemctl(ctx, args...); err != nil {
				return problem(api.Failed, "journalctl -u "+human.ShellQuote(unit)+" -n 20", "%v", err)
			}
		}
	}
	return nil
}

// status asks the node that systemd runs how it fares. One that has no ear yet has told
// systemd why.
func (m machine) status(ctx context.Context, socket string) (*node.Status, error) {
	cl := api.Dial(socket)
	defer cl.Close()
	s, err := cl.Status(ctx)
	if !unreachable(err) {
		return s, err
	}
	if p := m.whyUnreachable(ctx); p != nil {
		err = p
	}
	return nil, err
}
