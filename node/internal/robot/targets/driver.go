package targets

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

// maxPreparations bounds the writes per program that precede one event. A stable robot needs at most three.
const maxPreparations = 8

// Documents returns verified documents, and fetches them if necessary.
type Documents interface {
	Release(context.Context, *verified.View, manifest.Ref) (*manifest.Release, error)
	Plan(context.Context, *verified.View, manifest.Digest) (*rollout.Plan, error)
}

// Settings is the robot's fleet configuration.
type Settings interface {
	// Describe adds the state of the settings to facts that have the components.
	Describe(*assign.Facts)
	// Store returns when the pairs are on disk.
	Store(*assign.Preparation) error
}

// DriverConfig lists the dependencies of a Driver.
type DriverConfig struct {
	Cluster   *cluster.State
	Documents Documents
	Programs  *programs.Set
	Settings  Settings
	Windows   *Windows
	// Selections returns the partial rollouts with which this robot may catch up.
	Selections func() rollout.Selections
	Log        *slog.Logger
}

// A Driver carries out the decisions of package assign. It implements component.Targets. Each component
// calls it from its own goroutine, so a fetch or a write for one component never delays another's freeze.
type Driver struct {
	DriverConfig
	preparing chan struct{} // semaphore that serializes changes of the pairs
	last      sync.Map      // delivered by component name; only the component's own call changes an entry
}

// delivered is what a component has last received.
type delivered struct {
	rule   assign.Rule
	wanted update.Wanted
}

// NewDriver returns a Driver.
func NewDriver(c DriverConfig) *Driver {
	return &Driver{DriverConfig: c, preparing: make(chan struct{}, 1)}
}

// OnCommit makes the other components decide again.
func (d *Driver) OnCommit(component string) {
	for _, r := range d.Programs.All() {
		if r.Name() != component {
			r.Reconcile()
		}
	}
}

