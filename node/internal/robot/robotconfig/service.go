// Package robotconfig applies the fleet configuration on a robot.
//
// The configuration is the built-in component fleet-config. It has two slots and the usual update
// state machine, but no program of its own. Its switch restarts the programs whose values change. Its
// update lock and its health are those of these programs. The component is created when the swarm
// first has a release for it, so it costs nothing in other swarms.
//
// The link "current" decides which values apply. A file records the values that each program was
// last started with, so that a switch that was interrupted is completed later.
package robotconfig

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// crashLoopExits is lower than update.CrashLoop. If a program keeps crashing after both its release
	// and its values have changed, the robot therefore rolls back the values first.
	crashLoopExits = 3
	// reopenDelay is the time between attempts to create the component, for example on a full disk.
	reopenDelay = time.Minute
)

// Config lists the dependencies of a Service.
type Config struct {
	Cluster  *cluster.State
	RPC      *rpc.Client
	Programs *programs.Set
	Log      *slog.Logger
}

// A Service gives a robot's programs their identity and values. It implements component.Configurer.
type Service struct {
	Config

	env  component.Env
	node component.Node

	slots   [2]atomic.Pointer[version] // nil while a slot is unreadable
	active  atomic.Uint32              // the update.Slot whose values apply
	names   atomic.Pointer[[]string]   // the components whose values are resolved
	loading chan struct{}              // semaphore; keeps a slot from being resolved for outdated names
	started *startLog
	passed  *passedLog // nil unless Open has found programs
	pairs   pairStore
	// unmasked is set when an override of a running program was removed, until the program is restarted.
	unmasked atomic.Bool
	storing  chan struct{}     // semaphore that guards stored
	stored   []storedSecret    // the entries of the file of secrets, most recently used first
	exited   chan install.Exit // capacity 1; an exit is dropped while another is pending
	changed  chan struct{}     // capacity 1; signals a change of a program
}

// New returns a Service without any values. Call Open once the robot's components exist.
func New(c Config) *Service {
	sv := &Service{
		Config: c, started: &startLog{}, loading: make(chan struct{}, 1),
		storing: make(chan struct{}, 1), exited: make(chan install.Exit, 1), changed: make(chan struct{}, 1),
	}
	sv.slots[update.A].Store(&version{})
	sv.names.Store(new([]string))
	return sv
}

// Open reads the stored values, so that programs get them without the swarm. It does nothing on a
// machine without programs, or with a component of its own that has the built-in component's name.
func (sv *Service) Open(env component.Env, n component.Node) {
	sv.names.Store(new(lists.Map(sv.Programs.Components(), (*component.Runner).Name)))
	if len(sv.Programs.Components()) == 0 || sv.Programs.Named(fleetconfig.Component) != nil {
		return
	}
	sv.env, sv.node, sv.Programs.RunConfig = env, n, sv.run
	sv.started = openStartLog(filepath.Join(env.Dir, "programs"), sv.Log)
	sv.pairs.path, sv.pairs.readKey = filepath.Join(env.Dir, "pairs"), sv.Cluster.Dir.ReadKey
	var err error
	if sv.passed, err = openPassedLog(filepath.Join(env.Dir, "passed")); err != nil {
		sv.Log.Warn("cannot read which releases and settings have passed a trial; a rollback may need a full trial", "err", err)
	}
	if !sv.inUse() {
		return
	}
	sv.recallSecrets()
	if err := sv.pairs.load(); err != nil {
		sv.Log.Error("cannot read which settings belong to which release; programs get the linked settings", "err", err)
	}
	active, ok := sv.linked("current")
	if !ok {
		active, _ = sv.linked("committed")
	}
	sv.active.Store(uint32(active))
	for _, s := range []update.Slot{update.A, update.B} {
		v, err := sv.load(s, false)
		if sv.slots[s].Store(v); err != nil && s == active { // the other slot may hold a partial download
			sv.Log.Error("cannot read the fleet configuration; programs keep their last values", "err", err)
		}
	}
}

// run creates the component when it is needed, and runs it.
func (sv *Service) run(ctx context.Context) error {
	if !sv.inUse() && !sv.awaitFirstRelease(ctx) {
		return nil
	}
	r, err := sv.newRunner()
	for ; err != nil; r, err = sv.newRunner() {
		sv.Log.Error("cannot open the fleet configuration", "err", err)
		if !async.Sleep(ctx, reopenDelay) {
			return nil
		}
	}
	sv.Programs.Config.Store(r)
	return r.Run(ctx)
}

// awaitFirstRelease returns true once the swarm has the component, and false when ctx ends.
func (sv *Service) awaitFirstRelease(ctx context.Context) bool {
	for next := sv.Cluster.Loaded(); ; {
		select {
		case <-ctx.Done():
			return false
		case <-next:
		}
		v := sv.Cluster.LoadedView()
		if v.Order != nil && v.Order.Component(fleetconfig.Component) != nil {
			return true
		}
		next = v.Superseded
	}
}

