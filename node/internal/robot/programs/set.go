// Package programs runs the components of one robot, and offers the local operations on them: status,
// update lock, stop, start and manual rollback. It works without a swarm.
package programs

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// startTimeout limits how long WaitStarted waits.
	startTimeout = 10 * time.Second
	// StatusInterval is how often KeepPrograms reports the status of the components.
	StatusInterval = time.Second
)

// A Set is the components of a robot. Set its fields before Start.
type Set struct {
	Cluster *cluster.State
	History *history.Log
	Log     *slog.Logger

	// Configured holds the components of the robot's configuration. If there is one, it is the default of all
	// requests, even after a release has added another.
	Configured []*component.Runner
	// Agent is the component that updates starlingd itself, or nil. It is hidden until the swarm has a
	// release for it, and never counts as "the only component".
	Agent *component.Runner
	// RunConfig runs the built-in component of the fleet configuration. It is nil on a machine that
	// has no such component. Config is nil until the swarm has a release for it. Like Agent, it never
	// counts as "the only component".
	RunConfig func(context.Context) error
	Config    atomic.Pointer[component.Runner]
	// Former holds the components that are not configured any more.
	Former []*Former

	withAdded atomic.Pointer[[]*component.Runner] // nil until Add is called
	group     *errgroup.Group                     // nil before Start
	stop      context.CancelFunc
}

// Components returns the configured components, followed by those that releases have added.
func (ps *Set) Components() []*component.Runner {
	if all := ps.withAdded.Load(); all != nil {
		return *all
	}
	return ps.Configured
}

// AnyInstalled reports whether any of the Components has a committed release.
func (ps *Set) AnyInstalled() bool {
	return slices.ContainsFunc(ps.Components(), func(r *component.Runner) bool { return r.Status().Installed() })
}

// Add appends a component that a release has added. After Start, the caller must run it. Calls must not overlap.
func (ps *Set) Add(r *component.Runner) {
	ps.withAdded.Store(new(append(slices.Clip(ps.Components()), r)))
}

// IsAdded reports whether a release has added the component.
func (ps *Set) IsAdded(r *component.Runner) bool {
	return slices.Contains(ps.Components()[len(ps.Configured):], r)
}

// Find returns the component with the given name. The name may be empty if only one component is
// configured.
func (ps *Set) Find(name string) (*component.Runner, error) {
	if name == "" && len(ps.Configured) == 1 {
		return ps.Configured[0], nil
	}
	if name == manifest.AgentComponent && ps.Agent != nil {
		return ps.Agent, nil
	}
	if r := ps.Config.Load(); r != nil && name == r.Name() {
		return r, nil
	}
	var names []string
	for _, r := range ps.Components() {
		if r.Name() == name {
			return r, nil
		}
		names = append(names, r.Name())
	}
	if name == "" && len(names) > 0 {
		return nil, fmt.Errorf("%w: specify a component: %s", nodeerr.ErrRequest, strings.Join(names, " or "))
	}
	return nil, cause.Errorf(cause.Cause{Code: cause.UnknownComponent}, legacy.UnknownComponentFormat, nodeerr.ErrRequest, name, cmp.Or(strings.Join(names, ", "), "none"))
}

// Named returns the component with the given name, or nil. It also finds the component that updates
// Starling's own binary (see Set.Agent).
func (ps *Set) Named(name string) *component.Runner {
	return lists.First(ps.All(), func(r *component.Runner) bool { return r.Name() == name })
}

// All returns all components, including the component that updates Starling's own binary (see
// Set.Agent).
func (ps *Set) All() []*component.Runner {
	return ps.withBuiltIn(ps.Agent, ps.Config.Load())
}

// withBuiltIn returns Components, followed by those built-in ones that are not nil.
func (ps *Set) withBuiltIn(builtIn ...*component.Runner) []*component.Runner {
	return append(slices.Clip(ps.Components()), lists.Filter(builtIn, func(r *component.Runner) bool { return r != nil })...)
}

// Visible returns the components that appear in status output and health reports. See Set.Agent.
func (ps *Set) Visible() []*component.Runner {
	if ps.Agent == nil || ps.Agent.Status().Committed != update.Packaged {
		return ps.All()
	}
	if v := ps.Cluster.LoadedView(); v != nil && v.Order != nil {
		if r := v.Order.Rollout; v.Order.Component(manifest.AgentComponent) != nil || r != nil && r.Component == manifest.AgentComponent {
			return ps.All()
		}
	}
	return ps.withBuiltIn(ps.Config.Load())
}

