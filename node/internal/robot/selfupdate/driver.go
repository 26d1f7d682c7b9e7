package selfupdate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// stableAfter is how long an agent must run before its boot counter is reset. It is longer than
	// systemd's watchdog timeout.
	stableAfter = 3 * time.Minute
	// checkTimeout limits starlingd --check.
	checkTimeout = time.Minute
)

// errSkipped is reported to the state machine for a slot that Boot has skipped.
var errSkipped = errors.New("exits or hangs at every start; see its log")

// Config configures a Driver.
type Config struct {
	Home
	// Program is the path of this process's executable, as chosen by Boot. File is the path of its
	// configuration file.
	Program, File string
	// CheckProgram returns an error if the driver must not switch to a program. If Fit is nil, the driver
	// runs the program with --check instead.
	CheckProgram func(program string) error
	// Restart makes this process shut down its node and start the rescue binary. It must not block.
	Restart func()
	// OnCommit, if not nil, is called after each commit. It must not block.
	OnCommit func()
	Log      *slog.Logger
}

// A Driver switches between agent binaries. It does not affect the programs of other components. The
// embedded driver switches the slots.
type Driver struct {
	*install.Data
	cfg    Config
	exited chan install.Exit // sent by Activate; capacity 1, dropped when full
}

// Self is a driver whose program is this process: a Driver or an Application.
type Self interface {
	// Shutdown records a clean shutdown.
	Shutdown() error
	runs(update.Slot) bool
}

// IsStarlingd reports whether d is the driver that updates starlingd itself.
func IsStarlingd(d install.Driver) bool {
	_, is := d.(*Driver)
	return is
}

// New returns a Driver and creates the slot directories. On first use it also writes an update
// record whose rollback target is the rescue binary, which is the version installed on the system.
func New(cfg Config) (*Driver, error) {
	state := cfg.Dir.Path("state", cfg.component())
	if err := durable.MkdirAll(state, 0o700); err != nil {
		return nil, err
	}
	data, err := install.NewData(install.DataConfig{Root: cfg.Dir.Path("slots"), Component: cfg.component(), Started: time.Now(), Logger: cfg.Log})
	if err != nil {
		return nil, err
	}
	d := &Driver{Data: data, cfg: cfg, exited: make(chan install.Exit, 1)}
	if exists(cfg.path("current")) || exists(cfg.path("committed")) {
		return d, nil
	}
	first := update.Baseline(cfg.component(), update.A, update.SlotRecord{Release: update.Packaged})
	if err := errors.Join(
		store.Remove(d.SlotDir(update.A)), durable.MkdirAll(d.SlotDir(update.A), 0o755), durable.WriteFile(filepath.Join(d.SlotDir(update.A), installedFile), nil, 0o644),
		statedir.Remove(filepath.Join(state, "journal-a")), statedir.Remove(filepath.Join(state, "journal-b")),
		recordfile.New(filepath.Join(state, "record"), cfg.component()).Save(first),
	); err != nil {
		return nil, err
	}
	return d, d.Switch(update.A)
}

// Capabilities returns the capabilities of A/B directories that are switched by a symlink.
func (d *Driver) Capabilities() install.Capabilities {
	return install.Capabilities{Atomic: true, AB: true, Revert: true, Agent: true, SpaceFactor: 1}
}

// Output returns the command that shows the output of starlingd.
func (d *Driver) Output() string { return "journalctl -u starlingd" }

func (d *Driver) runs(s update.Slot) bool { return d.cfg.program(s) == d.cfg.Program }

// Find reads the slot symlinks. It reports the current slot as running if this process was started
// from that slot's executable.
func (d *Driver) Find(ctx context.Context) (install.Found, error) {
	f, err := d.Data.Find(ctx)
	f.Running = f.Linked && d.runs(f.Link)
	return f, err
}

// Start starts nothing, because only Boot can start a version of this program. It returns nil if
// this process already runs from p's slot, and errSkipped otherwise.
func (d *Driver) Start(_ context.Context, p install.Payload) error {
	if !d.runs(p.Slot) {
		return errSkipped
	}
	return nil
}

