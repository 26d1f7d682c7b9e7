package component

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// A Refusal is a cause for which Control leaves the program alone.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// The refusals. Errors of Control wrap them.
const (
	ErrNoProgram       Refusal = "no release is installed"
	ErrStoppedLocally  Refusal = "a person at the robot has stopped the program"
	ErrStoppedRemotely Refusal = "the program is not running"
	ErrSwitching       Refusal = "an update or its trial is in progress"
	ErrLocked          Refusal = "the update lock is locked"
	ErrNoPermit        Refusal = "the update lock is locked: no permit"
	ErrHook            Refusal = "a hook has refused"
	ErrBusy            Refusal = "another command is in progress"
	ErrNoPrevious      Refusal = "no usable previous release"
)

// ErrUnchanged is returned by Control for a stop of a program that was already stopped remotely, and
// for a start of a program that is not stopped.
var ErrUnchanged = errors.New("nothing to do")

// remoteState is the state of a Runner's remote commands.
type remoteState struct {
	busy atomic.Bool // Control is running
	// quiesced is set from a remote stop until the commit hooks have run after the next start.
	quiesced atomic.Bool
	stopped  bool // the program has not been started since a remote stop; owned by the event loop
}

// A decision is an input that the event loop converts to an event immediately before it handles it. No
// stop, start or update can come between the check and its consequence.
type decision struct {
	update.Tick
	decide func() update.Event
}

// Control carries out an operator's remote command. stop has the code cause.StoppedRemotely. It
// returns when the program has exited or the driver has started it; see AwaitRunning. Unlike Stop
// and Start, it respects the update lock and the hooks, and it never ends or replaces a stop by a
// person at the robot.
func (r *Runner) Control(ctx context.Context, a control.Action, stop cause.Cause) error {
	return r.exclusively(ctx, a, func() error { return r.control(ctx, a, stop) })
}

// exclusively runs a remote command if the action is allowed, and no other command is running.
func (r *Runner) exclusively(ctx context.Context, a control.Action, run func() error) error {
	if !async.IsClosed(r.ready) {
		return ErrNoProgram
	}
	if r.remote.busy.Swap(true) {
		return ErrBusy
	}
	defer r.remote.busy.Store(false)
	// The commit hooks of an earlier stop must not overlap with this command's hooks.
	if err := async.Poll(ctx, stopPollInterval, func() bool { return !r.remote.quiesced.Load() || r.current.Load().StopCause.Code.ManualStop() }); err != nil {
		return err
	}
	if err := r.checkDriver(ctx); err != nil {
		return err
	}
	if err := r.checkRemote(a); err != nil {
		return err
	}
	return run()
}

func (r *Runner) control(ctx context.Context, a control.Action, stop cause.Cause) error {
	if a == control.Start {
		return r.dispatchRemote(ctx, a, func() update.Event {
			r.program.exits = 0 // they do not describe the new run
			return update.StartAsked{}
		})
	}
	stopped := false
	defer func() {
		if !stopped && ctx.Err() == nil { // otherwise endRemoteStop or the next process runs the hooks
			r.EndRestart(ctx)
		}
	}()
	if err := r.PrepareRestart(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrHook, err)
	}
	if err := r.checkDriver(ctx); err != nil { // again, because hooks can take minutes
		return err
	}
	if a == control.Restart {
		return r.dispatchRemote(ctx, a, func() update.Event {
			if app := r.Application(); app != nil {
				app.RequestRestart()
			}
			return update.RestartAsked{}
		})
	}
	var unsaved error
	err := r.dispatchRemote(ctx, a, func() update.Event {
		unsaved = statedir.SaveVital(r.remoteMarkerPath(), stopMarker{Boot: statedir.BootID(), Reason: legacy.ReportText(stop)})
		r.remote.stopped = true
		r.remote.quiesced.Store(true)
		return update.StopAsked{Reason: legacy.ReportText(stop)}
	})
	if stopped = !errors.As(err, new(Refusal)); err != nil {
		return err
	}
	return r.awaitStopped(ctx, unsaved)
}

