package component

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// stopPollInterval is how often Stop checks whether the program has exited.
const stopPollInterval = 20 * time.Millisecond

// Stop stops the program until Start is called or the machine reboots. It returns when the program
// has fully exited. The status then suggests a command to restart the program. If this is the
// robot's sole component, set the parameter named only, so that the suggested command omits the
// component's name.
func (r *Runner) Stop(ctx context.Context, only bool) error {
	stop := cause.Cause{Code: cause.StoppedLocally, Command: "starling program start"}
	if !only {
		stop.Command += " " + r.cfg.Name
	}
	reason := legacy.ReportText(stop)
	unsaved := statedir.SaveVital(r.stopMarkerPath(), stopMarker{Boot: statedir.BootID(), Reason: reason}) // stop the program even if this fails
	if err := r.Dispatch(ctx, update.StopAsked{Reason: reason}); err != nil {
		return err
	}
	r.note("payload-stopped", r.cfg.Name+" is "+reason)
	return r.awaitStopped(ctx, unsaved)
}

// awaitStopped waits for a requested stop. unsaved is the error of saving its marker.
func (r *Runner) awaitStopped(ctx context.Context, unsaved error) error {
	if err := async.Poll(ctx, stopPollInterval, func() bool { return !r.Status().Up }); err != nil {
		return fmt.Errorf("%s has not stopped yet: %w", r.cfg.Name, err)
	}
	if err := r.stopErr.Load(); err != nil {
		return fmt.Errorf("%s is still running: %w", r.cfg.Name, *err)
	}
	if unsaved != nil {
		return fmt.Errorf("%s is stopped, but starts again if starlingd is restarted: %w", r.cfg.Name, unsaved)
	}
	return nil
}

// Start restarts a program that was stopped.
func (r *Runner) Start(ctx context.Context) error {
	if err := statedir.Remove(r.stopMarkerPath()); err != nil {
		return err
	}
	if d, ok := r.cfg.Installer.(install.Attended); ok {
		if err := d.Allow(ctx); err != nil {
			return err
		}
	}
	return r.Dispatch(ctx, update.StartAsked{})
}

// Dispatch sends the event e to the state machine and waits until e has been processed. It waits by
// sending a Tick after e, because the event loop accepts the Tick only after handling e.
func (r *Runner) Dispatch(ctx context.Context, e update.Event) error {
	for _, e := range []update.Event{e, update.Tick{}} {
		select {
		case r.events <- e:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// A stopMarker records that a user has stopped the program. Like systemctl stop, it applies only
// until the next boot, so that the program runs again when the robot is next switched on.
type stopMarker struct {
	Boot   string `json:"boot"`
	Reason string `json:"reason"` // as in install.Found.Stopped
}

func (r *Runner) stopMarkerPath() string { return filepath.Join(r.env.Dir, "stopped") }

// applyStopMarker adds a manual stop to the state that the driver found at startup, if a stopMarker
// records such a stop. It returns the resulting state. If the program has been started since the
// stop, applyStopMarker removes the marker instead.
func (r *Runner) applyStopMarker(found install.Found) install.Found {
	w, ok, err := statedir.Load[stopMarker](r.stopMarkerPath())
	if err == nil && ok && !found.Running && found.Stopped == "" && w.Boot == statedir.BootID() {
		found.Stopped = w.Reason
		return found
	}
	if err := errors.Join(err, statedir.Remove(r.stopMarkerPath())); err != nil {
		r.log.Warn("cannot read whether the program was stopped manually", "err", err)
	}
	return found
}

// startSettles is how long a program must run before AwaitRunning reports success. It catches a
// program without probes that exits at once.
const startSettles = 2 * time.Second

// AwaitRunning waits until a program that was just started runs and passes its probes. If the program
// fails, is stopped, or misses the deadline of a trial, the error names the cause.
func (r *Runner) AwaitRunning(ctx context.Context) error {
	_, limit := r.TrialTimes()
	began := time.Now()
	var failure error
	err := async.Poll(ctx, stopPollInterval, func() bool {
		switch s := r.Status(); {
		case s.Program == member.ProgramStopped:
			failure = fmt.Errorf("%s was %s", r.cfg.Name, s.ProgramCause)
		case s.Program.Failing() && !s.busy:
			failure = fmt.Errorf("%s is %s: %s", r.cfg.Name, s.Program, s.ProgramCause)
		case s.Program == member.ProgramRunning:
			return time.Since(began) >= startSettles
		case time.Since(began) > limit:
			failure = fmt.Errorf("%s has not passed its probes within %s", r.cfg.Name, limit)
		}
		return failure != nil
	})
	if err != nil {
		return fmt.Errorf("%s is still starting: %w", r.cfg.Name, err)
	}
	return failure
}

// Switching reports whether an update or a rollback is about to replace the program, or is testing it.
func (s *Snapshot) Switching() bool {
	return s.Phase == member.Armed || s.Phase == member.Trial || s.Phase == member.Reverting
}

// Installed reports whether the component has a committed program.
func (s Snapshot) Installed() bool { return s.record.HasCommitted }

// PrepareRestart runs the hooks that precede a switch, so that they can park the robot or refuse.
// It does not check the update lock.
func (r *Runner) PrepareRestart(ctx context.Context) error {
	if err := r.restartHook(ctx, install.Quiesce); err != nil {
		return err
	}
	return r.restartHook(ctx, install.PreActivate)
}

// EndRestart runs the commit hooks, which end the quiesce of PrepareRestart.
func (r *Runner) EndRestart(ctx context.Context) {
	if err := r.restartHook(ctx, install.Committed); err != nil {
		r.log.Warn("a commit hook failed after a restart", "err", err)
	}
}

// restartHook runs hooks for the committed release. The input names no slot to switch from.
func (r *Runner) restartHook(ctx context.Context, p install.Point) error {
	s := r.current.Load()
	in := r.hookInput(p, s.record.Committed, s.Committed)
	in.From = ""
	return r.runHooks(ctx, in)
}

// Restart restarts the committed program with its current configuration, and returns when the driver
// has started it. A program that was stopped manually stays stopped, and its driver is only prepared
// for the next start. Restart does not check the update lock.
func (r *Runner) Restart(ctx context.Context) error {
	switch s := r.Status(); {
	case !s.Installed():
		return fmt.Errorf("%s has no installed release", r.cfg.Name)
	case s.Phase == member.Armed && r.env.Config != nil && r.env.Config.Testing(r.cfg.Name): // it is about to be refused
	case s.Switching():
		return fmt.Errorf("%s is being updated", r.cfg.Name)
	case s.Program == member.ProgramStopped:
		if _, ok := r.cfg.Installer.(install.Mover); !ok {
			return nil
		}
	}
	if err := r.Dispatch(ctx, update.RestartAsked{}); err != nil {
		return err
	}
	var s *Snapshot
	if err := async.Poll(ctx, stopPollInterval, func() bool { s = r.current.Load(); return !s.busy }); err != nil {
		return fmt.Errorf("%s has not restarted yet: %w", r.cfg.Name, err)
	}
	if s.startError != "" {
		return errors.New(r.cfg.Name + " did not start: " + s.startError)
	}
	return nil
}
