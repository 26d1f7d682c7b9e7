package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// proven is how long an agent must run for its start not to count. It is more than systemd's watchdog takes.
	proven = 3 * time.Minute
	// checkWithin bounds starlingd --check.
	checkWithin = time.Minute
)

// errPassedOver is what the machine hears of a slot that Boot has not started.
var errPassedOver = errors.New("it ends or hangs at each start; the journal says why")

// Config is what a Driver is made of.
type Config struct {
	Home
	// Program is the path of what this process runs, as Boot has named it; File is its configuration.
	Program, File string
	// Fit says why a program must not be switched to; nil has it run with --check.
	Fit func(program string) error
	// Restart has this process end its node and be followed by the rescue. It does not wait.
	Restart func()
	Log     *slog.Logger
}

// A Driver switches between agents. It touches no other component's payload.
type Driver struct {
	links
	cfg    Config
	exited chan install.Exit // sent by Activate; one deep, a full one drops
}

// IsStarlingd reports whether a driver is that of starlingd itself.
func IsStarlingd(d install.Driver) bool {
	self, is := d.(*Driver)
	return is && self.cfg.Application == ""
}

// links is what a Driver has of install.Data, which runs nothing either.
type links interface {
	install.Driver
	Switch(update.Slot) error
}

// New makes the folders; the first time also the record, by which the rescue is what the robot goes back to.
func New(cfg Config) (*Driver, error) {
	state := cfg.Dir.Path("state", cfg.component())
	if err := os.MkdirAll(state, 0o700); err != nil {
		return nil, err
	}
	data, err := install.NewData(install.DataConfig{Root: cfg.Dir.Path("slots"), Component: cfg.component(), Logger: cfg.Log})
	if err != nil {
		return nil, err
	}
	d := &Driver{links: data, cfg: cfg, exited: make(chan install.Exit, 1)}
	if there(cfg.path("current")) || there(cfg.path("committed")) {
		return d, nil
	}
	first := update.Baseline(cfg.component(), update.A, update.SlotRecord{Release: update.Packaged})
	if err := errors.Join(
		store.Remove(d.SlotDir(update.A)), os.MkdirAll(d.SlotDir(update.A), 0o755), durable.WriteFile(filepath.Join(d.SlotDir(update.A), installedFile), nil, 0o644),
		statedir.Remove(filepath.Join(state, "journal-a")), statedir.Remove(filepath.Join(state, "journal-b")),
		recordfile.New(filepath.Join(state, "record"), cfg.component()).Save(first),
	); err != nil {
		return nil, err
	}
	return d, d.Switch(update.A)
}

// Capabilities are those of two directories and a link.
func (d *Driver) Capabilities() install.Capabilities {
	return install.Capabilities{Atomic: true, AB: true, Revert: true, Agent: d.cfg.Application == "", SpaceFactor: 1}
}

// Output is the command that shows the agent's output.
func (d *Driver) Output() string {
	if d.cfg.Application != "" {
		return ""
	}
	return "journalctl -u starlingd"
}

func (d *Driver) runs(s update.Slot) bool { return d.cfg.program(s) == d.cfg.Program }

// Find reads the links. The current slot runs if this process is its program.
func (d *Driver) Find(ctx context.Context) (install.Found, error) {
	f, err := d.links.Find(ctx)
	f.Running = f.Linked && d.runs(f.Link)
	return f, err
}

// Start cannot do what Boot has not.
func (d *Driver) Start(_ context.Context, p install.Payload) error {
	if !d.runs(p.Slot) {
		return errPassedOver
	}
	return nil
}

// Activate moves the link and restarts this process, unless that is where it goes back to.
func (d *Driver) Activate(ctx context.Context, p install.Payload, back bool) error {
	if !back {
		if err := d.maySwitch(ctx, p.Slot); err != nil {
			return err
		}
		if err := d.cfg.Forgive(p.Slot); err != nil {
			return later(err.Error())
		}
	}
	was, linked := d.cfg.link("current")
	if err := d.Switch(p.Slot); err != nil || back && d.runs(p.Slot) {
		return err
	}
	if back && linked && was == p.Slot { // Boot has tried it; the machine must come to rest for another release
		select {
		case d.exited <- install.Exit{Slot: p.Slot, Code: -1, Reason: errPassedOver.Error()}:
		default:
		}
		return nil
	}
	d.cfg.Log.Info("this process restarts; other programs go on", "release", p.Release.Version)
	d.cfg.Restart()
	<-ctx.Done() // or this process would be probed in place of the next
	return nil
}

// maySwitch has both agents read the configuration and the state. What the one to go back to refuses is no fault of
// the other.
func (d *Driver) maySwitch(ctx context.Context, to update.Slot) error {
	if d.cfg.Fit != nil {
		return d.cfg.Fit(d.cfg.program(to))
	}
	if err := d.check(ctx, d.cfg.Program); err != nil {
		return later("no way back: " + err.Error())
	}
	switch err := d.check(ctx, d.cfg.program(to)); {
	case errors.Is(err, fs.ErrPermission):
		return later("nothing may be executed in " + string(d.cfg.Dir) + " (noexec?)")
	case err != nil && ctx.Err() != nil:
		return later("interrupted before the switch")
	case err != nil:
		return fmt.Errorf("its --check says: %w", err)
	}
	return nil
}

type later string

func (l later) Error() string { return string(l) }
func (l later) Unwrap() error { return install.ErrLater }

// check also fails for a starlingd that does not know StartedBy: it would run, and never end its trial.
func (d *Driver) check(ctx context.Context, program string) error {
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "--config", d.cfg.File, "--"+StartedBy, d.cfg.Rescue, "--check")
	cmd.WaitDelay = time.Second
	_, err := cmd.Output()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || len(exit.Stderr) == 0 {
		return err
	}
	said, _, _ := strings.Cut(strings.TrimPrefix(string(exit.Stderr), "starlingd: "), "\n")
	if strings.HasSuffix(said, "not defined: -"+StartedBy) {
		said = "too old to be an agent's release"
	}
	return errors.New(strings.ReplaceAll(said, filepath.Dir(d.cfg.File)+"/", ""))
}

// Exited tells of a slot to go back to that does not run either.
func (d *Driver) Exited() <-chan install.Exit { return d.exited }

// Run forgives this process its start once it has lasted.
func (d *Driver) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-time.After(proven):
	}
	own := slices.DeleteFunc([]update.Slot{update.A, update.B}, func(s update.Slot) bool { return !d.runs(s) })
	if err := d.cfg.Forgive(own...); err != nil {
		d.cfg.Log.Warn("this start still counts as one that went badly", "err", err)
	}
	<-ctx.Done()
	return nil
}
