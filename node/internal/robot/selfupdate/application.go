package selfupdate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/procenv"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// applicationProgram is the name of the executable in an application's releases.
	applicationProgram = "run"
	// supervisedBy is the environment variable that replaces the StartedBy flag for applications.
	// The linker omits this string from programs that do not call Supervise, so they can be
	// detected without running them.
	supervisedBy = "STARLINGD_SUPERVISED_BY"
	// configuredBy is the environment variable that marks a process which has received its variables.
	configuredBy = "STARLINGD_CONFIGURED"

	// stopGrace is how long an application may handle a stop signal itself, before it is asked to exit.
	stopGrace = 2 * time.Second
)

// An Application is the driver for a program that embeds the node. In addition to what a Driver does, it
// gives the program its settings.
type Application struct {
	*Driver
	slot             update.Slot // whose environment this process has
	started          environment // as it was at the start of this process
	editing          sync.Mutex  // serializes changes of the environment files
	restartRequested atomic.Bool
}

// Supervise enables self-update for an application that embeds a node. It calls Home.Boot, which may
// replace this process with another version of the application. That version executes itself once more
// to get its variables, because package initializers may read them. The arguments stay the same.
func Supervise(dir statedir.Dir, component string, restart func(), log *slog.Logger) (_ *Application, err error) {
	cfg := Config{Home: Home{dir, os.Getenv(supervisedBy), component}, Program: os.Args[0], CheckProgram: checkSupervised, Restart: restart, Log: log}
	configured := os.Getenv(configuredBy) != ""
	if err := errors.Join(os.Unsetenv(supervisedBy), os.Unsetenv(configuredBy)); err != nil { // child processes must not inherit them
		return nil, err
	}
	become := func(program string, env []string) error {
		return syscall.Exec(program, append([]string{program}, os.Args[1:]...), append(env, supervisedBy+"="+cfg.Rescue))
	}
	if cfg.Rescue == "" {
		if cfg.Rescue, err = os.Executable(); err != nil {
			return nil, err
		}
		cfg.Program = cfg.Rescue
		cfg.Boot(func(program string) error { return become(program, os.Environ()) }, log)
	}
	a, err := newApplication(cfg, !configured)
	if err != nil {
		return nil, err
	}
	if variables := a.started.effective(); !configured && len(variables) > 0 {
		return nil, fmt.Errorf("start %s with its settings: %w", cfg.Program, become(cfg.Program, append(procenv.Override(os.Environ(), variables), configuredBy+"=1")))
	}
	a.handleStopSignals()
	return a, nil
}

// newApplication reads the environment of this process's slot, and counts the start if that is requested.
// If the process runs from no slot, that is the committed slot.
func newApplication(cfg Config, count bool) (*Application, error) {
	d, err := New(cfg)
	if err != nil {
		return nil, err
	}
	a := &Application{Driver: d}
	if a.slot, _ = cfg.link("committed"); !d.runs(a.slot) && d.runs(a.slot.Other()) {
		a.slot = a.slot.Other()
	}
	a.started, err = cfg.editEnvironment(a.slot, func(e *environment) {
		if count && e.OnTrial && !e.rejected() {
			e.Starts++
		}
	})
	if err != nil { // the installed release must run regardless
		cfg.Log.Warn("cannot read or count the settings of this start", "err", err)
	}
	return a, nil
}

