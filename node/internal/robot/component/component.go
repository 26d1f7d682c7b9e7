// Package component runs the updates of one component on this machine. The update state machine
// (package update) decides the next action, the driver executes it, and probes check the program's
// health. Image data comes from the slots, the local cache and other members. All knowledge of the
// swarm comes through the interfaces in Node.
package component

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/internal/robot/selfupdate"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// Config describes how a component is installed and monitored. Package node documents the fields.
type Config struct {
	Name                        string
	Installer                   install.Driver
	Watches                     []install.Watch
	Gate                        *install.Gate
	Hooks                       install.Hooks
	MinHealthy, HealthyDeadline time.Duration
	Update                      update.Config
}

// Env holds the resources and settings that the node provides to a component.
type Env struct {
	Dir            string // the component's state directory
	Cache          *inventory.Cache
	Releases       *verified.Releases
	RetryDelay     time.Duration // delay before a failed operation is retried
	RequestTimeout time.Duration // timeout of one request to another member
	// ProgressInterval is the minimum time between reports that differ only in download progress.
	ProgressInterval time.Duration
	Log              *slog.Logger
	// Measure is called whenever the probes start: after each start of the program and after a
	// deferred switch. ctx ends when the probes stop. Measure returns additional probes and a
	// function to run alongside them. It may be nil.
	Measure func(ctx context.Context, component string, d install.Driver) ([]install.Watch, func() error)
	// BeforeStart is called before each start of the program. An error defers the start. It may be nil.
	BeforeStart func(ctx context.Context, component string) error
	// Window returns why the update windows forbid a switch now, if they do, and for how long that result
	// is valid; 0 means until the view changes. It may be nil.
	Window func(v *verified.View, component string) (_ cause.Cause, valid time.Duration)
	// Secrets are removed from all causes. It may be nil.
	Secrets *redact.Known
	// Config configures the program. It may be nil.
	Config Configurer
	// Lock, if not nil, replaces the component's own update lock. It is evaluated before each event;
	// call Runner.Ping after a change.
	Lock func() install.GateState
	// FailPoint lets a test terminate the process at a named step. It may be nil.
	FailPoint func(step string)
}

// New returns a Runner for a component. c.Name and c.Installer are required. Nothing starts before
// Run.
func New(c Config, env Env, n Node) (*Runner, error) {
	if c.Gate == nil {
		g, err := install.NewGate(install.GateNone, "")
		if err != nil {
			return nil, err
		}
		c.Gate = g
	}
	if err := os.MkdirAll(env.Dir, 0o700); err != nil { // not fatal: the installed program can run without it
		env.Log.Error("cannot create the component's state directory", "component", c.Name, "err", err)
	}
	var r *Runner
	hooked := c.Hooks.HealthWatches(func(ctx context.Context) error { return r.runHealthHooks(ctx) })
	probes, err := install.NewProbes(append(hooked, c.Watches...))
	if err != nil {
		return nil, err
	}
	probes.Also(c.Installer)
	r = &Runner{
		node: n, env: env, cfg: c, log: env.Log.With("component", c.Name), record: recordfile.New(filepath.Join(env.Dir, "record"), c.Name),
		probes: probes, images: env.Cache.Slots(c.Installer.SlotDir, env.Dir), events: make(chan update.Event), reconcileNow: make(chan struct{}, 1), committed: make(chan struct{}, 1),
		shutdown: make(chan struct{}), ready: make(chan struct{}), started: make(chan struct{}),
	}
	rec, err := r.record.Load()
	if err != nil { // the state machine recovers from what the driver finds on disk
		r.recordLost = errors.Is(err, recordfile.ErrLost)
		r.log.Error("record damaged", "err", err)
		n.History.RecordEvent(c.Name, "record-damaged", err.Error())
	}
	r.u, r.phase = update.New(rec, c.Update), rec.Phase
	r.publish()
	return r, nil
}

// Name returns the component's name, as used in releases.
func (r *Runner) Name() string { return r.cfg.Name }

// TrialTimes returns the durations of a trial that no plan governs.
func (r *Runner) TrialTimes() (minHealthy, deadline time.Duration) {
	return cmp.Or(r.cfg.MinHealthy, update.DefaultMinHealthy), cmp.Or(r.cfg.HealthyDeadline, update.DefaultHealthyDeadline)
}

// Gate returns the update lock, with which the application controls when updates happen.
func (r *Runner) Gate() *install.Gate { return r.cfg.Gate }

// Images returns the images in the component's slots.
func (r *Runner) Images() *inventory.Slots { return r.images }

// Ready returns a channel that is closed once the component accepts user commands.
func (r *Runner) Ready() <-chan struct{} { return r.ready }

// Started returns a channel that is closed after the first attempt to start the program, or if no
// program is installed.
func (r *Runner) Started() <-chan struct{} { return r.started }

// Shutdown informs the component that this process is shutting down cleanly. It must be called at
// most once.
func (r *Runner) Shutdown() {
	close(r.shutdown)
	if d, self := r.cfg.Installer.(*selfupdate.Driver); self {
		if err := d.Shutdown(); err != nil {
			r.log.Warn("cannot reset the boot counter; this start still counts as failed", "err", err)
		}
	}
}

// IsSelf reports whether the component's program is this process.
func (r *Runner) IsSelf() bool {
	_, self := r.cfg.Installer.(*selfupdate.Driver)
	return self
}

// LastExit returns the program's last unexpected exit.
func (r *Runner) LastExit() install.Exit {
	if x := r.exit.Load(); x != nil {
		return *x
	}
	return install.Exit{}
}

// Output returns the location of the program's output, or "" if the driver does not provide it.
func (r *Runner) Output() string {
	if o, ok := r.cfg.Installer.(interface{ Output() string }); ok {
		return o.Output()
	}
	return ""
}

// Ping returns nil once the component's event loop has accepted an event.
func (r *Runner) Ping(ctx context.Context) error {
	select {
	case r.events <- update.Tick{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", r.cfg.Name, ctx.Err())
	}
}
