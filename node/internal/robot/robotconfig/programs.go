package robotconfig

import (
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/robot/component"
)

// restartable returns the programs that a switch may restart. It omits drivers that reboot,
// which get new values with their next start.
func (sv *Service) restartable() []*component.Runner {
	return slices.DeleteFunc(slices.Clone(sv.Programs.Components()), func(r *component.Runner) bool {
		s := r.Status()
		return !canRestart(r) || !s.Installed() && !s.Switching()
	})
}

func canRestart(r *component.Runner) bool {
	script, _ := r.Driver().(*install.Script)
	return script == nil || !script.Capabilities().Reboot
}

// affected returns the programs that must restart to get the values of a version. A nil version is
// unknown, and affects all programs.
func (sv *Service) affected(to *version) []*component.Runner {
	return slices.DeleteFunc(sv.restartable(), func(r *component.Runner) bool {
		if to == nil {
			return false
		}
		has, want := sv.started.get(r.Name()).Values, sv.valuesOf(r, to)
		if has == want.digest {
			return true
		}
		x := sv.valuesByDigest(r.Name(), has)
		return x != nil && sameEffect(r, x, want)
	})
}

// sameEffect reports whether the release's and the robot's variables hide all differences between two
// sets of values.
func sameEffect(r *component.Runner, a, b *values) bool {
	d, ok := r.Driver().(install.Configurable)
	if !ok {
		return false
	}
	release, robot, err := d.Variables(r.Status().Slot)
	effective := func(v *values) map[string]string {
		env := map[string]string{}
		for _, source := range []map[string]string{release, v.plain, robot} {
			maps.Copy(env, source)
		}
		return env
	}
	return err == nil && maps.Equal(effective(a), effective(b))
}

// missingSecrets returns the sorted names of the secrets in x that the robot cannot decrypt, and that its
// robot.yaml does not supply.
func missingSecrets(r *component.Runner, x *values) []string {
	var robot map[string]string
	if d, ok := r.Driver().(install.Configurable); ok {
		_, robot, _ = d.Variables(r.Status().Slot) // an error is about the release, which is not installed yet
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(x.entries)), func(name string) bool {
		_, opened := x.plain[name]
		_, own := robot[name]
		return opened || own
	})
}

// lock returns the update lock of the configuration. It is closed if a switch to the other slot would
// restart a program that may not restart now.
func (sv *Service) lock() install.GateState {
	return lockOf(sv.affectedBySwitch())
}

func (sv *Service) affectedBySwitch() []*component.Runner {
	return sv.affected(sv.slots[sv.activeSlot().Other()].Load())
}

// lockOf combines the update locks of programs. The mode is GateHold if a rollback must wait too.
func lockOf(programs []*component.Runner) install.GateState {
	all := install.GateState{Open: true}
	for _, r := range programs {
		switch s, g := r.Status(), r.Lock(); {
		case s.Switching():
			return install.GateState{Mode: install.GateHold, Reason: r.Name() + " is being updated"}
		case !g.Open && g.Mode == install.GateHold && s.Up:
			return install.GateState{Mode: install.GateHold, Reason: r.Name() + ": " + g.Reason}
		case !g.Open:
			all = install.GateState{Mode: install.GatePermit, Reason: r.Name() + ": " + g.Reason}
		case s.Program == member.ProgramStopped: // it could not show whether the values work
			all = install.GateState{Mode: install.GatePermit, Reason: r.Name() + " is stopped"}
		case r.Controlled(): // the hooks that end the command would also end the quiesce for this switch
			all = install.GateState{Mode: install.GatePermit, Reason: "a remote command for " + r.Name() + " is in progress"}
		case all.Open && g.Mode != install.GateNone:
			all.Mode = install.GatePermit
		}
	}
	return all
}

// watched reports whether a failure of the program counts against the configuration. That is so if
// the last switch restarted it, until its release changes or the configuration has proved itself.
func (sv *Service) watched(r *component.Runner) bool {
	own, last := sv.Programs.Config.Load(), sv.started.get(r.Name())
	if own == nil || !last.Changed || last.Release != r.Status().Running.Digest {
		return false
	}
	s := own.Status()
	if s.MayFallBack() {
		return true
	}
	var active manifest.Ref
	if v := sv.Cluster.LoadedView(); v != nil && v.Order != nil && v.Order.Component(fleetconfig.Component) != nil {
		active = v.Order.Component(fleetconfig.Component).Active
	}
	return s.Released() != active // its rollout is in progress, or the robot has rolled it back
}

