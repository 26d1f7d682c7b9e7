package update

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

// beginTrial switches to the target release and starts its trial. The attempt counter is
// decremented on disk before the old payload is stopped.
func (u *Updater) beginTrial() {
	if !u.countTransition() {
		u.giveUp()
		return
	}
	u.rec.Attempts--
	u.charged, u.bootSteps, u.crashed = bootCharge{attempts: 1}, 0, false
	u.move(member.Trial, cause.Cause{})
	if u.want.ByHand {
		u.markManualTrial()
	}
	u.trialEnd = u.now.Add(time.Duration(u.rec.HealthyDeadline) * time.Second)
	u.restarts, u.resumed, u.unswitched, u.healthyAt, u.watch = 0, false, false, noTime, failureWatch{}
	u.switchTo(u.rec.Into, false)
}

// checkTrial commits or rolls back a trial once its outcome is known.
func (u *Updater) checkTrial() {
	if u.act != actNone || u.stopped() || u.ended != nil {
		return
	}
	if !u.up || u.unswitched {
		u.restartTrial()
		return
	}
	healthy := !u.healthyAt.IsZero() && !u.now.Before(u.commitTime())
	switch {
	case healthy && u.now.Before(u.saveRetryAt): // keep running, and commit once the record can be saved
	case healthy:
		u.commit()
	case !u.now.Before(u.trialEnd):
		u.revert(textf("did not stay healthy for %v within the deadline of %v", u.minHealthy(),
			time.Duration(u.rec.HealthyDeadline)*time.Second), member.Failed)
	}
}

// SetUntested states whether the trial runs a combination of a release and settings that has never passed
// a trial on this robot. The trial then has its full length, whatever Wanted.KnownGood says, and lasts at
// least 30 seconds if its deadline allows.
func (u *Updater) SetUntested(untested bool) { u.untested = untested }

// commitTime returns when the trial passes if the payload stays healthy, or zero if it is not healthy.
func (u *Updater) commitTime() time.Time {
	if u.healthyAt.IsZero() {
		return noTime
	}
	full := u.healthyAt.Add(u.minHealthy())
	if least := earlier(u.healthyAt.Add(untestedTrial), u.trialEnd); u.untested && least.After(full) {
		return least
	}
	if w := &u.want; w.KnownGood && !u.untested && w.Kind == Revert && w.Release.Digest == u.rec.Target.Digest {
		return earlier(full, u.upAt.Add(shortTrial))
	}
	return full
}

// restartTrial starts the payload of the release on trial. This is needed if an earlier start was
// not possible, or if the payload was started externally from the other slot. It repeats a switch that
// has failed, because a start alone does not move the link.
func (u *Updater) restartTrial() {
	switch {
	case u.now.Before(u.actAt):
	case u.rec.Attempts == 0:
		u.revert(textf("started %d times without passing the trial", MaxAttempts), member.Failed)
	default:
		u.rec.Attempts--
		u.charged.attempts, u.save = 1, true
		u.launchTrial()
	}
}

// commit makes the target the committed release, which later updates roll back to.
func (u *Updater) commit() {
	r := &u.rec
	from, manual, reason := r.Committed, r.OnManualTrial(), u.RecordCause()
	r.Committed, r.HasCommitted, r.Current = r.Into, true, r.Into
	r.Slots[r.Into].Good = true
	r.Attempts, r.Transitions, r.Retries, r.Boots, r.Result = 0, 0, 0, 0, member.Good
	u.charged, u.crashed = bootCharge{}, false
	u.forgetFailure(r.Target.Digest)
	u.lateEnd = u.now.Add(u.cfg.LateWindow)
	if r.Kind == Revert { // the other slot holds a blocked release, so a crash loop must not fall back
		u.lateEnd = noTime
	}
	u.upAt, u.healthyAt, u.exits, u.actTries, u.retry = u.now, u.now, nil, 0, Retry{}
	u.unmark()
	u.move(member.Committed, cause.Cause{})
	if manual {
		u.passManualTrial(from, reason)
	}
}

// onProbe tracks healthy time, and rolls back a trial on a failed probe.
func (u *Updater) onProbe(e Probe) {
	if u.act != actNone || !u.up {
		return // the payload was starting or stopping
	}
	u.watchProbe(e)
	switch {
	case e.OK && u.healthyAt.IsZero():
		u.healthyAt = u.now
	case e.OK:
	default:
		u.healthyAt, u.healthyFor = time.Time{}, 0
		u.failures = bump(u.failures)
		if u.rec.Phase == member.Trial {
			u.revert(cause.Text(e.Reason), member.Failed)
		}
	}
}

