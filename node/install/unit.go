package install

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// unitEvery is how often a systemd that does not tell is asked about a unit that has no main process
// whose end could be waited for.
const unitEvery = 2 * time.Second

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
	cfg    UnitConfig
	log    *slog.Logger
	exited chan Exit     // sent by Run, unbuffered
	turns  chan Turn     // likewise
	comes  chan struct{} // sent by each start and stop of ours, one deep, merging
	news   chan struct{} // sent by listen, likewise; nil where Systemctl is somebody's own
	told   atomic.Bool   // systemd tells of each change just now

	mu    sync.Mutex // guards what is below
	epoch uint64     // rises with each start and stop of ours
	seen  sight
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
	if cfg.Every <= 0 {
		cfg.Every = unitEvery
	}
	var news chan struct{}
	if cfg.Systemctl == nil {
		cfg.Systemctl, news = systemctl, make(chan struct{}, 1)
	}
	if cfg.UnitDirs == nil {
		cfg.UnitDirs = unitDirs
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Unit{
		slots: s, cfg: cfg, log: cfg.Logger.With("component", cfg.Component, "unit", cfg.Unit),
		exited: make(chan Exit), turns: make(chan Turn), comes: make(chan struct{}, 1), news: news,
	}, nil
}

// systemdTool runs one of systemd's programs. They would tell NOTIFY_SOCKET how they end, and systemd complain of it.
func systemdTool(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = environ("NOTIFY_SOCKET")
	return cmd
}

func systemctl(ctx context.Context, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := systemdTool(ctx, "systemctl", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, systemctlError(args[0], err, stderr.String())
	}
	return out, nil
}

// systemctlError is what systemctl said, without the words that only repeat what was asked: a
// health report has room for little more than "Unit nav.service is masked."
func systemctlError(verb string, err error, stderr string) error {
	for line := range strings.Lines(stderr) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "Warning: ") {
			continue
		}
		if rest, ok := strings.CutPrefix(line, "Failed to "+verb+" "); ok {
			_, line, _ = strings.Cut(rest, ": ")
		}
		return errors.New(line)
	}
	return fmt.Errorf("systemctl %s: %w", verb, err)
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
	d.furnish(ctx, nil)
	s, err := d.look(ctx)
	if err != nil {
		return Found{}, err
	}
	data, cache := d.Folders()
	if err := lend(s["User"], data, cache); err != nil {
		d.log.Warn("the unit's user does not own its data", "user", s["User"], "err", err)
	}
	var known bool
	f.Slot, known = d.read(linkRunning)
	switch {
	case s.runs() || s.restarts():
		f.Running, f.Anew = true, !d.noted(runStarted, s)
		if !known {
			f.Slot = f.Link.Other() // from somewhere else: it must be stopped
		}
		d.expect(sight{watched: known, up: true, ends: s.ends(), invocation: s["InvocationID"]})
	case s.asked():
		f.Stopped = d.byHand()
		d.expect(sight{watched: true, off: true})
		return f, nil
	}
	d.mayRun(ctx)
	return f, nil
}

// mayRun has systemd tell us of the next stop by somebody else.
func (d *Unit) mayRun(ctx context.Context) {
	if err := d.Allow(ctx); err != nil {
		d.log.Warn("whoever stops the unit by hand must use starling program stop: systemd cannot tell us", "err", err)
	}
}

// byHand says what has happened, and what a person does about it.
func (d *Unit) byHand() string { return ByHand + ": systemctl start " + human.ShellQuote(d.cfg.Unit) }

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
	if _, _, err := datePython(ctx, d.SlotDir(p.Slot)); err != nil {
		d.log.Warn("bytecode of Python is stale, and compiled at each start", "slot", p.Slot, "err", err)
	}
	return ctx.Err()
}

