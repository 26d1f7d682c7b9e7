package update

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

// The Updater is not the only party that controls a payload. A technician may stop it before
// working on the robot, the system stops it at shutdown, and the robot may be unable to start it
// for reasons unrelated to the release. None of these is a failure.
//
// A payload that was stopped externally stays stopped until it is started externally. Meanwhile an
// update waits before its switch, a trial's clock is paused, and a rollback moves the link without
// starting anything.

// onStopped handles an external stop of the payload.
func (u *Updater) onStopped(e PayloadStopped) {
	u.creditHealthyTime()
	u.refundStop()
	u.stoppedBy, u.up, u.ended, u.save = frozenCause("", e.Reason), false, nil, true
	u.toRestart = false
	if u.rec.Phase == member.Trial {
		u.resumed = true
	}
}

// onStarted handles an external start of the payload.
func (u *Updater) onStarted(e PayloadStarted) {
	u.creditHealthyTime()
	u.stoppedBy, u.blocked, u.toStop, u.ended, u.actAt = cause.Cause{}, cause.Cause{}, false, nil, u.now
	if u.act != actNone {
		return
	}
	if _, may := u.allowedSlot(); !may {
		u.stop()
		return
	}
	u.up, u.upAt, u.healthyAt = e.Slot == u.rec.Current, u.now, noTime
	if u.up {
		u.chargeExternalStart()
	}
}

// chargeExternalStart updates the boot counters for a start of the payload that the Updater did not
// initiate. During a trial, the start uses up one attempt. Within Config.LateWindow after a commit,
// the start counts as one boot towards the CrashLoop limit.
func (u *Updater) chargeExternalStart() {
	switch {
	case u.charged != (bootCharge{}) || u.crashed:
		return
	case u.rec.Phase == member.Trial && u.rec.Attempts > 0:
		u.rec.Attempts--
		u.charged.attempts = 1
	case u.rec.Phase != member.Trial && u.lateEnd.After(u.now):
		u.rec.Boots++
		u.charged.boots = 1
	default:
		return
	}
	u.save = true
}

// block records that the robot cannot start the payload, and schedules a retry.
func (u *Updater) block(reason cause.Cause) {
	u.refund()
	u.blocked, u.up = reason, false
	u.actTries++
	u.actAt = u.now.Add(backoff(u.actTries))
}

// stopped reports whether the payload was stopped externally.
func (u *Updater) stopped() bool { return u.stoppedBy.Code != "" }

// stopCause returns why the payload is stopped or cannot be started. It is zero if the payload is
// running or has failed.
func (u *Updater) stopCause() cause.Cause {
	if u.stopped() {
		return u.stoppedBy
	}
	return u.blocked
}

// pauseTrialClock extends a trial's deadline by the time that its payload has been stopped.
func (u *Updater) pauseTrialClock(now time.Time) {
	if u.rec.Phase == member.Trial && u.act == actNone && u.stopCause().Code != "" && !u.trialEnd.IsZero() {
		u.trialEnd = u.trialEnd.Add(now.Sub(u.now))
	}
}
