package update

import (
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

// A manual rollback with a trial (Wanted.ByHand) is an update like any other, but ends differently. A record
// cannot gain fields, so Retries marks its trial, and its result is the record that Back leaves.

// OnManualTrial reports whether the release on trial is the target of a manual rollback.
func (r *Record) OnManualTrial() bool { return r.Phase == member.Trial && r.RolledBackByHand() }

// beginManual starts a manual rollback. It switches slots even if both releases have the same image.
func (u *Updater) beginManual(w *Wanted) {
	u.rec.Attempts, u.rec.Transitions = MaxAttempts, 0
	u.begin(w)
}

// isExempt reports whether a manual rollback may switch despite a closed gate or a stopped payload. A stopped
// payload cannot grant a permit, and its next start must not run the release that a person has rejected.
func (u *Updater) isExempt(w *Wanted) bool {
	return w.ByHand && (w.IgnoreGate || u.stopped() && !u.gate.Hold)
}

// markManualTrial records that the trial which is beginning is that of a manual rollback.
func (u *Updater) markManualTrial() {
	u.rec.Retries = retriesOver
	u.setReason(cause.Cause{Code: cause.ManualRollback, Detail: u.want.Reason})
	if u.stopped() { // nothing starts yet
		u.refund()
	}
}

// passManualTrial follows the commit of a manual rollback, which has left the slot from.
func (u *Updater) passManualTrial(from Slot, reason cause.Cause) {
	r := &u.rec
	r.Into, r.Target, r.Slots[from].Good = from, r.Slots[from].Release, false
	r.Retries, r.Result = retriesOver, member.Failed
	u.recordFailure(r.Target.Digest)
	u.want, u.wanted = Wanted{}, false
	u.move(member.Reverted, reason)
}

// failManualTrial drops the request for a manual rollback, and returns the cause to report.
func (u *Updater) failManualTrial(reason cause.Cause) cause.Cause {
	u.want, u.wanted = Wanted{}, false
	return textf("%s did not pass the trial: %s", u.rec.Target.Version, cause.DescribeRobot(reason))
}

// finishRollback ends the phase Reverting. After a failed manual rollback the robot reports its committed
// release again, because a rollout may depend on that report.
func (u *Updater) finishRollback() {
	r := &u.rec
	if r.Kind != Revert || !r.RolledBackByHand() || r.Result == member.Failed {
		u.move(member.Reverted, u.RecordCause())
		return
	}
	r.Into, r.Target, r.Result = r.Committed, r.Slots[r.Committed].Release, member.Good
	u.move(member.Committed, u.RecordCause())
}
