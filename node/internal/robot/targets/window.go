package targets

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const (
	// windowRecheck is the longest time between two evaluations of a window. A step of the wall clock
	// causes no event.
	windowRecheck = time.Minute
	// overlapHorizon is how far ahead two windows are searched for a time in common. Two weeks include
	// a whole week without a change of daylight saving time.
	overlapHorizon = 15 * 24 * time.Hour
	// maxWindowBytes bounds an encoded window.
	maxWindowBytes = 2 << 10
)

// Windows decides whether the update windows let this robot switch releases. The robot's own window
// and that of the component's latest plan both apply. It is safe for concurrent use.
type Windows struct {
	Dir      statedir.Dir
	Programs *programs.Set
	// Own and ClockSynchronized are node.Config.Window and node.Config.ClockSynchronized.
	Own               string
	ClockSynchronized func() bool
	Log               *slog.Logger

	clock clockCheck
	plans sync.Map // window.Window by component name; only the component's own Wanted changes an entry

	verdict atomic.Pointer[clockVerdict] // the latest result of clockProblem
}

type clockVerdict struct {
	problem cause.Cause
	at      time.Time
}

// clockProblem returns why the clock cannot be trusted, or the zero Cause.
func (ws *Windows) clockProblem(v *verified.View) (problem cause.Cause) {
	if text := ws.clock.contradiction(v); text != "" {
		problem = cause.Cause{Code: cause.ClockWrong, Detail: text}
	} else if ws.ClockSynchronized != nil && !ws.ClockSynchronized() {
		problem = cause.Cause{Code: cause.ClockUnsynchronized, Detail: "the clock is not synchronized"}
	}
	ws.verdict.Store(&clockVerdict{problem, time.Now()})
	return problem
}

// recentClockProblem is like clockProblem, but may return a result that is windowRecheck old. It is for
// health reports, which are too frequent to query the time service each time.
func (ws *Windows) recentClockProblem(v *verified.View) cause.Cause {
	if last := ws.verdict.Load(); last != nil && time.Since(last.at) < windowRecheck {
		return last.problem
	}
	return ws.clockProblem(v)
}

// Check returns why a component may not switch now, or the zero Cause. The result is valid for the returned
// duration, or until the view changes if that is 0. The caller exempts rollbacks.
func (ws *Windows) Check(v *verified.View, name string) (_ cause.Cause, valid time.Duration) {
	plan, err := ws.planWindow(name)
	if ws.Own == "" && plan.IsZero() && err == nil || ws.isFirstInstall(name) {
		return cause.Cause{}, 0
	}
	if err != nil {
		ws.Log.Warn("cannot read the update window of the last plan", "component", name, "err", err)
		return cause.Cause{Code: cause.WindowUnusable, Detail: "cannot read state/" + name + "/window"}, windowRecheck
	}
	switch problem := ws.clockProblem(v); problem.Code {
	case cause.ClockWrong:
		return cause.Cause{Code: cause.WindowClockWrong, Detail: problem.Detail}, windowRecheck
	case cause.ClockUnsynchronized:
		return cause.Cause{Code: cause.WindowClockUnsynchronized, Detail: problem.Detail}, windowRecheck
	}
	now, own := time.Now(), window.Window{}
	if ws.Own != "" {
		if own, err = window.Parse(ws.Own, now); err != nil { // it was valid at startup
			return cause.Cause{Code: cause.WindowUnusable, Detail: err.Error()}, windowRecheck
		}
	}
	valid = now.Truncate(windowRecheck).Add(windowRecheck).Sub(now) // windows open and close at whole minutes
	for t := now; t.Sub(now) < overlapHorizon; t = own.Next(t) {
		if t = plan.Next(own.Next(t)); t.Equal(now) {
			return cause.Cause{}, valid
		} else if own.Contains(t) {
			return cause.Cause{Code: cause.OutsideWindow, Detail: t.Format("opens at Mon 2006-01-02 15:04 MST")}, valid
		}
	}
	return cause.Cause{Code: cause.WindowsDisjoint, Detail: "the plan's window and the robot's never overlap"}, valid
}

// isFirstInstall reports whether a switch interrupts nothing, because the component has no software
// yet. The fleet configuration restarts the robot's programs, so it counts only if there are none.
func (ws *Windows) isFirstInstall(name string) bool {
	installed := func(r *component.Runner) bool { return r == nil || !r.Status().Committed.IsZero() }
	if name == fleetconfig.Component {
		return !slices.ContainsFunc(ws.Programs.Components(), installed)
	}
	return !installed(ws.Programs.Named(name))
}

