package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/update"
)

// UnitConfig says which systemd unit runs a component. Its WorkingDirectory or
// ExecStart goes through <Root>/<Component>/current. It may restart itself.
type UnitConfig struct {
	Root      string
	Component string
	Unit      string // "nav.service"
	// Every is how often the unit's state is asked for while it has no main process, where systemd does not
	// tell over D-Bus: without root, or with a Systemctl of one's own. Zero is every 2 s.
	Every time.Duration
	// Systemctl runs systemctl with these arguments and returns its output; nil
	// executes it.
	Systemctl func(ctx context.Context, args ...string) ([]byte, error)
	// UnitDirs are where files for systemd are kept, the first that can be written; nil is
	// /etc/systemd/system, and /run/systemd/system for a root that is read-only.
	UnitDirs []string
	// Env are the robot's variables, which count more than the release's.
	Env map[string]string
	// Launcher starts the commands of a release's probes.
	Launcher Launcher
	// Logger hears what the supervisor does; nil discards.
	Logger *slog.Logger
}

// Unit keeps two directories and a link, and has systemd run the payload. Others may
// stop and start the unit too: what they have stopped stays stopped, until they start it
// or the machine is booted. Then the robot goes to work again, as it does with a unit that is
// enabled: who wants it to stay off for longer masks the unit.
type Unit struct {
	slots
	cfg        UnitConfig
	log        *slog.Logger
	supervisor *unit.Supervisor
}

