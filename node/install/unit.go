package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/update"
)

// UnitConfig configures a Unit driver. The unit's WorkingDirectory or ExecStart must use a path
// under the symlink <Root>/<Component>/current. The unit may be configured to restart
// automatically.
type UnitConfig struct {
	Root      string
	Component string
	Unit      string // "nav.service"
	// Every is the polling interval while the unit has no main process; zero means 2 s. It applies
	// only without D-Bus signals, which require root and a nil Systemctl.
	Every time.Duration
	// Systemctl runs systemctl and returns its output; nil uses the real command.
	Systemctl func(ctx context.Context, args ...string) ([]byte, error)
	// UnitDirs lists directories for unit files, of which the first writable one is used. nil means
	// /etc/systemd/system, then /run/systemd/system.
	UnitDirs []string
	// Env holds the robot's variables, which override the release's.
	Env map[string]string
	// StopSignal is the robot's stop signal, such as "SIGINT", which overrides the release's.
	StopSignal string
	// Launcher starts the commands of a release's probes.
	Launcher Launcher
	// Logger receives the driver's log; nil discards it.
	Logger *slog.Logger
}

// Unit is the driver that keeps two slots and lets the user's systemd unit run the payload. A unit
// that was stopped manually stays stopped until it is started manually or the machine reboots, like
// any enabled unit. To keep it stopped across reboots, mask it.
type Unit struct {
	slots
	cfg        UnitConfig
	log        *slog.Logger
	supervisor *unit.Supervisor
	began      startTime
}

