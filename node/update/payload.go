package update

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

var noTime time.Time

func (u *Updater) switchTo(s Slot, back bool) {
	u.act, u.actOp, u.actTo, u.earlyExit, u.ended = actSwitch, u.nextOp(), s, nil, nil
	u.toRestart = false
	u.emit(Switch{Op: u.actOp, To: s, Content: u.rec.Slots[s], Back: back, Still: u.stopped()})
}

func (u *Updater) startPayload(s Slot) {
	u.act, u.actOp, u.actTo, u.earlyExit, u.ended = actStart, u.nextOp(), s, nil, nil
	u.toRestart = false
	u.emit(Start{Op: u.actOp, Slot: s, Content: u.rec.Slots[s]})
}

// supervise keeps the committed payload running, also while an update is being prepared.
func (u *Updater) supervise() {
	if u.act != actNone || u.up || u.ended != nil || u.now.Before(u.actAt) || !u.rec.HasCommitted ||
		u.rec.Phase == member.Trial || u.rec.Phase == member.Reverting {
		return
	}
	switch {
	case u.rec.Current != u.rec.Committed && !(u.stuck && u.rolledBackFailure() && !u.stopped()): // see runRollback
		u.switchTo(u.rec.Committed, true)
	case !u.stopped():
		u.startPayload(u.rec.Committed)
	}
}

// stop emits a Stop action.
func (u *Updater) stop() {
	u.act, u.actOp, u.ended = actStop, u.nextOp(), nil
	u.emit(Stop{u.actOp})
}

// mark emits Commit actions until the driver has recorded which slot is committed.
func (u *Updater) mark() {
	if u.marked || u.markOp != 0 || !u.rec.HasCommitted || u.now.Before(u.markAt) || u.act != actNone ||
		u.rec.Phase == member.Trial || u.rec.Phase == member.Reverting {
		return
	}
	u.markOp = u.nextOp()
	u.emit(Commit{Op: u.markOp, Slot: u.rec.Committed, Content: u.rec.Slots[u.rec.Committed]})
}

// unmark records that the committed slot has changed, so that the mark method sends the driver a
// new Commit action.
func (u *Updater) unmark() { u.marked, u.markOp, u.markAt = false, 0, u.now }

func (u *Updater) onActivated(e Activated) {
	if u.act == actNone || u.act == actStop || e.Op != u.actOp {
		return
	}
	if u.act == actSwitch {
		u.save = u.save || u.rec.Current != u.actTo
		u.rec.Current, u.unswitched = u.actTo, false
	}
	u.act, u.up, u.upAt, u.healthyAt, u.healthyFor, u.blocked = actNone, !u.stopped(), u.now, noTime, 0, cause.Cause{}
	if u.rec.Phase == member.Reverting && u.rec.HasCommitted && u.actTo == u.rec.Committed {
		u.actTries = 0
		u.finishRollback()
	}
	if early := u.earlyExit; early != nil {
		u.earlyExit = nil
		u.onExited(*early)
	}
}

func (u *Updater) onActivateFailed(e ActivateFailed) {
	if u.act == actNone || u.act == actStop || e.Op != u.actOp {
		return
	}
	was := u.act
	u.act, u.earlyExit = actNone, nil
	if u.rec.Phase == member.Trial {
		if e.Later && was == actSwitch && u.rec.Current != u.rec.Into && !u.unswitched {
			u.refund() // the new slot never started
			if u.rec.OnManualTrial() {
				u.abandon(u.failManualTrial(eventCause(e.Code, e.Err)))
				return
			}
			u.move(member.Staged, cause.Cause{})
			u.deferPrep(eventCause(e.Code, e.Err))
			return
		}
		if e.Later || e.Unable {
			u.unswitched = was == actSwitch
			u.block(eventCause(e.Code, e.Err))
			return
		}
		u.up = false
		u.revert(cause.Cause{Code: cause.StartFailed, Detail: e.Err}, member.Failed)
		return
	}
	u.up = u.up && e.Later
	if u.rec.Phase == member.Reverting && u.actTo != u.rec.Committed {
		return // this action began before the rollback, which has not tried to move the link yet
	}
	u.stuck = !e.Later && was == actSwitch
	u.actTries++
	u.actAt = u.now.Add(backoff(u.actTries))
	switch {
	case u.up: // it is still running; only the rollback is delayed
	case e.Later || e.Unable:
		u.blocked = eventCause(e.Code, e.Err)
	case u.rec.Phase != member.Reverting:
		u.countExit("did not start: " + e.Err)
	case was == actStart && u.actTries > failingExits && u.rec.Result == member.Failed:
		// The previous release does not start either. End the rollback, which would otherwise keep
		// other voters waiting and prevent every update. The method supervise keeps trying.
		u.move(member.Reverted, u.RecordCause())
		u.markFailing()
	}
}

// onRestart schedules a restart of the committed payload. Earlier exits no longer count towards a
// crash loop, because the restart is meant to remove their cause.
func (u *Updater) onRestart() {
	if !u.rec.HasCommitted || u.rec.Phase == member.Trial || u.rec.Phase == member.Reverting {
		return
	}
	u.toRestart, u.exits, u.actTries, u.actAt, u.watch = true, nil, 0, u.now, failureWatch{}
}

// restartIfRequested carries out a scheduled restart. It waits while the robot is armed, because
// permission to switch may arrive at any moment.
func (u *Updater) restartIfRequested() {
	switch {
	case !u.toRestart || u.act != actNone || u.rec.Phase == member.Armed:
	case u.rec.Current != u.rec.Committed: // supervise moves the link, and then starts the payload
		u.toRestart = false
	case u.stopped():
		u.switchTo(u.rec.Committed, false)
	default:
		u.startPayload(u.rec.Committed)
	}
}