// Activate points the symlink "current" to p's slot and restarts this process, so that the version
// in that slot runs. If this is a rollback and the process already runs from p's slot, Activate
// skips the restart.
func (d *Driver) Activate(ctx context.Context, p install.Payload, back bool) error {
	if !back {
		if err := d.checkSwitch(ctx, p.Slot); err != nil {
			return err
		}
		if err := d.cfg.ResetBootCounters(p.Slot); err != nil {
			return deferredError(err.Error())
		}
	}
	was, linked := d.cfg.link("current")
	if err := d.Switch(p.Slot); err != nil || back && d.runs(p.Slot) {
		return err
	}
	if back && linked && was == p.Slot { // Boot already tried this slot; report an exit so that the state machine settles and can accept another release
		select {
		case d.exited <- install.Exit{Slot: p.Slot, Code: -1, Reason: errSkipped.Error()}:
		default:
		}
		return nil
	}
	d.restart(ctx, p)
	return nil
}

// Commit records that p has passed its trial.
func (d *Driver) Commit(ctx context.Context, p install.Payload) error {
	err := d.Data.Commit(ctx, p)
	if err == nil && d.cfg.OnCommit != nil {
		d.cfg.OnCommit()
	}
	return err
}

// restart ends this process, so that Boot runs again.
func (d *Driver) restart(ctx context.Context, p install.Payload) {
	d.cfg.Log.Info("restarting "+cmp.Or(d.cfg.Application, "starlingd")+"; other programs keep running", "release", p.Release.Version)
	d.cfg.Restart()
	<-ctx.Done() // block, so that the probes do not check this process instead of its successor
}

// checkSwitch verifies that both the running version and the new version accept the configuration
// and the state. If the running version rejects them, the update is deferred, because the new
// version is not at fault.
func (d *Driver) checkSwitch(ctx context.Context, to update.Slot) error {
	if d.cfg.CheckProgram != nil {
		return d.cfg.CheckProgram(d.cfg.program(to))
	}
	if err := d.check(ctx, d.cfg.Program); err != nil {
		return deferredError("cannot roll back: " + err.Error())
	}
	switch err := d.check(ctx, d.cfg.program(to)); {
	case errors.Is(err, fs.ErrPermission):
		return deferredError("cannot execute files in " + string(d.cfg.Dir) + " (noexec?)")
	case err != nil && ctx.Err() != nil:
		return deferredError("interrupted before the switch")
	case err != nil:
		return fmt.Errorf("--check failed: %w", err)
	}
	return nil
}

type deferredError string

func (l deferredError) Error() string { return string(l) }
func (l deferredError) Unwrap() error { return install.ErrLater }

// check runs the program with --check and returns an error if that fails. It also rejects a
// starlingd that does not support the StartedBy flag. Such a version would run, but its update
// would never be committed.
func (d *Driver) check(ctx context.Context, program string) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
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
		said = "starlingd too old for self-update"
	}
	return errors.New(strings.ReplaceAll(said, filepath.Dir(d.cfg.File)+"/", ""))
}

// Exited returns a channel that reports a failed rollback. The channel receives an Exit if the
// version to roll back to cannot start either.
func (d *Driver) Exited() <-chan install.Exit { return d.exited }

// Run waits for the duration stableAfter, and then resets the boot counter of the slot that this
// process runs from.
func (d *Driver) Run(ctx context.Context) error {
	if !async.Sleep(ctx, stableAfter) {
		return nil
	}
	own := slices.DeleteFunc([]update.Slot{update.A, update.B}, func(s update.Slot) bool { return !d.runs(s) })
	if err := d.cfg.ResetBootCounters(own...); err != nil {
		d.cfg.Log.Warn("cannot reset the boot counter; this start still counts as failed", "err", err)
	}
	<-ctx.Done()
	return nil
}

// Logs returns the journal of the starlingd service.
func (d *Driver) Logs() []install.Log {
	return []install.Log{{Unit: "starlingd", Program: "journalctl"}}
}

// Shutdown records a clean shutdown. It resets the boot counters of both slots, so that Boot
// retries a slot that it has skipped after too many failed starts.
func (d *Driver) Shutdown() error { return d.cfg.ResetBootCounters(update.A, update.B) }