func (ws *Windows) path(name string) string { return ws.Dir.Path("state", name, "window") }

// planWindow returns the window of the latest plan that this robot has seen for a component.
func (ws *Windows) planWindow(name string) (w window.Window, err error) {
	if known, ok := ws.plans.Load(name); ok {
		return known.(window.Window), nil
	}
	data, found, err := statedir.Load[[]byte](ws.path(name))
	if found {
		err = errors.Join(canonical.Decode(data, maxWindowBytes, &w), w.Check())
	}
	if err != nil {
		return window.Window{}, err
	}
	ws.plans.LoadOrStore(name, w)
	return w, nil
}

// remember stores the window of a component's latest plan. Orders name only one rollout, so a robot
// that catches up later may not find the plan any more.
func (ws *Windows) remember(name string, w window.Window) {
	was, err := ws.planWindow(name)
	if err == nil && slices.Equal(canonical.Encode(was), canonical.Encode(w)) {
		return
	}
	ws.plans.Store(name, w)
	if w.IsZero() {
		err = statedir.Remove(ws.path(name))
	} else {
		err = statedir.Save(ws.path(name), canonical.Encode(w))
	}
	if err != nil {
		ws.Log.Warn("cannot save the plan's update window; it applies until the node restarts", "component", name, "err", err)
	}
}

// windowAhead reports whether this robot will need its clock for an update window: it has its own
// window, or it has yet to update in an open rollout whose plan has one.
func (ho *Host) windowAhead(v *verified.View) bool {
	if ho.Windows.Own != "" {
		return true
	}
	r := plans.OpenRollout(v)
	if r == nil || v.Order.Level < feature.UpdateWindows {
		return false
	}
	p, c := ho.Plans.Plan(v, r), ho.Programs.Named(r.Component)
	if p == nil || c == nil || p.Window.IsZero() || len(p.Choice.Only) > 0 && !p.Choice.Only.Has(int(v.Self)) {
		return false
	}
	return c.Status().Running.Digest != r.Release.Digest && !ho.Windows.isFirstInstall(r.Component)
}

const (
	// maxClockSkew is how far a robot's clock may differ from the swarm's time.
	maxClockSkew = rollout.MaxAheadSeconds * time.Second
	// Two signed times confirm each other if they are at least minSampleDistance apart, and took
	// equally long to arrive, within maxDeliveryJitter.
	minSampleDistance = time.Minute
	maxDeliveryJitter = 20 * time.Second
)

// A timeSample is a signed time, and the moment at which this node received it.
type timeSample struct{ signed, received time.Time }

// aheadOf returns how much later the current time is according to s than according to other.
func (s timeSample) aheadOf(other timeSample) time.Duration {
	return s.signed.Sub(other.signed) - s.received.Sub(other.received)
}

// A clockCheck compares the local clock with the swarm's signed times. The zero value is ready to use.
//
// One signed time shows that a clock is behind. It cannot show that a clock is ahead, because the
// document may be old. That takes two documents that arrived without delay.
type clockCheck struct {
	mu        sync.Mutex
	first     timeSample // the oldest of the latest samples that agree with each other
	confirmed timeSample // zero if there is none
}

// observe records the signed time of a view.
func (c *clockCheck) observe(v *verified.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := timeSample{v.TimeFloor(), v.Learnt}
	if !c.confirmed.signed.IsZero() && s.aheadOf(c.confirmed) > maxDeliveryJitter {
		c.confirmed = timeSample{} // the swarm's time has jumped, or this machine was suspended
	}
	if c.first.signed.IsZero() || s.aheadOf(c.first).Abs() > maxDeliveryJitter {
		c.first = s
	} else if s.signed.Sub(c.first.signed) >= minSampleDistance {
		c.confirmed = s
	}
}

// contradiction describes how the local clock contradicts the swarm's time, or returns "".
func (c *clockCheck) contradiction(v *verified.View) string {
	c.mu.Lock()
	s := c.confirmed
	c.mu.Unlock()
	now := time.Now().Round(0) // compare wall clocks
	if behind := v.Now().Sub(now); behind > maxClockSkew {
		return "the clock is " + formatSkew(behind) + " behind the swarm's time"
	}
	if ahead := now.Sub(s.signed.Add(time.Since(s.received))); !s.signed.IsZero() && ahead > maxClockSkew {
		return "the clock is " + formatSkew(ahead) + " ahead of the swarm's time"
	}
	if v.CheckClock() != nil {
		return "the clock is over a year ahead of the swarm's time"
	}
	return ""
}

func formatSkew(d time.Duration) string { return human.FormatDuration(d.Round(time.Minute)) }