// exitedOnTrial restarts the payload if that is allowed, and rolls back otherwise.
func (u *Updater) exitedOnTrial(e PayloadExited) {
	if u.restarts >= u.cfg.TrialRestarts || u.rec.Attempts == 0 || u.now.Before(u.saveRetryAt) {
		u.revert(cause.Cause{Code: cause.ProgramExited, Detail: e.Reason}, member.Failed)
		return
	}
	u.restarts++
	u.rec.Attempts--
	u.save = true
	if !e.Again {
		u.launchTrial()
	}
}

func (u *Updater) launchTrial() {
	if u.unswitched {
		u.switchTo(u.rec.Into, false)
	} else {
		u.startPayload(u.rec.Into)
	}
}

func bump(n uint16) uint16 {
	if n == 1<<16-1 {
		return n
	}
	return n + 1
}

// A bootCharge records how one start of the payload has changed the boot counters. A start during a
// trial uses up one attempt, and a restart of only this process counts as a transition. A start
// after the commit counts as one boot towards the CrashLoop limit. The counters are saved before
// the start, so later boots can detect a release that crashes the machine before its health is
// known.
//
// The charge is refunded (the counters are restored) once the payload has been healthy briefly, and
// on a clean shutdown. Robots are routinely switched off or lose power, so that alone is no sign of
// a bad release. There is no refund after the payload has crashed.
type bootCharge struct {
	attempts uint8
	steps    uint16
	boots    uint8
}

const (
	minRefundDelay = 5 * time.Second
	maxRefundDelay = 30 * time.Second
)

// refundDelay returns how long a payload (the component's program) must be healthy before its start
// no longer counts against the boot counters; see bootCharge. The delay is short, because a release
// that hangs the machine usually does so right after starting. During a trial it is minimal, because
// interruptionSteps catches later hangs.
func (u *Updater) refundDelay() time.Duration {
	if u.rec.Phase == member.Trial {
		return minRefundDelay
	}
	return min(max(u.minHealthy()/4, minRefundDelay), maxRefundDelay)
}

// refundAt returns when the payload's last start will be removed from the boot counters (see
// bootCharge), or zero if no such refund is pending.
func (u *Updater) refundAt() time.Time {
	if u.charged == (bootCharge{}) || !u.up || u.healthyAt.IsZero() {
		return noTime
	}
	return u.healthyAt.Add(u.refundDelay())
}

// refund undoes the changes that the payload's last start made to the boot counters; see
// bootCharge.
func (u *Updater) refund() {
	if u.charged == (bootCharge{}) {
		return
	}
	r := &u.rec
	if r.Phase == member.Trial {
		r.Attempts = min(r.Attempts+u.charged.attempts, MaxAttempts)
		r.Transitions -= min(r.Transitions, u.charged.steps)
	}
	r.Boots -= min(r.Boots, u.charged.boots)
	u.charged, u.save = bootCharge{}, true
}

// refundStop is like refund, for a deliberate stop. The machine has not hung, so this boot does not
// count as an interruption of the trial either.
func (u *Updater) refundStop() {
	u.charged.steps += u.bootSteps
	u.bootSteps = 0
	u.refund()
}

// markCrashed records a payload crash. This boot then counts as bad, whatever happens later.
func (u *Updater) markCrashed() {
	if !u.crashed && u.charged.boots == 0 && u.rec.Phase != member.Trial && u.lateEnd.After(u.now) {
		u.rec.Boots++
		u.save = true
	}
	u.charged, u.crashed = bootCharge{}, true
}

// onLeaving handles a clean shutdown of this process, and saves the state for the next process. All
// later events count as part of the shutdown.
func (u *Updater) onLeaving(e Leaving) {
	u.leaving = true
	if !u.began {
		return
	}
	u.creditHealthyTime()
	// The reboot of a switch is part of the attempt. With a refund, a system that does not boot would
	// never run out of attempts.
	if !e.SwitchReboots || u.act != actSwitch {
		u.refundStop()
	}
	u.ended, u.save = nil, true
}

// creditHealthyTime preserves the payload's healthy time across a stop that is not a failure.
// During a trial it reduces the remaining MinHealthy.
func (u *Updater) creditHealthyTime() {
	if u.healthyAt.IsZero() {
		return
	}
	healthy := u.now.Sub(u.healthyAt)
	if u.rec.Phase == member.Trial {
		u.rec.MinHealthy = max(roundUp(u.minHealthy()-healthy), 1)
	} else {
		u.healthyFor += healthy
	}
	u.healthyAt = noTime
}