// Controlled reports whether a remote command, or the hooks that end it, may still be running.
func (r *Runner) Controlled() bool { return r.remote.busy.Load() || r.remote.quiesced.Load() }

// dispatchRemote repeats the checks in the event loop, and handles the result of act if they pass. It
// then waits for the driver.
func (r *Runner) dispatchRemote(ctx context.Context, a control.Action, act func() update.Event) error {
	var refusal error
	err := r.Dispatch(ctx, decision{decide: func() update.Event {
		if refusal = r.checkRemote(a); refusal != nil {
			return update.Tick{}
		}
		return act()
	}})
	if err != nil {
		return err
	}
	if refusal != nil {
		return refusal
	}
	return async.Poll(ctx, stopPollInterval, func() bool { return !r.current.Load().busy })
}

// checkDriver detects a manual stop that the driver has not reported yet.
func (r *Runner) checkDriver(ctx context.Context) error {
	if d, ok := r.cfg.Installer.(install.Attended); ok && d.Stopping(ctx) {
		return ErrStoppedLocally
	}
	return nil
}

// checkRemote returns nil if the action may be carried out now.
func (r *Runner) checkRemote(a control.Action) error {
	s, lock := r.Status(), r.cfg.Gate.State()
	stopped := s.StopCause.Code == cause.StoppedRemotely
	rollbackMayProceed := a == control.Rollback && (s.Phase == member.Trial || r.manual.Load() != nil) // it ends the trial, or is the switch
	switch {
	case s.StopCause.Code == cause.StoppedLocally:
		return ErrStoppedLocally
	case !s.Installed() && !s.Switching():
		return ErrNoProgram
	case a == control.Start && !stopped, a == control.Stop && stopped && r.stopErr.Load() == nil:
		return ErrUnchanged
	case a == control.Restart && stopped:
		return ErrStoppedRemotely
	case !lock.Open && lock.Mode == install.GateHold:
		return fmt.Errorf("%w: %s", ErrLocked, lock.Reason)
	case a == control.Start: // a stopped program cannot grant a permit, and a start interrupts nothing
		return nil
	case s.Switching() && !rollbackMayProceed || r.env.Config != nil && r.env.Config.Testing(r.cfg.Name):
		return ErrSwitching
	case a == control.Rollback && stopped: // it interrupts nothing either
		return nil
	case !lock.Open: // even if the program hangs, because the robot may still be moving
		return ErrNoPermit
	}
	return nil
}

// remoteMarkerPath is the stopMarker of a remote stop. It is a separate file, so that remote commands
// never write or remove the marker of a person at the robot.
func (r *Runner) remoteMarkerPath() string { return filepath.Join(r.env.Dir, "stopped-remotely") }

// applyRemoteMarker adds a remote stop to the state that was found at startup. Any other stop takes
// precedence.
func (r *Runner) applyRemoteMarker(found install.Found) install.Found {
	m, ok, err := statedir.Load[stopMarker](r.remoteMarkerPath())
	if err != nil {
		r.log.Warn("cannot read whether the program was stopped remotely", "err", err)
	}
	r.remote.stopped = ok
	r.remote.quiesced.Store(ok)
	if ok && !found.Running && found.Stopped == "" && m.Boot == statedir.BootID() {
		found.Stopped = m.Reason
	}
	return found
}

// endRemoteStop removes the marker and runs the commit hooks once a remote stop has ended: through a
// remote start, a person at the robot, or a reboot. Only the event loop may call it.
func (r *Runner) endRemoteStop(ctx context.Context, g *errgroup.Group) {
	if !r.remote.stopped || r.busy || r.current.Load().StopCause.Code.ManualStop() {
		return
	}
	r.remote.stopped = false
	if err := statedir.Remove(r.remoteMarkerPath()); err != nil {
		r.log.Warn("cannot remove the marker of a remote stop", "err", err)
	}
	g.Go(func() error {
		defer r.remote.quiesced.Store(false)
		r.EndRestart(ctx)
		return nil
	})
}