// isCurrent reports whether the program was last started with the values that apply.
func (sv *Service) isCurrent(r *component.Runner) bool {
	v := sv.current()
	return v != nil && sv.started.get(r.Name()).Values == sv.valuesOf(r, v).digest
}

// inDoubt reports whether a program that fails with new values might fail with the old ones too. The values
// are to blame only if the program had been running for more than twice as long as it has lasted with them.
func (sv *Service) inDoubt() bool {
	doubt := false
	for _, r := range sv.Programs.Components() {
		if !sv.watched(r) || r.Uptime() > 0 {
			continue
		}
		if sv.started.get(r.Name()).Before > 2*r.Lasted() {
			return false
		}
		doubt = true
	}
	return doubt
}

// unknownValues replaces the digest of values whose slot has been overwritten since ConfigFor.
const unknownValues = "unknown"

// OnStarted implements component.Configurer.
func (sv *Service) OnStarted(name string, c *install.RobotConfig) {
	digest := unknownValues
	for _, x := range sv.knownValues(name) {
		if maps.Equal(x.plain, c.Values) {
			digest = x.digest
		}
	}
	sv.started.update(name, func(s *start) { s.Values = digest })
}

// OnExit implements component.Configurer.
func (sv *Service) OnExit(name string, x install.Exit) {
	if r := sv.Programs.Named(name); r == nil || !sv.watched(r) || !sv.isCurrent(r) {
		return
	}
	x.Slot, x.Reason, x.Again = sv.activeSlot(), name+": "+x.Reason, true // the program's own component restarts it
	select {
	case sv.exited <- x:
	default:
	}
}

// OnChange implements component.Configurer.
func (sv *Service) OnChange() { async.Signal(sv.changed) }

// Testing implements component.Configurer.
func (sv *Service) Testing(name string) bool {
	own, r := sv.Programs.Config.Load(), sv.Programs.Named(name)
	if own == nil || r == nil || !slices.Contains([]member.Phase{member.Trial, member.Reverting}, own.Status().Phase) {
		return false
	}
	s := r.Status()
	restarting := sv.started.get(name).Changed && !sv.isCurrent(r)
	return s.Installed() && (restarting || slices.Contains(sv.affectedBySwitch(), r))
}

// A start describes the last start of a program.
type start struct {
	// Values is the digest of the values that the program was started with.
	Values string `json:"values,omitempty"`
	// Changed is set if the last switch of the configuration restarted the program. Release is the
	// release that the program ran then. Failures of a later release are not the configuration's fault.
	Changed bool            `json:"changed,omitempty"`
	Release manifest.Digest `json:"release,omitzero"`
	// Before is how long that release had been running without a failure at the time of the switch.
	Before time.Duration `json:"before,omitempty"`
	// Cleared is set if the last switch was a rollback, and the program had not failed with the values.
	Cleared bool `json:"cleared,omitempty"`
}

// A startLog stores the last start of each program. Losing its file is safe: programs that have values
// are then restarted once, when their update locks allow it. It is safe for concurrent use.
type startLog struct {
	path    string // empty if nothing is stored
	log     *slog.Logger
	writing chan struct{} // semaphore that serializes changes
	starts  atomic.Pointer[map[string]start]
}

func openStartLog(path string, log *slog.Logger) *startLog {
	l := &startLog{path: path, log: log, writing: make(chan struct{}, 1)}
	starts, _, err := statedir.Load[map[string]start](path)
	if err != nil {
		log.Warn("cannot read which values the programs were started with", "err", err)
	}
	l.starts.Store(&starts)
	return l
}

func (l *startLog) get(component string) start {
	if starts := l.starts.Load(); starts != nil {
		return (*starts)[component]
	}
	return start{}
}

// update changes the entry of a program, and saves the log if the entry differs.
func (l *startLog) update(component string, change func(*start)) {
	if l.path == "" {
		return
	}
	l.writing <- struct{}{}
	defer func() { <-l.writing }()
	s := l.get(component)
	if change(&s); s == l.get(component) {
		return
	}
	starts := map[string]start{}
	maps.Copy(starts, *l.starts.Load())
	starts[component] = s
	l.starts.Store(&starts)
	if err := statedir.Save(l.path, starts); err != nil {
		l.log.Warn("cannot save which values the programs were started with", "err", err)
	}
}
