// Package additions creates the components that signed releases add to a robot.
//
// A component is added once the swarm's order leads this robot to a release that requires
// manifest.AddRequirement. It starts empty, and package assign then decides what it runs. The robot keeps
// it for good: an operator removes a component with a release that has no program.
package additions

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// markerFile is an empty file in the state directory of an added component.
const markerFile = "added"

// retryIntervals is the time between attempts to add a component, in multiples of Timing.Retry.
const retryIntervals = 5

// Stored returns the names of the components that releases have added, sorted. A component whose marker is
// unreadable is added again from the swarm's state.
func Stored(dir statedir.Dir) (names []string) {
	entries, _ := os.ReadDir(dir.Path("state"))
	for _, e := range entries {
		if _, err := os.Stat(dir.Path("state", e.Name(), markerFile)); err == nil && manifest.ValidName(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names
}

// Documents returns verified documents, and fetches them if necessary.
type Documents interface {
	Release(context.Context, *verified.View, manifest.Ref) (*manifest.Release, error)
	Plan(context.Context, *verified.View, manifest.Digest) (*rollout.Plan, error)
}

// Config lists the dependencies of a Service.
type Config struct {
	Cluster   *cluster.State
	Documents Documents
	Programs  *programs.Set
	History   *history.Log
	Log       *slog.Logger
	// Course returns where the order leads a component.
	Course func(v *verified.View, component string) assign.Course
	// Open creates a component. It is nil if releases may not add any.
	Open func(name string) (*component.Runner, error)
	// ResolveSettings makes the stored fleet configuration cover one more component.
	ResolveSettings func(ctx context.Context, name string) error
}

// A Service adds components to a robot.
type Service struct {
	Config
	wake chan struct{} // capacity 1
}

// New returns a Service.
func New(c Config) *Service { return &Service{Config: c, wake: make(chan struct{}, 1)} }

// Restore opens the components that were added before this start. Call it once the configured ones exist. A
// component that cannot be opened must not keep the others from running, so it is left to Run.
func (s *Service) Restore() {
	for _, name := range Stored(s.Cluster.Dir) {
		if !s.accepts(name) {
			continue
		}
		if r, err := s.Open(name); err != nil {
			s.Log.Error("cannot open an added component", "component", name, "err", err)
		} else {
			s.Programs.Add(r)
		}
	}
}

func (s *Service) accepts(name string) bool {
	builtIn := name == manifest.AgentComponent || name == fleetconfig.Component
	return s.Open != nil && len(s.Programs.Configured) > 0 && !builtIn && s.Programs.Named(name) == nil
}

// CanAdd reports whether the robot lacks a component, and would let a release add it.
func (s *Service) CanAdd(name string) bool {
	return s.accepts(name) && len(s.Programs.Visible()) < member.MaxComponents
}

// Recheck makes Run consult Config.Course again.
func (s *Service) Recheck() { async.Signal(s.wake) }

// Run adds components, and runs those that it has added, until ctx ends. The node's view must be loaded.
func (s *Service) Run(ctx context.Context) error {
	if s.Open == nil {
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	for {
		v := s.Cluster.LoadedView()
		var retry <-chan time.Time
		if !s.addDue(ctx, g, v) {
			retry = time.After(async.Jitter(retryIntervals * s.Cluster.Timing.Retry))
		}
		select {
		case <-ctx.Done():
			return g.Wait()
		case <-v.Superseded:
		case <-s.wake:
		case <-retry:
		}
	}
}

// addDue adds the components that v assigns to this robot, and runs them in g. It returns false after a failure.
func (s *Service) addDue(ctx context.Context, g *errgroup.Group, v *verified.View) (complete bool) {
	if v.Order == nil || v.Trust == nil || v.Me() == nil {
		return true
	}
	complete = true
	for _, c := range v.Order.Components {
		if !s.CanAdd(c.Name) {
			continue
		}
		rel, err := s.due(ctx, v, c.Name)
		if err != nil {
			s.Log.Debug("cannot determine yet whether a release adds its component", "component", c.Name, "err", err)
		} else if rel != nil {
			if err = s.add(ctx, g, rel); err != nil && ctx.Err() == nil {
				s.Log.Error("cannot add a component; retrying", "component", c.Name, "err", err)
			}
		}
		complete = complete && err == nil
	}
	return complete
}

// due returns the release that adds a component to this robot, or nil.
func (s *Service) due(ctx context.Context, v *verified.View, name string) (*manifest.Release, error) {
	c := s.Course(v, name)
	target := c.Release
	if r := plans.OpenRollout(v); !c.Moves() && r != nil && r.Component == name { // the voters need a report before the robot's batch
		p, err := s.Documents.Plan(ctx, v, r.Plan)
		if err != nil || len(p.Choice.Only) > 0 && !p.Choice.Only.Has(int(v.Self)) {
			return nil, err
		}
		target = r.Release
	} else if !c.Moves() || target.IsZero() {
		return nil, nil
	}
	rel, err := s.Documents.Release(ctx, v, target)
	if err != nil || rel.Component != name { // compromised voters could name the release of a component that exists
		return nil, err
	}
	if variant := rel.For(policy.LabelsWithPlatform(v.Me())); variant == nil || !slices.Contains(variant.Requires, manifest.AddRequirement) {
		return nil, nil
	}
	return rel, nil
}

func (s *Service) add(ctx context.Context, g *errgroup.Group, rel *manifest.Release) error {
	name := rel.Component
	marker := s.Cluster.Dir.Path("state", name, markerFile)
	if err := durable.MkdirAll(filepath.Dir(marker), 0o700); err != nil {
		return err
	}
	if err := durable.WriteFile(marker, nil, 0o600); err != nil {
		return err
	}
	if err := s.ResolveSettings(ctx, name); err != nil {
		return fmt.Errorf("read its settings: %w", err)
	}
	r, err := s.Open(name)
	if err != nil {
		return err
	}
	s.Programs.Add(r)
	g.Go(func() error { return r.Run(ctx) })
	for _, other := range s.Programs.All() { // they may depend on it
		other.Reconcile()
	}
	s.History.Record(model.Event{
		Kind: "component-added", Member: string(s.Cluster.ID()), Component: name, Text: fmt.Sprintf("component %s was added for release %s", name, rel.Version),
	})
	return nil
}
