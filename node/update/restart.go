package update

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

// restarted reconciles the saved record with the state that the driver found after a restart, and
// resumes. The link to the active slot shows which slot was activated last, but the record
// determines which slot may run.
func (u *Updater) restarted(e Restarted) {
	if u.began {
		return
	}
	u.began = true
	if e.Lost {
		u.rebuildRecord(e)
	}
	r := &u.rec
	if e.Linked {
		r.Current = e.Link
	} else if r.HasCommitted {
		r.Current = r.Committed.Other() // make supervise set the link
	}
	u.marked = e.Marked && r.HasCommitted && e.Mark == r.Committed
	u.up, u.upAt, u.stoppedBy = e.Running && e.Linked && e.Slot == e.Link, u.now, frozenCause("", e.Stopped)
	if r.LateLeft > uint32(lateSave/time.Second) {
		u.lateEnd = u.now.Add(time.Duration(r.LateLeft)*time.Second - lateSave)
	}
	switch {
	case preparing(r.Phase):
		// Verify the slot again once the newest order wants it. The disk may have lost unsynced
		// data, and the order may have changed.
		u.abandon(cause.Cause{})
	case r.Phase == member.Trial:
		u.resumeTrial(e)
	case r.Phase == member.Reverting && u.up && r.HasCommitted && r.Current == r.Committed:
		u.finishRollback()
	}
	u.restoreCommitted(e)
}

// rebuildRecord creates a new record after the record was lost. If the driver has marked a slot as
// committed, that slot becomes the committed slot. Otherwise the slot that the link points to
// becomes the committed slot.
func (u *Updater) rebuildRecord(e Restarted) {
	fresh := NewRecord(u.rec.Component)
	slot := e.Link
	if e.Marked {
		slot = e.Mark
	}
	if e.Linked || e.Marked {
		fresh = Baseline(u.rec.Component, slot, SlotRecord{})
	}
	u.rec, u.save = fresh, true
	u.setReason(cause.Text("the robot's update record was lost"))
}

// resumeTrial continues a trial that a restart of this process interrupted. If the payload is still
// running, the restart does not use up one of the trial's attempts. Every restart shortens the
// remaining trial time by one save interval; see trialSave.
func (u *Updater) resumeTrial(e Restarted) {
	r := &u.rec
	if !e.Linked || e.Link != r.Into {
		if !r.HasCommitted && r.Retries > 0 && r.Retries <= MaxRetries { // the release is not the cause
			r.Retries--
		}
		u.abandon(cause.Text("interrupted before the switch")) // the new slot never started
		return
	}
	left := time.Duration(r.TrialLeft)*time.Second - u.trialSave()
	u.trialEnd, u.save = u.now.Add(max(left, 0)), true
	adopted := u.up && !e.Anew
	switch {
	case u.stopped():
		u.resumed = true
	case adopted && u.countTransition():
		u.charged = bootCharge{steps: 1}
	case adopted:
		u.revert(textf("trial not passed after %d state changes", MaxTransitions), member.Failed)
	case r.Attempts == 0:
		u.revert(textf("started %d times without passing the trial", MaxAttempts), member.Failed)
	case r.Transitions+interruptionSteps > MaxTransitions:
		u.revert(cause.Text("the robot lost power or hung too often during the trial"), member.Failed)
	default:
		r.Attempts--
		r.Transitions += interruptionSteps
		u.charged, u.bootSteps, u.resumed = bootCharge{attempts: 1}, interruptionSteps, true
		if deadline := time.Duration(r.HealthyDeadline) * time.Second; left <= (deadline+u.minHealthy())/2 {
			// The payload may need more time to start than is left. This boot is never refunded, so a
			// release that reboots the machine cleanly cannot renew its deadline for ever.
			u.trialEnd, u.bootSteps = u.now.Add(deadline), 0
		}
		switch {
		case u.up:
		case e.Running: // the link moved, but the old payload is still running
			u.switchTo(r.Into, false)
		default:
			u.startPayload(r.Into)
		}
	}
}

// restoreCommitted runs after a restart, unless a trial or a rollback is in progress. It ensures
// that only the committed slot runs. Within Config.LateWindow after the commit, it also counts a
// new start of the payload towards the CrashLoop limit.
func (u *Updater) restoreCommitted(e Restarted) {
	r := &u.rec
	if r.Phase == member.Trial || r.Phase == member.Reverting {
		return
	}
	if !r.HasCommitted {
		if e.Running {
			u.stop()
		}
		return
	}
	if u.up = u.up && r.Current == r.Committed; u.stopped() || u.up && !e.Anew {
		return
	}
	if u.lateEnd.After(u.now) {
		r.Boots++
		u.charged, u.save = bootCharge{boots: 1}, true
		if r.Boots >= CrashLoop {
			r.Boots = 0
			u.crashLoop(fmt.Sprintf("%d failed boots", CrashLoop))
		}
	}
	if r.Phase != member.Reverting && !u.up && (e.Running || r.Current != r.Committed) {
		u.switchTo(r.Committed, true)
	}
}