// Running returns the committed release of each component that has one.
func (ps *Set) Running() map[string]manifest.Ref {
	running := map[string]manifest.Ref{}
	for _, r := range ps.All() {
		if release := r.Status().Released(); !release.IsZero() {
			running[r.Name()] = release
		}
	}
	return running
}

func (ps *Set) Ping(ctx context.Context) error {
	for _, r := range ps.All() {
		if err := r.Ping(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Start makes each component run its committed release. Further calls do nothing.
func (ps *Set) Start() {
	if ps.group != nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background()) // components may start before Run, and stop when Run's context ends
	g, ctx := errgroup.WithContext(ctx)
	ps.group, ps.stop = g, stop
	for _, f := range ps.Former {
		f.searched = make(chan struct{})
		g.Go(func() error {
			f.watch(ctx, ps.Log, ps.History.NotifyChange)
			return nil
		})
	}
	for _, r := range ps.withBuiltIn(ps.Agent) {
		g.Go(func() error { return r.Run(ctx) })
	}
	if ps.RunConfig != nil {
		g.Go(func() error { return ps.RunConfig(ctx) })
	}
}

// WaitStarted waits until each component's program is running, cannot be started yet, or does not
// exist. It gives up after startTimeout.
func (ps *Set) WaitStarted() {
	limit := time.NewTimer(startTimeout)
	defer limit.Stop()
	for _, r := range ps.Components() {
		select {
		case <-r.Started():
		case <-limit.C:
			ps.Log.Warn("the program is slow to start; the node continues without waiting for it", "component", r.Name())
			return
		}
	}
}

// Run waits for the component runners, and stops them when ctx ends. Their programs keep running.
func (ps *Set) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, ps.stop)()
	return ps.group.Wait()
}

// Stop stops the component runners, unless Run has already stopped them. It ignores the runners'
// errors, because Run returns those errors.
func (ps *Set) Stop() {
	if ps.group != nil {
		ps.stop()
		_ = ps.group.Wait()
	}
}

// ClosedGate returns the reason for a closed update lock of any component. It returns "" if the
// locks of all components are open.
func (ps *Set) ClosedGate() string {
	for _, r := range ps.Components() {
		if g := r.Lock(); !g.Open {
			return r.Name() + ": " + g.Reason
		}
	}
	return ""
}

// Views returns the status of this robot's visible components.
func (ps *Set) Views() []model.ComponentView {
	out := []model.ComponentView{}
	for _, r := range ps.Visible() {
		s, exit := r.DetailedStatus(), r.LastExit()
		out = append(out, model.ComponentView{
			Name: r.Name(), Phase: s.Phase.String(), Release: model.ReleaseByRef(r.Name(), s.Release), Running: model.ReleaseByRef(r.Name(), s.Running),
			Committed: model.ReleaseByRef(r.Name(), s.Committed), Slot: s.Slot.String(), Progress: s.Progress, Result: s.Result.String(),
			Reason: legacy.ReportText(s.Cause), ReasonCause: nodeerr.OptionalCause(s.Cause), Stopped: legacy.ReportText(s.StopCause), StopCause: nodeerr.OptionalCause(s.StopCause),
			HealthySeconds: s.Healthy, Crashes: s.Crashes, Failures: s.Failures, Attempts: s.Attempts, Rollout: s.Rollout,
			Program: s.Program, ProgramCause: s.ProgramCause, Modified: s.Modified,
			LastExit: exit.Words(), Log: cmp.Or(exit.Log, r.Output()), Gate: viewGate(r.Lock()),
		})
		if c := &out[len(out)-1]; r == ps.Config.Load() { // these fields mirror the programs, which have their own views
			c.Program, c.ProgramCause, c.Stopped, c.StopCause, c.LastExit, c.Log, c.Crashes, c.Failures = member.ProgramNone, "", "", nil, "", "", 0, 0
		}
	}
	return out
}

func viewGate(g install.GateState) model.GateView {
	out := model.GateView{Mode: string(g.Mode), Open: g.Open, Reason: g.Reason, Leases: []model.LeaseView{}}
	for _, l := range g.Leases {
		out.Leases = append(out.Leases, model.LeaseView{Owner: l.Owner, Reason: l.Reason, LeftSeconds: l.Left.Seconds()})
	}
	return out
}