// NewUnit validates cfg and creates the component's directories.
func NewUnit(cfg UnitConfig) (*Unit, error) {
	s, err := newSlots(cfg.Root, cfg.Component)
	if err != nil {
		return nil, err
	}
	if cfg.Unit == "" || strings.HasPrefix(cfg.Unit, "-") {
		return nil, fmt.Errorf("install: invalid unit %q: expected a systemd unit such as nav.service", cfg.Unit)
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	d := &Unit{slots: s, cfg: cfg, log: cfg.Logger.With("component", cfg.Component, "unit", cfg.Unit)}
	d.config = openConfigStore(s.component, s.dir, cfg.Env, cfg.Launcher, d.log)
	d.supervisor = unit.NewSupervisor(unit.Config{
		Name: cfg.Unit, Component: cfg.Component, Dir: s.dir, UnitDirs: cfg.UnitDirs, Every: cfg.Every, Systemctl: cfg.Systemctl, Log: d.log,
		SpareDir:    spareDir(s.component, s.dir, cfg.Launcher),
		RunningSlot: func() (update.Slot, bool) { return d.read(linkRunning) },
	})
	d.config.systemd = d.supervisor.SystemdVersion
	return d, nil
}

// Capabilities returns the capabilities of A/B slots, plus resource limits.
func (d *Unit) Capabilities() Capabilities {
	c := d.slots.Capabilities()
	c.Limits = true
	return c
}

// Output returns the command that shows the payload's output.
func (d *Unit) Output() string { return "journalctl -u " + human.ShellQuote(d.cfg.Unit) }

// Find reads the links and queries systemd.
func (d *Unit) Find(ctx context.Context) (Found, error) {
	f := d.links(d.log)
	if err := d.endFormerPayload(ctx); err != nil {
		return Found{}, err
	}
	d.configure(ctx, nil)
	if err := d.supervisor.CheckCommand(ctx); err != nil {
		d.log.Warn("the unit may not run the installed release", "err", err)
	}
	s, err := d.supervisor.State(ctx)
	if err != nil {
		return Found{}, err
	}
	data, cache := d.Folders()
	if err := chownIfRoot(s["User"], data, cache); err != nil {
		d.log.Warn("cannot make the unit's user the owner of its data directory", "user", s["User"], "err", err)
	}
	var known bool
	f.Slot, known = d.read(linkRunning)
	f.Running, f.Anew, f.Stopped = d.supervisor.Adopt(ctx, s, known)
	if f.Running && !known {
		f.Slot = f.Link.Other() // the slot is unknown, so the payload must be restarted
	}
	return f, nil
}

// Install checks the release's settings and prepares Python's bytecode cache.
func (d *Unit) Install(ctx context.Context, p Payload) error {
	if err := d.slots.Install(ctx, p); err != nil {
		return err
	}
	s, err := settingsIn(d.SlotDir(p.Slot), manifest.Settings{})
	if err != nil {
		return err
	}
	if err := cmp.Or(d.checkHost(ctx, p), d.config.checkRelease(ctx, d.SlotDir(p.Slot), p)); err != nil {
		return err
	}
	if s.User != "" || s.Groups != nil || s.Devices != nil {
		d.log.Warn("ignoring the release's user, groups and devices; the unit's settings apply", "release", p.Release.Version)
	}
	if err := d.pythonCache().prepare(ctx, p, d.SlotDir(p.Slot)); err != nil {
		d.log.Warn(noPythonCache, "slot", p.Slot, "err", err)
	}
	return ctx.Err()
}

// Activate stops the unit, moves the link and starts the unit. Except in a rollback, it first
// checks that systemd can load the unit, and that the unit would start the release.
func (d *Unit) Activate(ctx context.Context, p Payload, back bool) error {
	s, err := d.supervisor.CheckStart(ctx)
	if err != nil {
		return err
	}
	if text := s.LoadError(); text != "" && !back {
		return outcome.Refuse(text, ErrUnable, ErrLater)
	}
	if err := cmp.Or(d.checkSwitch(p.Slot), d.supervisor.CheckCommand(ctx)); err != nil && !back {
		return err
	}
	if err := d.Stop(ctx); err != nil {
		return err
	}
	if err := d.Switch(p.Slot); err != nil {
		return err
	}
	return d.start(ctx, p)
}

// Start restarts the unit. The unit runs the current slot, so any other p.Slot is an error.
func (d *Unit) Start(ctx context.Context, p Payload) error {
	if _, err := d.supervisor.CheckStart(ctx); err != nil {
		return err
	}
	return d.start(ctx, p)
}

func (d *Unit) start(ctx context.Context, p Payload) error {
	err := d.supervisor.Start(ctx, func() error {
		if at, ok := d.read(linkCurrent); !ok || at != p.Slot {
			return fmt.Errorf("cannot start slot %s with unit %s: the link \"current\" does not point to it", p.Slot, d.cfg.Unit)
		}
		if at, ok := d.read(linkRunning); !ok || at != p.Slot { // a restart must work on a read-only disk
			if err := d.point(linkRunning, p.Slot); err != nil {
				return err
			}
		}
		d.configure(ctx, &p)
		d.began.mark()
		return nil
	}, "slot", p.Slot, "release", p.Release.Version)
	if at, ok := d.read(linkCommitted); err == nil && ok && at == p.Slot {
		d.supervisor.Dependents().Forget()
	}
	return err
}

// Commit records that p has passed its trial.
func (d *Unit) Commit(ctx context.Context, p Payload) error {
	d.supervisor.Dependents().Forget()
	return d.slots.Commit(ctx, p)
}

// Move switches a stopped unit to p.Slot, so that a manual start runs that slot.
func (d *Unit) Move(ctx context.Context, p Payload) error {
	if err := d.slots.Move(ctx, p); err != nil {
		return err
	}
	d.configure(ctx, &p)
	d.began.mark()
	return d.point(linkRunning, p.Slot)
}

// Adopt records that the unit is running the contents of slot. It points all links to the slot and
// does not touch the unit. Use it for a unit that was running before Starling managed it.
func (d *Unit) Adopt(slot update.Slot) error {
	return errors.Join(d.Switch(slot), d.point(linkRunning, slot), d.point(linkCommitted, slot))
}

// UnitFiles returns the files that the driver maintains for the named unit, relative to systemd's
// unit directory.
func UnitFiles(component, name string) []string { return unit.Files(component, name) }

// UnitsOf returns the systemd units that a Unit driver has configured to run the component in dir,
// which is <Root>/<Component>.
func UnitsOf(dir string) []string { return unit.UnitsOf(dir) }

// endFormerPayload stops a payload that a DirSlot driver left running in the component's directory.
func (d *Unit) endFormerPayload(ctx context.Context) error {
	if fsutil.Missing(d.pidPath()) {
		return nil
	}
	former, err := NewDirSlot(DirSlotConfig{Root: d.cfg.Root, Component: d.component, Launcher: d.cfg.Launcher, Logger: d.cfg.Logger})
	if err != nil {
		return err
	}
	if p, err := former.readPid(); err != nil || p == nil || !p.Alive() { // the pid file is stale
		return nil
	}
	d.log.Info("stopped the program that was running outside the unit")
	return former.Stop(ctx)
}

// configure creates the files and directories that the unit uses. Failures are only logged, because
// most payloads can run without those files and directories. p is the release that is about to run.
// If p is nil, the unit's environment stays unchanged.
func (d *Unit) configure(ctx context.Context, p *Payload) {
	if err := errors.Join(d.environment(ctx, p), d.supervisor.WriteFiles(ctx)); err != nil {
		d.log.Warn("cannot pass environment variables to the unit; add this line to it: EnvironmentFile=-"+unit.EnvironmentFile(d.dir), "err", err)
	}
}

// Folders returns $STARLING_DATA and $STARLING_CACHE.
func (d *Unit) Folders() (data, cache string) {
	return filepath.Join(d.dir, "data"), filepath.Join(d.dir, "cache")
}

// environment creates the data and cache directories. Unless p is nil, it also writes p's variables
// and limits.
func (d *Unit) environment(ctx context.Context, p *Payload) error {
	data, cache := d.Folders()
	uncreated := errors.Join(durable.MkdirAll(data, 0o755), os.MkdirAll(cache, 0o755))
	if p == nil {
		return uncreated
	}
	s, unread := settingsIn(d.SlotDir(p.Slot), manifest.Settings{Env: d.cfg.Env, StopSignal: d.cfg.StopSignal}) // a probe also reports this error
	own, err := d.supervisor.Own(ctx)
	facts := append(d.ownVariables(d.SlotDir(p.Slot), data, cache, p.Release.Version), d.socketVariable())
	if as, unknown := command.LookupAccount(manifest.Settings{User: own.User}); err == nil {
		if err := cmp.Or(unknown, d.shareSocket(as.GID)); err != nil {
			d.log.Warn(noSocket, "err", err)
		}
	}
	env := variables(s, d.config.publish(*p, robotenv.Reader{UID: uidOf(own.User), AtBoot: true}, s, facts), facts)
	if err == nil { // the file overrides the unit's variables, so it gets only the defaults that the unit lacks
		home := "HOME=" + cmp.Or(command.HomeOf(cmp.Or(own.User, "root")), data)
		env = append(env, command.Unset(append([]string{home}, unbufferedOutput...), append(own.Env, env...))...)
		env = append(env, d.pythonVariable(p.Slot, own.User, append(own.Env, env...))...)
	}
	fallback := cmp.Or(killSignal(s, []string{"run"}, d.SlotDir(p.Slot)), killSignal(s, []string{"sh", "-c", own.ExecStart}, d.SlotDir(p.Slot)))
	return errors.Join(uncreated, unread, err, d.supervisor.WriteEnvironment(d.config.environmentFile(ctx, env)), d.supervisor.SetLimits(ctx, s.Limits, s.StopSignal, fallback))
}

func (d *Unit) pythonCache() pythonCache {
	_, cache := d.Folders()
	return pythonCache(cache)
}

// pythonVariable returns the assignment that selects the slot's bytecode cache for a unit that runs as
// user with the variables env. It returns nil if the user cannot write there, because Python would then
// compile its standard library at each start.
func (d *Unit) pythonVariable(slot update.Slot, user string, env []string) []string {
	variable := d.pythonCache().variable(slot, func(names ...string) bool {
		return slices.ContainsFunc(env, func(kv string) bool {
			name, _, _ := strings.Cut(kv, "=")
			return slices.Contains(names, name)
		})
	})
	if variable == nil || user == "" || user == "root" || os.Getuid() != 0 {
		return variable
	}
	a, err := command.LookupAccount(manifest.Settings{User: user})
	if err == nil {
		err = d.pythonCache().chown(a, slot)
	}
	if err != nil {
		d.log.Warn(noPythonCache, "user", user, "err", err)
		return nil
	}
	return variable
}

// chownIfRoot makes the named user the owner of each of the given folders that root still owns.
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
