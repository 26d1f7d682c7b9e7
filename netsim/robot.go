package netsim

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/update"
)

// The nodes' default trial settings, which apply when no plan sets them, and the interval between
// health probes.
const (
	minHealthy      = 2 * time.Second
	healthyDeadline = time.Minute
	probeEvery      = install.DefaultProbeEvery
)

// A robot is a machine with payloads.
type robot struct {
	machine
	group    *scenario.Group // nil for a base machine
	model    string
	payloads []*payload     // the programs, followed by the settings if the scenario has any
	settings *robotSettings // nil if the scenario has none

	mu             sync.Mutex
	plannedCrashes []plannedCrash                      // guarded by mu: scheduled by faults
	forced         map[scenario.Ref]scenario.Behaviour // guarded by mu: behaviours set by faults; "" matches any release
}

// A payload is one component on one robot. It wraps the fake driver of package installtest and
// records the ground truth.
type payload struct {
	*installtest.Driver
	r         *robot
	w         *World
	component string
	checked   *invariant.Payload // the same payload in the invariant checker
	lock      *install.Gate      // nil unless a fault of the scenario holds locks
	gauges    []*gauge           // only the first component has gauges; used by Probe
}

var _ install.Driver = (*payload)(nil)

// Install prepares a slot. It takes as long as the robot needs to read the image back.
func (p *payload) Install(ctx context.Context, what install.Payload) error {
	p.r.exitIfDead()
	err := p.Driver.Install(ctx, what)
	if err == nil {
		p.w.checks.OnInstall(p.checked, what.Release)
	}
	return err
}

// Activate switches to a slot. The simulator records the switch at the true simulation time, even
// if the robot's clock is wrong.
func (p *payload) Activate(ctx context.Context, to install.Payload, back bool) error {
	p.r.exitIfDead()
	p.checkLock()
	p.r.settings.onLaunch(p, to)
	exact.As(0, func() { p.w.truth.onActivate(p, to, back) })
	return p.Driver.Activate(ctx, to, back)
}

// Move rolls back a program that a person has stopped, without starting it.
func (p *payload) Move(ctx context.Context, to install.Payload) error {
	p.r.settings.onLaunch(p, to)
	exact.As(0, func() { p.w.truth.onActivate(p, to, true) })
	return p.Driver.Move(ctx, to)
}

// Start starts the payload after a restart of the node, an exit, or a change of its settings.
func (p *payload) Start(ctx context.Context, what install.Payload) error {
	p.r.exitIfDead()
	p.checkLock()
	p.r.settings.onLaunch(p, what)
	exact.As(0, func() { p.w.truth.onStart(p, what) })
	return p.Driver.Start(ctx, what)
}

// Commit ends a trial.
func (p *payload) Commit(ctx context.Context, what install.Payload) error {
	p.r.exitIfDead()
	exact.As(0, func() { p.w.truth.onCommit(p, what) })
	return p.Driver.Commit(ctx, what)
}

// Stop stops the payload.
func (p *payload) Stop(ctx context.Context) error {
	p.r.exitIfDead()
	exact.As(0, func() { p.w.truth.onStop(p) })
	return p.Driver.Stop(ctx)
}

// addPayloads gives the robot one payload for each component in the scenario.
func (w *World) addPayloads(r *robot, dir string) error {
	for _, c := range w.components() {
		p := &payload{r: r, w: w, component: c}
		if len(r.payloads) == 0 {
			p.gauges = w.gaugesOf(r.name)
		}
		root := filepath.Join(dir, "slots", c)
		for _, s := range []update.Slot{update.A, update.B} {
			if err := os.MkdirAll(filepath.Join(root, s.String()), 0o755); err != nil {
				return err
			}
		}
		p.Driver = installtest.New(root, func(ref manifest.Ref) installtest.Behaviour { return w.behaviour(p, ref) })
		var err error
		if p.lock, err = w.newLock(p); err != nil {
			return err
		}
		r.payloads = append(r.payloads, p)
		r.cfg.Components = append(r.cfg.Components, node.Component{
			Name: c, Installer: p, Gate: p.lock, MinHealthy: minHealthy, HealthyDeadline: healthyDeadline,
			Watches: []install.Watch{{Name: "health", Prober: p, Every: probeEvery, Timeout: probeEvery, FailAfter: 2}},
		})
	}
	w.addSettings(r)
	r.cfg.FailPoint = r.failPoint
	return nil
}