// Activate stops the unit, flips the link and starts the unit. Before anything is stopped
// it looks whether systemd could start the unit; on the way back that comes second.
func (d *Unit) Activate(ctx context.Context, p Payload, back bool) error {
	s, err := d.mayStart(ctx)
	if err != nil {
		return err
	}
	if text := s.broken(); text != "" && !back {
		return refuse(text, ErrUnable, ErrLater)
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
	if _, err := d.mayStart(ctx); err != nil {
		return err
	}
	return d.start(ctx, p)
}

// mayStart returns ErrStopped if somebody has stopped the unit. It is asked as late as
// can be: a technician may have an arm in the machine.
func (d *Unit) mayStart(ctx context.Context) (unitState, error) {
	if err := d.formerUnit(ctx, unitName(d.cfg.Unit)); err != nil {
		return nil, err
	}
	s, err := d.look(ctx)
	if err != nil {
		return nil, refuse(err.Error(), ErrUnable, ErrLater)
	}
	if s.asked() {
		if _, was := d.sight(); !was.watched { // our last start has failed
			d.expect(sight{watched: true})
		}
		return nil, refuse(d.byHand(), ErrStopped)
	}
	return s, nil
}

func (d *Unit) start(ctx context.Context, p Payload) error {
	d.expect(sight{})
	if at, ok := d.read(linkCurrent); !ok || at != p.Slot {
		return fmt.Errorf("start slot %s: unit %s runs what the link points to, and it cannot be moved there", p.Slot, d.cfg.Unit)
	}
	if err := d.point(linkRunning, p.Slot); err != nil {
		return err
	}
	d.furnish(ctx, &p)
	// Starts that came before, of another release perhaps, are no reason to refuse this one.
	if _, err := d.cfg.Systemctl(ctx, "reset-failed", d.cfg.Unit); err != nil {
		d.log.Debug("start limit not reset", "err", err)
	}
	if s, err := d.look(ctx); err == nil && s.asked() {
		return d.leave()
	}
	if _, err := d.cfg.Systemctl(ctx, "restart", d.cfg.Unit); err != nil {
		switch s, e := d.look(ctx); {
		case e != nil || s.broken() != "":
			return refuse(err.Error(), ErrUnable)
		case s.asked():
			return d.leave()
		}
		return err
	}
	d.expect(sight{watched: true, up: true})
	s, err := d.look(ctx)
	if err == nil {
		err = d.note(runStarted, s)
	}
	if err != nil {
		d.log.Warn("the next daemon takes this start for somebody else's", "err", err)
	}
	d.log.Info("payload started", "slot", p.Slot, "release", p.Release.Version)
	return nil
}

// leave ends a start that somebody stopped on its way. To the machine the unit was started,
// and then stopped: Run tells the latter.
func (d *Unit) leave() error {
	d.log.Info("somebody has stopped the unit while it was being started")
	d.expect(sight{watched: true, up: true})
	return nil
}

// Stop stops the unit. Who stops it too meanwhile, or did before, is heard all the same. A
// systemd that cannot stop it, or does not answer, is no release's fault: Run goes on
// where it was, and sees what has become of the unit.
func (d *Unit) Stop(ctx context.Context) error {
	_, was := d.sight()
	d.expect(sight{})
	if err := d.end(ctx); err != nil {
		d.expect(was)
		return refuse(err.Error(), ErrUnable, ErrLater)
	}
	d.expect(sight{watched: true}) // somebody may start it
	return nil
}

// end stops the unit if it runs, and waits until nothing of it does.
func (d *Unit) end(ctx context.Context) error {
	s, err := d.look(ctx)
	if err != nil || s.down() {
		return err
	}
	if err := d.note(runEnded, s); err != nil {
		d.log.Warn("the next daemon may take this stop for somebody else's", "err", err)
	}
	if _, err := d.cfg.Systemctl(ctx, "stop", "--no-block", d.cfg.Unit); err != nil {
		return err
	}
	d.mayRun(ctx)
	return d.gone(ctx, s["InvocationID"])
}

// gone waits until nothing of a run that is being stopped runs any more.
func (d *Unit) gone(ctx context.Context, invocation string) error {
	tick := time.NewTicker(min(settleTime, d.cfg.Every))
	defer tick.Stop()
	for {
		s, err := d.look(ctx)
		switch {
		case err != nil:
			return err
		case s.down():
			return nil
		case s.runs() && s["InvocationID"] != invocation:
			return fmt.Errorf("%s was started while it was being stopped", d.cfg.Unit)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Move moves the link, for a unit that does not run: whoever starts it starts that.
func (d *Unit) Move(ctx context.Context, p Payload) error {
	if err := d.slots.Move(ctx, p); err != nil {
		return err
	}
	d.furnish(ctx, &p)
	return d.point(linkRunning, p.Slot)
}

// Two files name runs of the unit: the last that we have started, and the one that we are
// about to end. So a process that comes after this one takes no stop of ours for a
// technician's doing, and no start by systemd for ours.
const (
	runStarted = "started"
	runEnded   = "ended"
)

// note makes a run ours.
func (d *Unit) note(file string, s unitState) error {
	return os.WriteFile(filepath.Join(d.dir, file), []byte(s["InvocationID"]), 0o644)
}

// noted reports whether the last run of the unit is the one that the file names.
func (d *Unit) noted(file string, s unitState) bool {
	id, err := os.ReadFile(filepath.Join(d.dir, file))
	return err == nil && string(id) == s["InvocationID"]
}