// handleStopSignals makes SIGTERM and SIGINT count as a clean shutdown. Catching them disables their default
// effect, so an application that does not exit by itself is asked to.
func (a *Application) handleStopSignals() {
	signals := make(chan os.Signal, 1)
	for _, s := range []os.Signal{syscall.SIGTERM, syscall.SIGINT} {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
	go func() {
		<-signals
		if err := a.Shutdown(); err != nil {
			a.cfg.Log.Warn("cannot reset the boot counter; this start still counts as failed", "err", err)
		}
		signal.Stop(signals)
		time.AfterFunc(stopGrace, a.cfg.Restart)
	}()
}

func (a *Application) edit(s update.Slot, change func(*environment)) error {
	a.editing.Lock()
	defer a.editing.Unlock()
	_, err := a.cfg.editEnvironment(s, change)
	return err
}

var applicationCapabilities = install.Capabilities{Atomic: true, AB: true, Revert: true, Settings: true, SpaceFactor: 1}

// Capabilities returns those of A/B directories, and a release's settings.
func (a *Application) Capabilities() install.Capabilities { return applicationCapabilities }

// Unsupported names the requirements and settings of a release that an application cannot apply to itself.
// The first result makes it defer the release. It ignores the second.
func Unsupported(requires []string, s manifest.Settings) (deferred, ignored []string) {
	if missing := applicationCapabilities.Missing(requires); missing != "" {
		deferred = append(deferred, missing)
	}
	add := func(to *[]string, key string, set bool) {
		if set && !slices.Contains(deferred, key) {
			*to = append(*to, key)
		}
	}
	add(&deferred, "user", s.User != "")
	add(&deferred, "groups", s.Groups != nil)
	add(&deferred, "devices", s.Devices != nil)
	add(&ignored, "limits", s.Limits != manifest.Limits{})
	add(&ignored, "stop_signal", s.StopSignal != "")
	add(&ignored, "grace", s.Grace != 0)
	return deferred, ignored
}

// Install defers a release with settings that only the service manager could apply to this process.
func (a *Application) Install(ctx context.Context, p install.Payload) error {
	data, err := os.ReadFile(filepath.Join(a.SlotDir(p.Slot), manifest.SettingsFile))
	if err == nil && !p.Rollback {
		var s manifest.Settings
		s, err = manifest.ParseSettings(data)
		if keys, _ := Unsupported(nil, s); len(keys) > 0 {
			return deferredError("the program embeds its node: set " + strings.Join(keys, ", ") + " in its service")
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return a.Driver.Install(ctx, p)
}

// Activate stores the variables of p, and switches to its slot.
func (a *Application) Activate(ctx context.Context, p install.Payload, back bool) error {
	if back && a.runs(p.Slot) { // Boot has already returned to it
		if err := a.Driver.Activate(ctx, p, back); err != nil {
			return err
		}
		return a.Start(ctx, p)
	}
	variables, err := a.Environment(p)
	if err == nil {
		err = a.edit(p.Slot, func(e *environment) { *e = environment{Variables: variables} })
	}
	if err != nil && !back {
		return deferredError("cannot store the program's settings: " + err.Error())
	} else if err != nil {
		a.cfg.Log.Warn("rolling back with the settings of the release's last start", "err", err)
	}
	return a.Driver.Activate(ctx, p, back)
}

// RequestRestart makes the next Start restart this process.
func (a *Application) RequestRestart() { a.restartRequested.Store(true) }

// Start restarts this process if that was requested, or if p has other variables than the stored ones.
func (a *Application) Start(ctx context.Context, p install.Payload) error {
	if err := a.Driver.Start(ctx, p); err != nil {
		return err
	}
	variables, err := a.Environment(p)
	if requested := a.restartRequested.Swap(false); err != nil || slices.Equal(variables, a.started.Variables) {
		if err == nil && requested {
			if err = a.Shutdown(); err == nil {
				a.restart(ctx, p)
			}
		}
		return err
	}
	previous := a.started.effective()
	next := environment{Variables: variables}
	if !slices.Equal(variables, previous) && (!a.started.OnTrial || !slices.Equal(variables, a.started.Previous)) {
		next.OnTrial, next.Previous = true, previous
	}
	if err := errors.Join(a.edit(p.Slot, func(e *environment) { *e = next }), a.cfg.ResetBootCounters(p.Slot)); err != nil {
		return err
	}
	a.restart(ctx, p)
	return nil
}

// Commit also removes the environment of the other slot, which may hold outdated secrets.
func (a *Application) Commit(ctx context.Context, p install.Payload) error {
	return errors.Join(a.Driver.Commit(ctx, p), statedir.Remove(a.cfg.path(environmentFile+p.Slot.Other().String())))
}

// Watches returns the release's probes, and a failing probe if the application has rejected its settings.
func (a *Application) Watches() []install.Watch {
	if a.started.rejected() {
		return append(a.Driver.Watches(), install.Watch{Name: "settings", Prober: rejection{}, FailAfter: 1})
	}
	return a.Driver.Watches()
}

type rejection struct{}

func (rejection) Probe(context.Context) error { return errRejected }

// Run is like Driver.Run, and also ends the trial of the variables.
func (a *Application) Run(ctx context.Context) error {
	var g errgroup.Group
	g.Go(func() error { return a.Driver.Run(ctx) })
	if async.Sleep(ctx, stableAfter) {
		if err := a.editOwnTrial(func(e *environment) { *e = environment{Variables: e.Variables} }); err != nil {
			a.cfg.Log.Warn("cannot record that the settings work", "err", err)
		}
	}
	return g.Wait()
}

// Shutdown resets the boot counters, and the starts of the variables.
func (a *Application) Shutdown() error {
	return errors.Join(a.Driver.Shutdown(), a.editOwnTrial(func(e *environment) { e.Starts = 0 }))
}

// editOwnTrial changes the stored environment if this process runs its variables on trial.
func (a *Application) editOwnTrial(change func(*environment)) error {
	return a.edit(a.slot, func(e *environment) {
		if e.OnTrial && !e.rejected() && slices.Equal(e.Variables, a.started.Variables) {
			change(e)
		}
	})
}

// Output returns the command or file that shows the application's output, or "" if that is unknown.
func (a *Application) Output() string {
	logs := a.Logs()
	switch {
	case len(logs) == 0:
		return ""
	case logs[0].File != "":
		return logs[0].File
	}
	return "journalctl -u " + logs[0].Unit
}

// Logs returns the file that receives the application's standard error, or else the journal of its system
// service. The output is not copied within the process, because that would lose the last lines of a crash.
func (a *Application) Logs() []install.Log {
	if file, err := os.Readlink("/proc/self/fd/2"); err == nil {
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			return []install.Log{{File: file}}
		}
	}
	groups, err := os.ReadFile("/proc/self/cgroup")
	group := strings.TrimSpace(string(groups))
	if unit, ok := strings.CutSuffix(path.Base(group), ".service"); ok && err == nil && strings.Contains(group, ":/system.slice/") {
		return []install.Log{{Unit: unit, Program: "journalctl"}}
	}
	return nil
}

// The facts of a machine whose program embeds the node. A plan uses them for its warnings.
const (
	FactEmbedded = "embedded"      // the application's component
	FactNoLogs   = "embedded-logs" // present if its output cannot be read
)

// Facts returns the facts that describe the application.
func (a *Application) Facts() map[string]string {
	facts := map[string]string{FactEmbedded: a.cfg.Application}
	if len(a.Logs()) == 0 {
		facts[FactNoLogs] = "unavailable"
	}
	return facts
}

// checkSupervised rejects a new application binary that does not call Supervise. Such a binary
// would run, but its update would never be committed.
func checkSupervised(program string) error {
	f, err := os.Open(program)
	if err != nil {
		return err
	}
	defer f.Close()
	buf := make([]byte, 1<<20)
	for at := int64(0); ; at += int64(len(buf) - len(supervisedBy)) {
		n, err := f.ReadAt(buf, at)
		switch {
		case bytes.Contains(buf[:n], []byte(supervisedBy)):
			return nil
		case errors.Is(err, io.EOF):
			return errors.New("the release's file \"run\" does not call node.Supervise")
		case err != nil:
			return err
		}
	}
}