// failPoint crashes the machine if a fault has scheduled a crash at this step.
func (r *robot) failPoint(step string) {
	r.settings.refresh()
	r.settings.noteStaged(step)
	var die func()
	r.mu.Lock()
	if i := slices.IndexFunc(r.plannedCrashes, func(d plannedCrash) bool { return d.step == step }); i >= 0 {
		die = r.plannedCrashes[i].crash
		r.plannedCrashes = slices.Delete(r.plannedCrashes, i, i+1)
	}
	r.mu.Unlock()
	if die != nil {
		r.noteRecordedCommit(step)
		exact.As(0, die)
		runtime.Goexit() // a dead process does not continue
	}
}

// noteRecordedCommit ends the trial of a program whose commit is on disk. A crash at that step precedes
// the call of the driver.
func (r *robot) noteRecordedCommit(step string) {
	for _, p := range r.payloads {
		if what, runs := p.Running(); runs && step == p.component+"/committed" && p.w.truth.stateOf(p).Trial {
			exact.As(0, func() { p.w.truth.onCommit(p, what) })
		}
	}
}

// exitIfDead ends the calling goroutine if the robot's node has died, so that the goroutine cannot
// touch a payload.
func (r *robot) exitIfDead() {
	if r.running() == nil {
		runtime.Goexit()
	}
}

// A plannedCrash is a crash that a fault has scheduled for an update step.
type plannedCrash struct {
	step  string
	crash func()
}

// crashAt schedules a crash for the next time that the machine reaches the given update step. The
// function given as die performs the crash. Crashes that are already scheduled remain.
func (r *robot) crashAt(step string, die func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.plannedCrashes = append(r.plannedCrashes, plannedCrash{step, die})
}

// force overrides the behaviour of a release on this robot. A nil b removes the override, and an
// empty ref matches any release.
func (r *robot) force(ref scenario.Ref, b *scenario.Behaviour) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if b == nil {
		delete(r.forced, ref)
		return
	}
	if r.forced == nil {
		r.forced = map[scenario.Ref]scenario.Behaviour{}
	}
	r.forced[ref] = *b
}

// behaviour returns how a release behaves on the robot of p.
func (w *World) behaviour(p *payload, ref manifest.Ref) installtest.Behaviour {
	return w.behaviourWith(p, ref, p.r.settings.given(p).behaviour)
}

// behaviourWith is like behaviour, for values that have the given effect.
func (w *World) behaviourWith(p *payload, ref manifest.Ref, effect scenario.Behaviour) installtest.Behaviour {
	rel := w.release(ref.Digest)
	if rel == nil {
		return installtest.Behaviour{}
	}
	b := rel.spec.At(p.r.model)
	if effect.Kind != "" {
		b = effect
	}
	p.r.mu.Lock()
	for _, name := range []scenario.Ref{"", rel.spec.Ref()} {
		if f, ok := p.r.forced[name]; ok {
			b = f
		}
	}
	p.r.mu.Unlock()
	slow := max(int(p.r.slow.Load()), 1)
	out := driverBehaviour(b, p.r.startCount() > 1)
	if g := p.r.group; g != nil { // the whole image is read back before it runs
		out.StartTakes = g.Device.Switch
		out.InstallTakes = time.Duration(float64(rel.spec.Bytes(p.r.model)) / float64(g.Device.Hash) * float64(g.Device.Slow*slow) * float64(time.Second))
	}
	return out
}

// driverBehaviour converts a scenario's behaviour for the fake driver. rebooted is true if the
// machine has been restarted.
func driverBehaviour(b scenario.Behaviour, rebooted bool) installtest.Behaviour {
	switch b.Kind {
	case scenario.CrashAtStart, scenario.WrongPlatform:
		return installtest.Behaviour{FailStart: b.Kind}
	case scenario.CrashAfter:
		return installtest.Behaviour{ExitAfter: b.After}
	case scenario.UnhealthyAfter:
		return installtest.Behaviour{UnwellAfter: b.After}
	case scenario.SlowLeak: // unhealthy for the last third, then exits
		return installtest.Behaviour{UnwellAfter: b.After * 2 / 3, ExitAfter: b.After}
	case scenario.FailsAfterReboot:
		if rebooted {
			return installtest.Behaviour{FailStart: b.Kind}
		}
	}
	return installtest.Behaviour{}
}
