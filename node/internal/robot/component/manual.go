package component

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/update"
)

// withdrawTimeout limits the wait for the event loop when a command has been cancelled, as at a shutdown.
const withdrawTimeout = time.Second

// ErrTrialPaused means that the robot has switched to the target of a manual rollback, but its program is stopped.
var ErrTrialPaused = errors.New("the program is stopped, and its trial continues when it is started")

// errUnsaved means that no trial can start, because the record cannot be written.
var errUnsaved = errors.New("cannot save the update record")

// A manualRequest is a manual rollback before its switch. It lasts only as long as the command that waits for it,
// so a command that has failed has no later effect. From the switch on, the update record holds the rollback.
type manualRequest struct {
	*assign.Manual
	failed chan error // capacity 1; the first obstacle that the record does not show
}

func (m *manualRequest) fail(err error) {
	select {
	case m.failed <- err:
	default:
	}
}

// Manual returns the manual rollback in progress, or nil.
func (r *Runner) Manual() *assign.Manual {
	if m := r.manual.Load(); m != nil { // first, because the event loop clears it after it has published the trial
		return m.Manual
	}
	rec := &r.current.Load().record
	if !rec.OnManualTrial() {
		return nil
	}
	return &assign.Manual{Request: assign.Request{Local: true}, To: rec.Target, Variant: variantIn(&rec.Slots[rec.Into])}
}

func variantIn(s *update.SlotRecord) *manifest.Variant {
	return &manifest.Variant{Name: s.Variant, Manifest: s.Manifest, Run: s.Run, Driver: s.Driver}
}

// LeftByHand returns the releases that the robot keeps away from, if its last update was a manual rollback.
func (s Snapshot) LeftByHand() []manifest.Digest {
	if !s.RolledBackByHand() {
		return nil
	}
	return s.Failed()
}

// RollBack starts a manual rollback, and returns the release that it leaves once the switch has begun; see
// AwaitTrial. Unless the request is local, it has the checks and the hooks of Control. The error may be a Refusal
// or an *assign.Refusal.
func (r *Runner) RollBack(ctx context.Context, q assign.Request) (from manifest.Ref, err error) {
	run := func() error {
		s := r.Status()
		if r.Manual() != nil {
			return ErrBusy
		}
		m, err := r.node.Targets.Accept(ctx, r.node.Swarm.View(), r.cfg.Name, q)
		if err != nil {
			return err
		}
		switch from = s.Committed; m.To {
		case s.Committed: // it ends an update
			from = s.Release
		case s.Before:
			m.Variant = variantIn(&s.record.Slots[s.record.Committed.Other()])
		}
		if m.To != s.Committed && (m.Variant == nil || r.canTry(m.To)) {
			if err = r.switchBack(ctx, m); !q.Local || !errors.Is(err, errUnsaved) {
				return err
			}
		}
		return r.revertAtOnce(ctx, m, &s)
	}
	if q.Local {
		err = run()
	} else {
		err = r.exclusively(ctx, control.Rollback, run)
	}
	return from, err
}

// canTry reports whether the previous release can have a trial. A placeholder has no image to stage, and settings
// are tried through their programs. If the switch restarts the node, an older build may take over, which would end
// the trial.
func (r *Runner) canTry(previous manifest.Ref) bool {
	if unreleased(previous) || r.IsSelf() || r.cfg.Name == fleetconfig.Component || r.node.Swarm.View() == nil {
		return false
	}
	script, ok := r.cfg.Installer.(*install.Script)
	return !ok || !script.Capabilities().Reboot
}

// revertAtOnce ends an update, or returns to the previous slot without a trial. was is the state in which the
// robot has accepted the rollback.
func (r *Runner) revertAtOnce(ctx context.Context, m *assign.Manual, was *Snapshot) (err error) {
	back := update.Back{Reason: m.Reason, ByHand: true}
	if m.Local {
		if m.To != was.Committed { // or Back would only cancel the preparation of the same rollback
			if err := r.Dispatch(ctx, update.Unwanted{}); err != nil {
				return err
			}
		}
		return r.Dispatch(ctx, back)
	}
	if m.To != was.Committed {
		if err := r.quiesceForRollback(ctx); err != nil {
			return err
		}
		defer func() {
			if err != nil && !r.remote.quiesced.Load() { // otherwise the post-revert hooks end the quiesce
				r.EndRestart(ctx)
			}
		}()
	}
	var refusal error
	if err := r.dispatchRemote(ctx, control.Rollback, func() update.Event {
		if s := r.Status(); s.Committed != was.Committed || s.Before != was.Before || s.Release != was.Release {
			refusal = ErrSwitching
			return update.Tick{}
		}
		return back
	}); err != nil {
		return err
	}
	return refusal
}