// NewUnit checks cfg and makes the component's folders.
func NewUnit(cfg UnitConfig) (*Unit, error) {
	s, err := newSlots(cfg.Root, cfg.Component)
	if err != nil {
		return nil, err
	}
	if cfg.Unit == "" || strings.HasPrefix(cfg.Unit, "-") {
		return nil, fmt.Errorf("install: unit %q: name the systemd unit, such as nav.service", cfg.Unit)
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	d := &Unit{slots: s, cfg: cfg, log: cfg.Logger.With("component", cfg.Component, "unit", cfg.Unit)}
	d.supervisor = unit.NewSupervisor(unit.Config{
		Name: cfg.Unit, Component: cfg.Component, Dir: s.dir, UnitDirs: cfg.UnitDirs, Every: cfg.Every, Systemctl: cfg.Systemctl, Log: d.log,
		RunningSlot: func() (update.Slot, bool) { return d.read(linkRunning) },
	})
	return d, nil
}

// Capabilities are those of two directories and a link, and systemd's limits.
func (d *Unit) Capabilities() Capabilities {
	c := d.slots.Capabilities()
	c.Limits = true
	return c
}

// Output is the command that shows the program's output.
func (d *Unit) Output() string { return "journalctl -u " + human.ShellQuote(d.cfg.Unit) }

// Find reads the links and asks systemd.
func (d *Unit) Find(ctx context.Context) (Found, error) {
	f := d.links(d.log)
	if err := d.endFormerPayload(ctx); err != nil {
		return Found{}, err
	}
	d.configure(ctx, nil)
	s, err := d.supervisor.State(ctx)
	if err != nil {
		return Found{}, err
	}
	data, cache := d.Folders()
	if err := chownIfRoot(s["User"], data, cache); err != nil {
		d.log.Warn("the unit's user does not own its data", "user", s["User"], "err", err)
	}
	var known bool
	f.Slot, known = d.read(linkRunning)
	f.Running, f.Anew, f.Stopped = d.supervisor.Adopt(ctx, s, known)
	if f.Running && !known {
		f.Slot = f.Link.Other() // from somewhere else: it must be stopped
	}
	return f, nil
}

// Install gives Python sources the times that their bytecode knows. An image lies in its slot as
// it is run.
func (d *Unit) Install(ctx context.Context, p Payload) error {
	if err := d.slots.Install(ctx, p); err != nil {
		return err
	}
	s, err := settingsIn(d.SlotDir(p.Slot), manifest.Settings{})
	if err != nil {
		return err
	}
	if s.User != "" || s.Groups != nil || s.Devices != nil {
		d.log.Warn("the release names a user, groups or devices; those of the unit count", "release", p.Release.Version)
	}
	if _, _, err := restorePythonTimes(ctx, d.SlotDir(p.Slot)); err != nil {
		d.log.Warn("bytecode of Python is stale, and compiled at each start", "slot", p.Slot, "err", err)
	}
	return ctx.Err()
}

// Activate stops the unit, flips the link and starts the unit. Before anything is stopped
// it looks whether systemd could start the unit; on the way back that comes second.
func (d *Unit) Activate(ctx context.Context, p Payload, back bool) error {
	s, err := d.supervisor.CheckStart(ctx)
	if err != nil {
		return err
	}
	if text := s.LoadError(); text != "" && !back {
		return outcome.Refuse(text, ErrUnable, ErrLater)
	}
	if err := d.Stop(ctx); err != nil {
		return err
	}
	if err := d.Switch(p.Slot); err != nil {
		return err
	}
	return d.start(ctx, p)
}

// Start restarts the unit. A unit runs what the link points to: starting another
// slot is an error.
func (d *Unit) Start(ctx context.Context, p Payload) error {
	if _, err := d.supervisor.CheckStart(ctx); err != nil {
		return err
	}
	return d.start(ctx, p)
}

func (d *Unit) start(ctx context.Context, p Payload) error {
	return d.supervisor.Start(ctx, func() error {
		if at, ok := d.read(linkCurrent); !ok || at != p.Slot {
			return fmt.Errorf("start slot %s: unit %s runs what the link points to, and it cannot be moved there", p.Slot, d.cfg.Unit)
		}
		if err := d.point(linkRunning, p.Slot); err != nil {
			return err
		}
		d.configure(ctx, &p)
		return nil
	}, "slot", p.Slot, "release", p.Release.Version)
}

// Move moves the link, for a unit that does not run: whoever starts it starts that.
func (d *Unit) Move(ctx context.Context, p Payload) error {
	if err := d.slots.Move(ctx, p); err != nil {
		return err
	}
	d.configure(ctx, &p)
	return d.point(linkRunning, p.Slot)
}

// Adopt says that what the unit runs lies in the slot: the links point there, and the unit is
// left alone. It is for a unit that ran before Starling knew it.
func (d *Unit) Adopt(slot update.Slot) error {
	return errors.Join(d.Switch(slot), d.point(linkRunning, slot), d.point(linkCommitted, slot))
}

// UnitFiles are the files that the driver keeps for systemd about a unit, in the folder where
// systemd has its own.
func UnitFiles(component, name string) []string { return unit.Files(component, name) }

// endFormerPayload ends what a DirSlot has left running in the unit's folder.
func (d *Unit) endFormerPayload(ctx context.Context) error {
	if fsutil.Missing(d.pidPath()) {
		return nil
	}
	former, err := NewDirSlot(DirSlotConfig{Root: d.cfg.Root, Component: d.component, Launcher: d.cfg.Launcher, Logger: d.cfg.Logger})
	if err != nil {
		return err
	}
	if p, err := former.readPid(); err != nil || p == nil || !p.Alive() { // a file that names nobody
		return nil
	}
	d.log.Info("the payload that ran without the unit is ended")
	return former.Stop(ctx)
}

// furnish makes the files and folders that the unit's payload relies on. What cannot be
// made is said, and no reason not to run: most payloads do without. p is what is about to
// run; nil leaves that as it was.
func (d *Unit) configure(ctx context.Context, p *Payload) {
	if err := errors.Join(d.environment(ctx, p), d.supervisor.WriteFiles(ctx)); err != nil {
		d.log.Warn("the unit lacks what it should know; add to it: EnvironmentFile=-"+unit.EnvironmentFile(d.dir), "err", err)
	}
}

// Folders are $STARLING_DATA and $STARLING_CACHE.
func (d *Unit) Folders() (data, cache string) {
	return filepath.Join(d.dir, "data"), filepath.Join(d.dir, "cache")
}

// environment makes the folders, and writes down what a payload knows when we run it
// ourselves, and its limits.
func (d *Unit) environment(ctx context.Context, p *Payload) error {
	data, cache := d.Folders()
	for _, dir := range []string{data, cache} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	if p == nil {
		return nil
	}
	s, unread := settingsIn(d.SlotDir(p.Slot), manifest.Settings{Env: d.cfg.Env}) // a probe fails then
	env := variables(s, d.ownVariables(d.SlotDir(p.Slot), data, cache, p.Release.Version))
	return errors.Join(unread, d.supervisor.WriteEnvironment(env), d.supervisor.SetLimits(ctx, s.Limits))
}

// lend gives folders to the user that a service runs as, unless they belong to somebody already.
func chownIfRoot(name string, folders ...string) error {
	if name == "" || name == "root" || os.Getuid() != 0 {
		return nil
	}
	a, err := command.LookupAccount(manifest.Settings{User: name})
	if err != nil {
		return err
	}
	for _, dir := range folders {
		st, err := os.Stat(dir)
		if err != nil {
			return err
		}
		if sys, ok := st.Sys().(*syscall.Stat_t); !ok || sys.Uid != 0 {
			continue
		}
		if err := os.Chown(dir, int(a.UID), int(a.GID)); err != nil {
			return err
		}
	}
	return nil
}

var _ Attended = (*Unit)(nil)

var _ Mover = (*Unit)(nil)

// Run monitors the unit until ctx is cancelled.
func (d *Unit) Run(ctx context.Context) error { return d.supervisor.Run(ctx) }

// Stop stops the unit. If systemd fails to stop it, the error wraps ErrUnable and ErrLater.
func (d *Unit) Stop(ctx context.Context) error { return d.supervisor.Stop(ctx) }

// Exited reports each time the unit exits on its own.
func (d *Unit) Exited() <-chan Exit { return d.supervisor.Exited() }

// Turns reports manual starts and stops of the unit.
func (d *Unit) Turns() <-chan Turn { return d.supervisor.Turns() }

// Stopping reports whether a manual stop of the unit is in progress or in effect.
func (d *Unit) Stopping(ctx context.Context) bool { return d.supervisor.Stopping(ctx) }

// Allow clears a manual stop, so that the driver may start the unit again.
func (d *Unit) Allow(ctx context.Context) error { return d.supervisor.Allow(ctx) }
