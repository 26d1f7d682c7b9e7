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
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/robot/selfupdate"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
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
	// Doubt, if not nil, reports whether the present failure may have another cause than the release. It is
	// evaluated before each event.
	Doubt func() bool
	// Pairs, if not nil, limits the short trial of a rollback to pairs that have passed a trial.
	Pairs PairHistory
	// FailPoint lets a test terminate the process at a named step. It may be nil.
	FailPoint func(step string)
}

// New returns a Runner for a component. c.Name and c.Installer are required. Nothing starts before
// Run.
func New(c Config, env Env, n Node) (*Runner, error) {
	if c.Gate == nil {
		c.Gate = install.NewReleaseGate(install.GateNone, filepath.Join(env.Dir, "gate"))
	}
	if err := durable.MkdirAll(env.Dir, 0o700); err != nil { // not fatal: the installed program can run without it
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
		probeFailed: make(chan struct{}, 1), mayPrefill: make(chan struct{}, 1),
		checking: make(chan struct{}, 1), shutdown: make(chan struct{}), ready: make(chan struct{}), started: make(chan struct{}),
	}
	r.repairer = &Repairer{r: r, requested: make(chan struct{}, 1)}
	rec, err := r.record.Load()
	if err != nil { // the state machine recovers from what the driver finds on disk
		r.recordLost = errors.Is(err, recordfile.ErrLost)
		r.log.Error("record damaged", "err", err)
		n.History.RecordEvent(c.Name, "record-damaged", err.Error())
	}
	r.u, r.phase = update.New(rec, c.Update), rec.Phase
	if d, ok := c.Installer.(linker); ok { // new settings must not find the lock open while Run looks for the program
		if slot, linked := d.Current(); linked {
			r.followLock(slot)
		}
	}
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
	if d, self := r.cfg.Installer.(selfupdate.Self); self {
		if err := d.Shutdown(); err != nil {
			r.log.Warn("cannot reset the boot counter; this start still counts as failed", "err", err)
		}
	}
}

// IsSelf reports whether the component's program is this process.
func (r *Runner) IsSelf() bool {
	_, self := r.cfg.Installer.(selfupdate.Self)
	return self
}

// Application returns the driver if the component's program embeds this node, and otherwise nil.
func (r *Runner) Application() *selfupdate.Application {
	app, _ := r.cfg.Installer.(*selfupdate.Application)
	return app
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

// Ping returns nil once the component's event loop has accepted an event. It also returns nil while
// the loop waits for the first status of a driver script. That call has its own timeout, which is longer
// than the watchdog's: the script for RAUC waits for an installation that is in progress.
func (r *Runner) Ping(ctx context.Context) error {
	if _, script := r.cfg.Installer.(*install.Script); script && !async.IsClosed(r.ready) {
		return nil
	}
	select {
	case r.events <- update.Tick{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", r.cfg.Name, ctx.Err())
	}
}

// A Node holds the parts of a node that connect a component to the swarm. All are required.
type Node struct {
	Swarm     Swarm
	Targets   Targets
	Permits   Permits
	Documents Documents
	Packs     Packs
	Downloads Downloads
	History   History
	Reporter  Reporter
}

// Swarm is the node's membership.
type Swarm interface {
	// View returns the node's verified state, or nil before it is loaded.
	View() *verified.View
	// Joined returns a channel that is closed once View is available.
	Joined() <-chan struct{}
	// Leaving reports whether this process is shutting down cleanly.
	Leaving() bool
}

// Targets derives the release that a component should run.
type Targets interface {
	// Wanted returns the event that the order in v implies for a component, or nil if nothing changes.
	Wanted(ctx context.Context, v *verified.View, component string) (update.Event, error)
	// Course returns where the order in v leads a component. It needs no document.
	Course(v *verified.View, component string) assign.Course
	// Accept returns the manual rollback for a request, or an error if the robot cannot carry it out. v may be nil.
	Accept(ctx context.Context, v *verified.View, component string, q assign.Request) (*assign.Manual, error)
	// OnCommit reports that a component has committed a different release. Other components may depend
	// on it.
	OnCommit(component string)
}

// Permits obtains the voters' permission to switch.
type Permits interface {
	// AwaitGroup waits until all robots that switch together with this one are ready. The program keeps
	// running during the wait.
	AwaitGroup(ctx context.Context, component string, to manifest.Ref) error
	// AwaitTurnEnd returns true once another voter has finished switching, or a voter has a place for
	// this robot. It returns false when ctx ends.
	AwaitTurnEnd(ctx context.Context) bool
	// Arm returns nil if the voters permit this robot to switch now. empty means that no release is
	// running yet. The error may be a *Denial.
	Arm(ctx context.Context, component string, to manifest.Ref, empty bool) error
}

// Documents gets documents from the local store or from other members.
type Documents interface {
	Manifest(context.Context, manifest.Digest) (*manifest.Manifest, error)
	// Want requests a document in the background, and returns false if it cannot do so now.
	Want(join.DocumentKind, manifest.Digest) bool
}

// Packs finds the delta pack between two images.
type Packs interface {
	Notice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error)
	// AwaitNotice is like Notice, but waits until an operator's node has built the pack.
	AwaitNotice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error)
}

// Downloads exchanges images with other members.
type Downloads interface {
	// UnmetCondition returns the unmet condition that blocks downloading a release, or "" if there is none.
	UnmetCondition(release manifest.Digest) string
	// Fetch downloads the missing pieces of an image.
	Fetch(ctx context.Context, img *store.Image, progress func(permille int)) error
	// Announce advertises an image that was obtained locally to a few members.
	Announce(ctx context.Context, img *store.Image, members int)
	// UnavailablePieces returns how many missing pieces of a download no reachable member has, and the total
	// number of pieces.
	UnavailablePieces(image manifest.Digest) (missing, pieces int)
}

// History appends to the node's event history.
type History interface {
	RecordEvent(component, kind, text string)
	RecordExit(component string, x install.Exit)
	RecordStatus(component string, s update.Status)
}

// Reporter sends health reports.
type Reporter interface {
	// SendReport triggers a health report to the swarm.
	SendReport()
	// Healthy reports that the healthy time of the committed release has increased. from and to are
	// in seconds.
	Healthy(release manifest.Ref, from, to uint32)
	// MachineProblem returns a machine-wide problem, for health reports that have no cause of their own.
	MachineProblem() cause.Cause
}