// quiesceForRollback runs the hooks that precede a remote rollback, unless a remote stop has run them.
func (r *Runner) quiesceForRollback(ctx context.Context) (err error) {
	if r.remote.quiesced.Load() {
		return nil
	}
	if err = r.PrepareRestart(ctx); err != nil {
		err = fmt.Errorf("%w: %w", ErrHook, err)
	} else if err = r.checkDriver(ctx); err == nil { // again, because hooks can take minutes
		err = r.checkRemote(control.Rollback)
	}
	if err != nil {
		r.EndRestart(ctx)
	}
	return err
}

// switchBack passes a manual rollback to package assign, and waits until its trial has begun. It withdraws the
// rollback at the first obstacle, or after a trial's deadline without progress.
func (r *Runner) switchBack(ctx context.Context, manual *assign.Manual) error {
	m := &manualRequest{Manual: manual, failed: make(chan error, 1)}
	if !r.manual.CompareAndSwap(nil, m) {
		return ErrBusy
	}
	defer r.Reconcile()
	defer r.manual.CompareAndSwap(m, nil)
	r.manualBegan.Wake()
	r.Reconcile()

	_, limit := r.TrialTimes()
	last, movedAt := r.Status(), time.Now()
	var obstacle error
	if err := async.Poll(ctx, stopPollInterval, func() bool {
		s := r.Status()
		if s.Phase != last.Phase || s.Progress != last.Progress {
			last, movedAt = s, time.Now()
		}
		if obstacle = r.obstacleTo(m, &s); obstacle == nil && time.Since(movedAt) > limit {
			obstacle = fmt.Errorf("%s has made no progress for %s in phase %s", m.To.Version, limit, s.Phase)
		}
		return obstacle != nil || r.manual.Load() != m
	}); err != nil {
		obstacle = err
	} else if obstacle == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	began := false
	if err := r.Dispatch(ctx, decision{decide: func() update.Event {
		if began = !r.manual.CompareAndSwap(m, nil); began {
			return update.Tick{}
		}
		return update.Unwanted{}
	}}); err != nil || !began {
		return obstacle
	}
	return nil
}

// obstacleTo returns what keeps a manual rollback from its switch, or nil while it proceeds.
func (r *Runner) obstacleTo(m *manualRequest, s *Snapshot) error {
	switch {
	case len(m.failed) > 0:
		return <-m.failed
	case s.Release != m.To || s.Phase < member.Fetching || s.Phase > member.Staged:
	case s.record.Result == member.Deferred:
		return fmt.Errorf("cannot prepare %s: %s", m.To.Version, cause.DescribeRobot(s.Cause))
	case s.Phase == member.Staged && !m.Local:
		return r.checkRemote(control.Rollback)
	}
	return nil
}

// armManual is like arm, for a manual rollback. The person's request takes the place of a voter's permission.
func (r *Runner) armManual(ctx context.Context, m *manualRequest, a update.Arm) update.Event {
	if !m.Local {
		if err := r.quiesceForRollback(ctx); err != nil {
			m.fail(err)
			return update.Refused{Op: a.Op, Reason: err.Error()}
		}
	}
	return update.Granted{Op: a.Op}
}

// manualFor returns the manual rollback to a release if that is before its switch, and otherwise nil.
func (r *Runner) manualFor(release manifest.Ref) *manualRequest {
	if m := r.manual.Load(); m != nil && m.To == release {
		return m
	}
	return nil
}

// AwaitTrial waits for the trial of a manual rollback from a release, if one is in progress. It returns nil if the
// robot has left that release.
func (r *Runner) AwaitTrial(ctx context.Context, from manifest.Ref) error {
	var s Snapshot
	if err := async.Poll(ctx, stopPollInterval, func() bool {
		s = r.Status()
		return !s.record.OnManualTrial() || s.StopCause.Code.ManualStop() && !s.busy
	}); err != nil {
		return fmt.Errorf("the trial is still in progress: %w", err)
	}
	switch {
	case s.record.OnManualTrial():
		return ErrTrialPaused
	case s.Committed == from:
		return fmt.Errorf("%s; the robot keeps %s", cause.DescribeRobot(s.Cause), from.Version)
	}
	return nil
}