// Wanted returns the event for a component, once the documents and the pairs that it needs are on disk.
func (d *Driver) Wanted(ctx context.Context, v *verified.View, name string) (update.Event, error) {
	if v.Order != nil {
		d.Windows.clock.observe(v)
	}
	q := d.newQuery(v, name)
	a, err := q.resolve(ctx)
	for n := 0; err == nil && a.Prepare != nil; n++ {
		if n == maxPreparations*len(d.Programs.Components()) {
			return nil, errors.New("the state of the robot keeps changing")
		}
		if err = q.prepare(ctx); err == nil {
			a, err = q.resolve(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	if q.storeErr != nil {
		d.Log.Warn("cannot store which settings belong to which release", "component", name, "err", q.storeErr)
	}
	if a.Window != nil {
		d.Windows.remember(name, *a.Window)
	}
	d.record(name, a)
	return a.Event, nil
}

// Preview returns the assignment that a component would have if updates were not frozen. It may fetch
// documents, but changes nothing else.
func (d *Driver) Preview(ctx context.Context, v *verified.View, name string) (assign.Assignment, error) {
	q := d.newQuery(v, name)
	q.base.Halted, q.base.Alarm = false, ""
	return q.resolve(ctx)
}

// Course implements component.Targets.
func (d *Driver) Course(v *verified.View, name string) assign.Course {
	return courseOf(v, d.Selections(), d.Programs, name)
}

// courseOf returns where the order in v leads a component of this robot.
func courseOf(v *verified.View, selections rollout.Selections, ps *programs.Set, name string) assign.Course {
	swarm, st := plans.SwarmOf(v, selections), assign.Standing{Robot: v.Self, Name: name}
	if r := ps.Named(name); r != nil {
		st = standingOf(v, new(r.DetailedStatus()))
	}
	return swarm.Course(st)
}

func standingOf(v *verified.View, s *component.Snapshot) assign.Standing {
	st := plans.StandingOf(v, v.Me(), s.Component, s.Released(), plans.AttemptOf(s.Phase, s.Result, s.Cause.Code, s.Release.Digest), s.LeftByHand()...)
	st.Robot, st.Failed = v.Self, s.Failed()
	return st
}

// Accept implements component.Targets. If the target must be downloaded, it also fetches its release.
func (d *Driver) Accept(ctx context.Context, v *verified.View, name string, request assign.Request) (*assign.Manual, error) {
	if v == nil {
		v = &verified.View{}
	}
	q := &query{Driver: d, v: v, base: assign.Facts{Swarm: plans.SwarmOf(v, nil)}}
	c := q.describe(d.Programs.Named(name))
	m, err := q.base.Accept(c, request)
	if err != nil || m.To == c.Before || m.To == c.Committed || m.To.IsZero() {
		return m, err
	}
	rel, err := d.Documents.Release(ctx, v, m.To)
	if err != nil {
		return nil, err
	}
	if me := v.Me(); me == nil || rel.For(policy.LabelsWithPlatform(me)) == nil {
		return nil, &assign.Refusal{Rule: assign.NoVariant, To: m.To, Reason: m.To.Version + " has no variant for this robot"}
	}
	return m, nil
}

func (d *Driver) lastDelivered(name string) delivered {
	stored, _ := d.last.Load(name)
	last, _ := stored.(delivered)
	return last
}

func (d *Driver) record(name string, a assign.Assignment) {
	last := d.lastDelivered(name)
	if last.rule != a.Rule {
		d.Log.Debug("another rule decides the target", "component", name, "rule", a.Rule)
	}
	if w, ok := a.Event.(update.Wanted); ok {
		last.wanted = w
	}
	d.last.Store(name, delivered{a.Rule, last.wanted})
}

// A query obtains the assignment of one component under one view.
type query struct {
	*Driver
	v        *verified.View
	name     string
	base     assign.Facts // without the components, whose state may change between two decisions
	storeErr error
}

func (d *Driver) newQuery(v *verified.View, name string) *query {
	f := assign.Facts{Swarm: plans.SwarmOf(v, d.Selections()), Level: d.Cluster.Level(), MaxIntermediate: verified.MaxIntermediate}
	f.Documents = assign.Documents{
		Releases: map[manifest.Digest]*manifest.Release{}, Plans: map[manifest.Digest]*rollout.Plan{}, Unavailable: map[manifest.Digest]error{},
	}
	if me := v.Me(); me != nil {
		f.Labels = policy.LabelsWithPlatform(me)
	}
	return &query{Driver: d, v: v, name: name, base: f}
}

// decide takes a snapshot of the robot, and returns the component's assignment.
func (q *query) decide() assign.Assignment {
	f := q.base
	f.Unwritable = q.storeErr != nil
	for _, r := range q.Programs.Components() {
		f.Programs = append(f.Programs, q.describe(r))
	}
	if r := q.Programs.Agent; r != nil {
		f.Agent = q.describe(r)
	}
	if r := q.Programs.Config.Load(); r != nil {
		f.Settings = &assign.Settings{Component: *q.describe(r)}
	}
	q.Settings.Describe(&f)
	return assign.Decide(&f)[q.name]
}

func (q *query) describe(r *component.Runner) *assign.Component {
	manual, s := r.Manual(), r.DetailedStatus()
	c := &assign.Component{
		Standing:  standingOf(q.v, &s),
		Committed: s.Committed, CommittedName: model.ReleaseByRef(r.Name(), s.Committed).String(), Installed: s.Installed(),
		Phase: s.Phase, Release: s.Release, Before: s.Before, RolledBackByHand: s.RolledBackByHand(),
		Last: q.lastDelivered(r.Name()).wanted, Added: q.Programs.IsAdded(r),
	}
	c.Manual, c.Outdated = manual, q.v.Order != nil && q.v.Order.Level > q.base.Level
	return c
}

// resolve decides until no document is missing. Each document is requested once.
func (q *query) resolve(ctx context.Context) (assign.Assignment, error) {
	for {
		switch a := q.decide(); a.Rule {
		case assign.NoUpgradePath:
			return a, fmt.Errorf("%w: %s", nodeerr.ErrNoWay, a.Reason)
		case assign.PairsUnwritable:
			return a, q.storeErr
		case assign.MissingDocument:
			if err := q.base.Unavailable[a.Missing.Digest()]; err != nil {
				return a, err
			}
			if err := q.fetch(ctx, a.Missing); ctx.Err() != nil {
				return a, ctx.Err()
			} else if err != nil {
				q.base.Unavailable[a.Missing.Digest()] = err
			}
		default:
			return a, nil
		}
	}
}

// fetch adds a document to the facts, unless it is unavailable or invalid.
func (q *query) fetch(ctx context.Context, d assign.Document) error {
	if q.v.Trust == nil {
		return errors.New("no trust metadata yet")
	}
	if d.Plan.IsZero() {
		rel, err := q.Documents.Release(ctx, q.v, d.Release)
		if err == nil {
			q.base.Releases[d.Release.Digest] = rel
		}
		return err
	}
	p, err := q.Documents.Plan(ctx, q.v, d.Plan)
	if err == nil {
		q.base.Plans[d.Plan] = p
	}
	return err
}

// prepare carries out the next preparation. It decides again first, because another component's call may
// have changed the pairs.
func (q *query) prepare(ctx context.Context) error {
	select {
	case q.preparing <- struct{}{}:
		defer func() { <-q.preparing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	p := q.decide().Prepare
	if p == nil {
		return nil
	}
	for _, retry := range p.Retries {
		if err := q.Programs.Named(retry.Component).Dispatch(ctx, retry.Retry); err != nil {
			return err
		}
	}
	if err := q.Settings.Store(p); err != nil {
		q.storeErr = fmt.Errorf("store the settings of %s: %w", p.Program, err)
	}
	return nil
}
