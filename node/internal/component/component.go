// Package component drives one component of this machine. Its updater says what comes next, the
// driver does it, and probes say how the program fares; the bytes come from its slots, from what
// was imported here, and from other members. Of the swarm it knows what its Node tells.
package component

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/internal/agent"
	"github.com/starling-swarm/starling/node/internal/images"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// Config says how a component is installed and watched. Package node describes its fields.
type Config struct {
	Name                        string
	Installer                   install.Driver
	Watches                     []install.Watch
	Gate                        *install.Gate
	Hooks                       install.Hooks
	MinHealthy, HealthyDeadline time.Duration
	Update                      update.Config
}

// Env is what a component finds on its machine.
type Env struct {
	Dir      string // its folder, for what it must remember
	Cache    *images.Cache
	Releases *verified.Releases
	Retry    time.Duration // after which what did not work is tried again
	Call     time.Duration // what a request and its answer may take
	// ProgressApart is how long after a report the progress of a fetch is worth another.
	ProgressApart time.Duration
	Log           *slog.Logger
	// Measure is told whenever probes begin, with a ctx that ends with them: after each start of the program, and after
	// a switch that was put off. It returns further probes, and what is to run meanwhile. Nil is nothing.
	Measure func(ctx context.Context, component string, d install.Driver) ([]install.Watch, func() error)
}

// A Node is what a component belongs to, and its way to the swarm.
type Node interface {
	// View is what the node has verified; nil while it has not looked.
	View() *verified.View
	// Joined is closed when View has something.
	Joined() <-chan struct{}
	// Leaving reports that this process is being ended in good order.
	Leaving() bool

	// Wanted is what the order in v wants of a component that runs a release; nil is nothing new.
	Wanted(ctx context.Context, v *verified.View, component string, runs manifest.Ref) (update.Event, error)
	// Moved says that a component has committed something else: others may have waited for it.
	Moved(component string)
	// Gather returns when all are ready that switch together with this robot. Nothing here has stopped
	// for it yet.
	Gather(ctx context.Context, component string, to manifest.Ref) error
	// Arm returns nil if the voters let this robot switch now. empty says that nothing runs yet.
	Arm(ctx context.Context, component string, to manifest.Ref, empty bool) error

	// Manifest and Notice return documents, from here or from others. Want asks for one without
	// waiting; false is not now.
	Manifest(context.Context, manifest.Digest) (*manifest.Manifest, error)
	Notice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error)
	// NewNotice is Notice for a pack that is not made yet: it returns when an operator's node has it.
	NewNotice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error)
	Want(join.DocumentKind, manifest.Digest) bool
	// Lacks says why nothing of a release may be fetched now; empty if it may.
	Lacks(release manifest.Digest) string
	// Fetch brings what an image lacks from other members. Announce tells a few of them of one
	// that did not come from any.
	Fetch(ctx context.Context, img *store.Image, progress func(permille int)) error
	Announce(ctx context.Context, img *store.Image, members int)
	// Nowhere is how many pieces a fetch lacks that nobody has who is there, and how many there are.
	Nowhere(image manifest.Digest) (missing, pieces int)

	// Note, NoteExit and NoteStatus write the history. Tell has the swarm hear how this robot is.
	Note(component, kind, text string)
	NoteExit(component string, x install.Exit)
	NoteStatus(component string, s update.Status)
	Tell()
	// Healthy says that the seconds for which the committed release has been healthy have risen.
	Healthy(release manifest.Ref, from, to uint32)
	// Trouble is what is wrong with the whole machine, for a report that has nothing to say.
	Trouble() string
	// FailPoint lets a test end the process at a named step.
	FailPoint(step string)
}

// New prepares a component, which has a name and an Installer. Nothing runs before Run.
func New(c Config, env Env, n Node) (*Runner, error) {
	if c.Gate == nil {
		g, err := install.NewGate(install.GateNone, "")
		if err != nil {
			return nil, err
		}
		c.Gate = g
	}
	if err := os.MkdirAll(env.Dir, 0o700); err != nil { // what is installed runs without
		env.Log.Error("no folder for the component's state", "component", c.Name, "err", err)
	}
	var r *Runner
	hooked := c.Hooks.HealthWatches(func(ctx context.Context) error { return r.askHooks(ctx) })
	probes, err := install.NewProbes(append(hooked, c.Watches...))
	if err != nil {
		return nil, err
	}
	probes.Also(c.Installer)
	r = &Runner{
		node: n, env: env, cfg: c, log: env.Log.With("component", c.Name), record: recordfile.New(filepath.Join(env.Dir, "record"), c.Name),
		probes: probes, images: env.Cache.Slots(c.Installer.SlotDir, env.Dir), events: make(chan update.Event), judged: make(chan struct{}, 1), kept: make(chan struct{}, 1),
		bye: make(chan struct{}), runs: make(chan struct{}), began: make(chan struct{}),
	}
	rec, err := r.record.Load()
	if err != nil { // the machine decides from what the driver finds
		r.lost = errors.Is(err, recordfile.ErrLost)
		r.log.Error("record damaged", "err", err)
		n.Note(c.Name, "record-damaged", err.Error())
	}
	r.u, r.phase = update.New(rec, c.Update), rec.Phase
	r.publish()
	return r, nil
}

// A Turn is an error of Node.Arm: others switch first, and this robot after them.
type Turn string

// Error says who has its turn.
func (t Turn) Error() string { return string(t) }

// Name is what releases call the component.
func (r *Runner) Name() string { return r.cfg.Name }

// Gate is the interlock with the application.
func (r *Runner) Gate() *install.Gate { return r.cfg.Gate }

// Images are those in its slots.
func (r *Runner) Images() *images.Slots { return r.images }

// Taking is closed when the component hears what a person asks of it.
func (r *Runner) Taking() <-chan struct{} { return r.runs }

// Began is closed when the first start of the program was tried, or there is none.
func (r *Runner) Began() <-chan struct{} { return r.began }

// Leave says that this process is being ended in good order. It may be called once.
func (r *Runner) Leave() {
	close(r.bye)
	if d, self := r.cfg.Installer.(*agent.Driver); self {
		if err := d.Leave(); err != nil {
			r.log.Warn("this start still counts as one that went badly", "err", err)
		}
	}
}

// IsSelf reports whether the component's program is this process.
func (r *Runner) IsSelf() bool {
	_, self := r.cfg.Installer.(*agent.Driver)
	return self
}

// LastExit is the last end of the program that nobody had asked for.
func (r *Runner) LastExit() install.Exit {
	if x := r.exit.Load(); x != nil {
		return *x
	}
	return install.Exit{}
}

// Output is where the program prints to; empty if the driver does not say.
func (r *Runner) Output() string {
	if o, ok := r.cfg.Installer.(interface{ Output() string }); ok {
		return o.Output()
	}
	return ""
}

// Ping returns nil when the component's goroutine has answered.
func (r *Runner) Ping(ctx context.Context) error {
	select {
	case r.events <- update.Tick{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", r.cfg.Name, ctx.Err())
	}
}
