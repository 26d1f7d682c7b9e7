package update

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/planted"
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
	u.charged, u.crashed = bootCharge{attempts: 1}, false
	u.move(member.Trial, cause.Cause{})
	u.trialEnd = u.now.Add(time.Duration(u.rec.HealthyDeadline) * time.Second)
	u.restarts, u.resumed, u.healthyAt, u.watch = 0, false, noTime, failureWatch{}
	u.switchTo(u.rec.Into, false)
}

// checkTrial commits or rolls back a trial once its outcome is known.
func (u *Updater) checkTrial() {
	if u.act != actNone || u.stopped() || u.ended != nil {
		return
	}
	if !u.up {
		u.restartTrial()
		return
	}
	healthy := !u.healthyAt.IsZero() && (!u.now.Before(u.commitTime()) || planted.Is("commit-early"))
	switch {
	case healthy && u.now.Before(u.saveRetryAt): // keep running, and commit once the record can be saved
	case healthy:
		u.commit()
	case !u.now.Before(u.trialEnd) && !planted.Is("no-revert"):
		u.revert(textf("did not stay healthy for %v within the deadline of %v", u.minHealthy(),
			time.Duration(u.rec.HealthyDeadline)*time.Second), member.Failed)
	}
}

// commitTime returns when the trial passes if the payload stays healthy, or zero if it is not healthy.
func (u *Updater) commitTime() time.Time {
	if u.healthyAt.IsZero() {
		return noTime
	}
	full := u.healthyAt.Add(u.minHealthy())
	if w := &u.want; w.KnownGood && w.Kind == Revert && w.Release.Digest == u.rec.Target.Digest {
		return earlier(full, u.upAt.Add(shortTrial))
	}
	return full
}

// restartTrial starts the payload of the release on trial. This is needed if an earlier start was
// not possible, or if the payload was started externally from the other slot.
func (u *Updater) restartTrial() {
	switch {
	case u.now.Before(u.actAt):
	case u.rec.Attempts == 0:
		u.revert(textf("started %d times without passing the trial", MaxAttempts), member.Failed)
	default:
		u.rec.Attempts--
		u.charged.attempts, u.save = 1, true
		u.startPayload(u.rec.Into)
	}
}

// commit makes the target the committed release, which later updates roll back to.
func (u *Updater) commit() {
	r := &u.rec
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
		if u.rec.Phase == member.Trial && !planted.Is("no-revert") {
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
		u.startPayload(u.rec.Into)
	}
}

func bump(n uint16) uint16 {
	if n == 1<<16-1 {
		return n
	}
	return n + 1
}