func (sv *Service) newRunner() (*component.Runner, error) {
	links, err := sv.openSlots(sv.env.Dir)
	if err != nil {
		return nil, fmt.Errorf("create the slots: %w", err)
	}
	d := &driver{Data: links, sv: sv, turns: make(chan install.Turn)}
	c := component.Config{Name: fleetconfig.Component, Installer: d, Update: update.Config{CrashLoopExits: crashLoopExits}}
	for _, r := range sv.Programs.Components() {
		minHealthy, deadline := r.TrialTimes()
		c.MinHealthy, c.HealthyDeadline = max(c.MinHealthy, minHealthy), max(c.HealthyDeadline, deadline)
	}
	env, n := sv.env, sv.node
	env.Lock, env.Doubt, n.History, n.Permits = sv.lock, sv.inDoubt, observer{n.History, sv}, permits{n.Permits, sv}
	if env.Window != nil {
		env.Window = sv.window
	}
	return component.New(c, env, n)
}

// window applies the update windows, unless the settings restart nothing and only follow a program, or a
// first install may be waiting for them.
func (sv *Service) window(v *verified.View, name string) (cause.Cause, time.Duration) {
	firstInstall := slices.ContainsFunc(sv.Programs.Components(), func(r *component.Runner) bool { return r.Status().Committed.IsZero() })
	if (firstInstall || sv.follows(sv.Programs.Config.Load().Status().Release)) && len(sv.affectedBySwitch()) == 0 {
		return cause.Cause{}, 0
	}
	return sv.env.Window(v, name)
}

// An observer wakes the Service at each change of the built-in component's own status.
type observer struct {
	component.History
	sv *Service
}

func (o observer) RecordStatus(name string, s update.Status) {
	o.History.RecordStatus(name, s)
	o.sv.OnChange()
}

// permits requests the switches of the built-in component.
type permits struct {
	component.Permits
	sv *Service
}

// Arm requests the switch as a first install if the robot has no program yet. Such a switch interrupts
// nothing, so new robots need not take turns like robots that catch up. Settings that follow a program need
// no permission outside their own batch, because the permission for that program has covered them.
func (p permits) Arm(ctx context.Context, name string, to manifest.Ref, _ bool) error {
	if v := p.sv.Cluster.View(); p.sv.follows(to) && !v.Frozen() && !plans.InOpenBatch(v, to) {
		return nil
	}
	return p.Permits.Arm(ctx, name, to, !p.sv.Programs.AnyInstalled())
}

func (sv *Service) activeSlot() update.Slot { return update.Slot(sv.active.Load()) }

// current returns the values that apply, or nil if they are unreadable.
func (sv *Service) current() *version { return sv.slots[sv.activeSlot()].Load() }

// linkedDocument identifies the values that apply. It is zero if there are none, or if they are unreadable.
func (sv *Service) linkedDocument() (d manifest.Digest) {
	if v := sv.current(); v != nil {
		d = v.document
	}
	return d
}

// valuesFor returns the values that a release of a program gets while v is linked.
func (sv *Service) valuesFor(name string, release manifest.Digest, v *version) *values {
	if s, ok := sv.pairs.get(name).Overrides.Lookup(release, v.document); ok {
		if x := sv.valuesByDigest(name, s.Values); x != nil {
			return x
		}
	}
	return v.of(name)
}

// valuesOf is valuesFor with the release that the program runs.
func (sv *Service) valuesOf(r *component.Runner, v *version) *values {
	return sv.valuesFor(r.Name(), r.Status().Running.Digest, v)
}

// knownValues returns a program's values in both slots, and the values of all overrides.
func (sv *Service) knownValues(name string) (all []*values) {
	for i := range sv.slots {
		if v := sv.slots[i].Load(); v != nil {
			all = append(all, v.of(name))
		}
	}
	return slices.AppendSeq(all, maps.Values(sv.pairs.all()))
}

// valuesByDigest returns nil if the robot does not have the values any more.
func (sv *Service) valuesByDigest(name, digest string) *values {
	return lists.First(sv.knownValues(name), func(x *values) bool { return x.digest == digest })
}

// identity returns the swarm's name and this robot's entry in the roster. Programs start before the
// node has verified its stored roster, so it may read the files. The entry is nil if it is unknown.
func (sv *Service) identity() (swarm string, me *member.Member) {
	if v := sv.Cluster.LoadedView(); v != nil && v.Roster != nil {
		return v.Swarm, v.Me()
	}
	m, err := sv.Cluster.Dir.Membership()
	if err != nil {
		return "", nil // the node reports this error when it opens its identity
	}
	roster, err := sv.Cluster.Dir.Roster()
	if err != nil {
		return m.Swarm, &member.Member{ID: m.ID}
	}
	return m.Swarm, roster.At(m.Index)
}

// ConfigFor implements component.Configurer.
func (sv *Service) ConfigFor(name string, release manifest.Digest) *install.RobotConfig {
	v := sv.current()
	if v == nil {
		return nil
	}
	x := sv.valuesFor(name, release, v)
	c := &install.RobotConfig{Values: x.plain, Secrets: x.secrets}
	if swarm, me := sv.identity(); me != nil {
		robot := fleetconfig.RobotOf(me)
		c.Robot, c.Swarm, c.Labels = robot.Name, swarm, robot.Labels
	}
	return c
}

// The exits, stops and health of the built-in component are those of the programs, whose own components
// record and count them.

func (observer) RecordExit(string, install.Exit) {}

func (o observer) RecordEvent(name, kind, text string) {
	if !strings.HasPrefix(kind, "payload-") {
		o.History.RecordEvent(name, kind, text)
	}
}
