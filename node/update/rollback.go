package update

import (
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// revert starts a rollback to the committed slot. Every rollback starts here, whether its cause is
// a failed probe, an order, a manual request, a crash loop or a restart.
func (u *Updater) revert(reason cause.Cause, result member.Result) {
	if u.rec.OnManualTrial() {
		reason, result = u.failManualTrial(reason), member.Unknown
	}
	if result == member.Failed && u.doubt && !u.forced {
		result, reason = member.Deferred, u.excuse(reason)
	}
	if result == member.Failed {
		u.recordFailure(u.rec.Target.Digest)
	}
	u.rec.Result = result
	u.actTries, u.actAt, u.stuck, u.charged = 0, u.now, false, bootCharge{}
	u.watch, u.retry = failureWatch{}, Retry{}
	u.move(member.Reverting, reason)
}

// onBack handles a rollback request by undoing one step. Depending on the phase, it abandons a
// preparation, rolls back a trial, or returns from the committed release to the previous release.
func (u *Updater) onBack(e Back) {
	reason, result := cause.Text(e.Reason), member.Unknown
	if e.ByHand {
		reason, result, u.forced = cause.Cause{Code: cause.ManualRollback, Detail: e.Reason}, member.Failed, true
		defer func() { u.rec.Retries, u.retryAt = retriesOver, noTime }() // afterwards, or the trial would look manual
	} else { // the rollback order supersedes what was wanted
		u.want, u.wanted, u.retryAt = Wanted{}, false, noTime
	}
	switch {
	case preparing(u.rec.Phase):
		if e.ByHand {
			u.recordFailure(u.rec.Target.Digest)
			u.rec.Result = member.Failed
		}
		u.abandon(reason)
	case u.rec.Phase == member.Trial:
		u.revert(reason, result)
	case u.rec.Phase != member.Reverting:
		if e.OrEmpty && (e.SkipPrevious || u.previous().IsZero()) && u.rec.HasCommitted && u.rec.Slots[u.rec.Committed].Release != Packaged {
			u.rec.Slots[u.rec.Committed.Other()] = SlotRecord{Release: Packaged, State: Whole, Good: true}
		}
		if !u.fallBack(reason, result) {
			u.forced = false
			u.setReason(cause.Cause{Code: cause.NoPreviousRelease, Detail: e.Reason})
		}
	}
}

// previous returns the release in the uncommitted slot, provided that the slot is intact and the
// release was committed earlier. Otherwise it returns the zero value.
func (u *Updater) previous() manifest.Ref {
	if s := u.rec.Slots[u.rec.Committed.Other()]; u.rec.HasCommitted && s.State == Whole && s.Good {
		return s.Release
	}
	return manifest.Ref{}
}

// fallBack rolls back from the committed slot to the previous release. It returns false if there is
// no previous release.
func (u *Updater) fallBack(reason cause.Cause, result member.Result) bool {
	if u.previous().IsZero() {
		return false
	}
	other := u.rec.Committed.Other()
	if preparing(u.rec.Phase) {
		u.cancelPrep()
	}
	from := u.rec.Committed
	u.rec.Into, u.rec.Target = from, u.rec.Slots[from].Release
	u.rec.Slots[from].Good = false // returning to it requires a new trial
	u.rec.Committed = other
	u.rec.Attempts, u.rec.Boots = 0, 0
	u.lateEnd, u.exits = noTime, nil
	u.unmark()
	u.revert(reason, result)
	return true
}

// runRollback executes a rollback, retrying until it succeeds. If the link cannot be pointed back
// at the committed slot, every second attempt starts that slot directly, without changing the link.
func (u *Updater) runRollback() {
	if u.act != actNone || u.now.Before(u.actAt) {
		return
	}
	if u.up && u.closed && u.gate.Hold && !u.forced {
		return
	}
	u.forced = false
	switch {
	case !u.rec.HasCommitted:
		u.stop()
	case u.stuck && !u.stopped():
		u.startPayload(u.rec.Committed)
	default:
		u.switchTo(u.rec.Committed, true)
	}
}
