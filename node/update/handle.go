package update

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

// handle applies e to the state. The advance method then decides on the actions.
func (u *Updater) handle(e Event) {
	switch e := e.(type) {
	case Restarted:
		u.restarted(e)
	case Wanted:
		u.onWanted(e)
	case Unwanted:
		u.onUnwanted(e)
	case Back:
		u.onBack(e)
	case Retry:
		u.onRetry(e)
	case TurnEnded:
		if u.rec.Phase == member.Staged && e.Op == u.prepOp && u.turnTries > 0 {
			u.prepAt = u.saveRetryAt
		}
	case Progress:
		if u.prep == prepFetch && e.Op == u.prepOp {
			u.progress = min(e.Permille, 1000)
		}
	case FetchDone, FetchFailed, StageDone, StageFailed, Granted, Refused:
		u.onPrepared(e)
	case GateClosed:
		u.gate, u.closed = e, true
	case GateOpen:
		if u.closed && u.rec.Phase == member.Staged { // the gate may close again before a backoff ends
			u.prepAt = u.saveRetryAt
		}
		u.gate, u.closed = GateClosed{}, false
	case Activated:
		u.onActivated(e)
	case ActivateFailed:
		u.onActivateFailed(e)
	case Stopped:
		if u.act == actStop && e.Op == u.actOp {
			u.act, u.up, u.toStop = actNone, false, false
			if u.rec.Phase == member.Reverting && !u.rec.HasCommitted {
				u.move(member.Reverted, u.RecordCause())
			}
		}
	case Probe:
		u.onProbe(e)
	case PayloadExited:
		u.onExited(e)
	case PayloadStopped:
		u.onStopped(e)
	case PayloadStarted:
		u.onStarted(e)
	case StopAsked:
		u.onStopped(PayloadStopped(e))
		u.toStop = true
	case StartAsked:
		u.stoppedBy, u.blocked, u.toStop, u.actAt = cause.Cause{}, cause.Cause{}, false, u.now
	case RestartAsked:
		u.onRestart()
	case Leaving:
		u.onLeaving(e)
	case CommitDone:
		if e.Op == u.markOp {
			u.markOp, u.marked = 0, true
		}
	case CommitFailed:
		if e.Op == u.markOp {
			u.markOp, u.markAt = 0, u.now.Add(maxBackoff)
		}
	case Saved:
		u.durable, u.saveRetryAt, u.unsaved = u.saving, u.now, false
	case SaveFailed:
		u.onSaveFailed(e)
	}
}

// onPrepared handles a response to Fetch, Stage or Arm, unless that operation was abandoned.
func (u *Updater) onPrepared(e Event) {
	answers := func(p prep, op uint32) bool {
		if u.prep != p || u.prepOp != op {
			return false
		}
		u.prep = prepNone
		return true
	}
	switch e := e.(type) {
	case FetchDone:
		if answers(prepFetch, e.Op) {
			u.rec.Phase, u.rec.Result = member.Fetched, member.Unknown
			u.setReason(cause.Cause{})
			u.prepTries, u.prepAt = 0, u.now
		}
	case FetchFailed:
		if answers(prepFetch, e.Op) {
			u.deferPrep(eventCause(e.Code, e.Err))
			if e.Space {
				u.prepAt = u.now.Add(spaceBackoff)
			} else {
				u.suppressDeferral()
			}
		}
	case StageDone:
		if answers(prepStage, e.Op) {
			u.rec.Slots[u.rec.Into].State = Whole
			u.rec.Result = member.Unknown
			u.prepTries, u.prepAt = 0, u.now
			u.move(member.Staged, cause.Cause{})
		}
	case StageFailed:
		if answers(prepStage, e.Op) || e.Damaged && answers(prepArm, e.Op) {
			u.stageFailed(e)
		}
	case Granted:
		if !answers(prepArm, e.Op) {
			break
		}
		if u.act == actNone {
			u.beginTrial()
		} else {
			// The committed payload is being started. The driver could finish that after a switch,
			// and would then stop the new payload. Arm again afterwards.
			u.rec.Phase = member.Staged
		}
	case Refused:
		if answers(prepArm, e.Op) {
			u.rec.Phase = member.Staged
			u.onRefused(e)
		}
	}
}

// deferPrep reports the robot as deferred and schedules a retry with backoff.
func (u *Updater) deferPrep(reason cause.Cause) {
	u.prepTries++
	u.turnTries = 0
	u.prepAt = u.now.Add(backoff(u.prepTries))
	u.rec.Result = member.Deferred
	u.setReason(reason)
}

// suppressDeferral keeps the robot from being reported as deferred after the first few failures to
// prepare an update, because this robot or its peers may have just started. A deferral is costly,
// because the batch continues without the robot. The plan's install deadline still applies.
func (u *Updater) suppressDeferral() {
	if u.prepTries < deferAfter {
		u.rec.Result = member.Unknown
	}
}

// onRefused schedules the next request for permission to switch. Waiting for a turn is not a
// failure: it never defers the robot, and does not lengthen the backoff after a later error.
func (u *Updater) onRefused(e Refused) {
	if !e.Turn {
		u.deferPrep(eventCause(e.Code, e.Reason))
		u.suppressDeferral()
		return
	}
	u.turnTries++
	u.prepTries, u.prepAt = 0, u.now.Add(min(backoff(u.turnTries), turnBackoff))
	if e.Queued {
		u.prepAt = u.now.Add(max(backoff(u.turnTries), turnBackoff))
	}
	u.rec.Result = member.Unknown
	u.setReason(eventCause(e.Code, e.Reason))
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// onSaveFailed handles a failed Save. The driver has not executed the actions that followed the
// Save, so onSaveFailed returns to the state that is on disk and starts nothing new for
// saveBackoff. A rollback continues even though the record cannot be written.
func (u *Updater) onSaveFailed(e SaveFailed) {
	if u.prepOp > u.batchOp {
		u.prep = prepNone
	}
	if u.actOp > u.batchOp {
		u.act = actNone
	}
	if u.markOp > u.batchOp {
		u.markOp = 0
	}
	u.save, u.reportedAs = false, Status{}
	u.saveRetryAt = u.now.Add(saveBackoff)
	u.saveAt, u.prepAt, u.unsaved = u.saveRetryAt, u.saveRetryAt, true
	reason := cause.Text("cannot write the record: " + e.Err)
	was, disk := u.rec.Phase, u.durable.Phase
	committed := was == member.Committed || was == member.Reverted && u.durable.OnManualTrial()
	switch {
	case was == member.Trial && disk == member.Trial && u.rec.Attempts < u.durable.Attempts:
		u.revert(reason, member.Deferred) // an unrecorded attempt must not start
	case committed && disk == member.Trial && u.rec.Committed == u.durable.Into: // the commit was not saved
		u.rec, u.lateEnd, u.unsaved = u.durable, noTime, false // still healthy; retry the commit
		u.healthyAt = u.now.Add(-u.minHealthy())
	case preparing(was) || (was == member.Trial && disk != member.Trial):
		u.cancelPrep()
		u.rec = u.durable
		if preparing(u.rec.Phase) {
			u.rec.Phase = u.idlePhase()
		}
		u.rec.Result = member.Deferred
		u.setReason(reason)
		u.save, u.unsaved = false, false
	}
}
