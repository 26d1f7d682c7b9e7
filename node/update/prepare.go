package update

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// onWanted stores the wanted release. The advance method later compares that release with the
// current state.
func (u *Updater) onWanted(w Wanted) {
	w.MinHealthy = cmp.Or(w.MinHealthy, DefaultMinHealthy)
	w.HealthyDeadline = cmp.Or(w.HealthyDeadline, DefaultHealthyDeadline)
	if w.ByHand { // the release that it leaves must not seem to have failed before the rollout that installed it
		w.Rollout = max(w.Rollout, u.rec.Rollout)
	}
	if u.wanted && (w.Release.Digest != u.want.Release.Digest || w.Paired && !u.want.Paired) {
		u.prepTries, u.prepAt = 0, u.saveRetryAt
	}
	if u.rec.Phase == member.Staged && w.MayArm && !u.want.MayArm { // a new turn ends a deferral
		u.prepAt, u.rec.Result = u.saveRetryAt, member.Unknown
	}
	u.want, u.wanted = w, true
	switch r := &u.rec; {
	case r.Phase != member.Trial:
	case r.HasCommitted && w.Release.Digest == r.Slots[r.Committed].Release.Digest:
		u.revert(textf("the swarm returned to %s", w.Release), member.Unknown)
	case w.Replaces != 0 && w.Replaces == r.Rollout && r.Kind == Rollout && w.Release != r.Target && u.healthyAt.IsZero():
		u.revert(textf("replaced by %s before it was healthy", w.Release.Version), member.Unknown)
	}
}

// onUnwanted abandons a preparation or rolls back a trial.
func (u *Updater) onUnwanted(e Unwanted) {
	u.want, u.wanted, u.retryAt = Wanted{}, false, noTime
	switch {
	case preparing(u.rec.Phase):
		u.abandon(cause.Text(e.Reason))
	case u.rec.Phase == member.Trial:
		u.revert(cause.Text(e.Reason), member.Unknown)
	}
}

// maybeBegin starts an update if the wanted release is not the committed one.
func (u *Updater) maybeBegin() {
	w := &u.want
	settled := u.durable.Phase != member.Trial && u.durable.Phase != member.Reverting
	if !u.wanted || !settled || u.unsaved || u.act != actNone || u.now.Before(u.prepAt) || w.Release.IsZero() {
		return
	}
	if u.rec.HasCommitted && u.rec.Slots[u.rec.Committed].Release.Digest == w.Release.Digest {
		u.acknowledge(w)
		return
	}
	if w.Variant == nil {
		return
	}
	if w.ByHand {
		u.beginManual(w)
		return
	}
	if u.unchanged(w.Variant) && !w.Paired && !w.Unconfigured && !w.Modified {
		if w.MayArm {
			u.commitInPlace(w)
		}
		return
	}
	if u.bans(w) && !u.retries(w) || u.doubted.delays(u.now, w.Release.Digest) {
		return
	}
	if w.Release.Digest != u.rec.Target.Digest || w.Rollout != u.rec.Rollout || u.rec.RolledBackByHand() {
		u.rec.Attempts, u.rec.Transitions, u.rec.Retries = MaxAttempts, 0, 0
	}
	u.begin(w)
}

// bans reports whether an earlier failure of w's release forbids another trial. A later rollout of that release
// is a reason to try it again. So is a rollback, if the robot has committed the release that it leaves after the failure.
func (u *Updater) bans(w *Wanted) bool {
	switch {
	case w.Kind == Revert && u.rec.Phase == member.Committed && u.rec.Into == u.rec.Committed:
		return false
	case w.Unrelated:
		return u.failedBefore(w.Release.Digest, 0)
	}
	return u.failedBefore(w.Release.Digest, w.Rollout)
}

// acknowledge handles a later rollout whose release is already committed on this robot. It records
// that rollout as successful here. If the robot had rolled back from another release, this clears
// that failure.
func (u *Updater) acknowledge(w *Wanted) {
	if w.Rollout <= u.rec.Rollout || u.rec.Phase == member.Committed {
		return
	}
	u.rec.Rollout, u.rec.Kind, u.rec.Target, u.rec.Into = w.Rollout, w.Kind, w.Release, u.rec.Committed
	u.rec.Result = member.Good
	u.move(member.Committed, cause.Cause{})
}

// unchanged reports whether the robot already runs v's image and command under another release.
func (u *Updater) unchanged(v *manifest.Variant) bool {
	s := &u.rec.Slots[u.rec.Committed]
	return u.rec.HasCommitted && u.rec.Current == u.rec.Committed && s.holds(v.Manifest) && s.Driver == v.Driver && slices.Equal(s.Run, v.Run)
}

// commitInPlace commits the wanted release without a switch. It is used when that release has the
// same image and command as the running release. Nothing restarts, so no permission is needed.
func (u *Updater) commitInPlace(w *Wanted) {
	s := &u.rec.Slots[u.rec.Committed]
	s.Release, s.Variant = w.Release, w.Variant.Name
	u.rec.Rollout, u.rec.Kind, u.rec.Target, u.rec.Into = w.Rollout, w.Kind, w.Release, u.rec.Committed
	u.rec.Result = member.Good
	u.unmark()
	u.move(member.Committed, cause.Cause{})
}

// begin selects the slot and starts the update. An image that is already complete in the slot is
// only verified. Any other image is downloaded.
func (u *Updater) begin(w *Wanted) {
	into := u.rec.Spare(w.Variant.Manifest)
	s := u.rec.Slots[into]
	again := s.holds(w.Variant.Manifest) && s.State != Empty
	if !again && !u.countTransition() {
		u.giveUp()
		return
	}
	u.rec.Into, u.rec.Target, u.retryAt = into, w.Release, noTime
	u.copySettings(w)
	content := SlotRecord{
		Release: w.Release, Variant: w.Variant.Name, Manifest: w.Variant.Manifest, State: Dirty,
		Run: w.Variant.Run, Driver: w.Variant.Driver,
	}
	next := member.Fetching
	if again && s.State == Whole {
		content.State, next = Whole, member.Staging
		content.Good = s.Good && s.Release.Digest == w.Release.Digest
	}
	u.rec.Slots[into] = content
	u.rec.Result, u.progress, u.prepTries, u.turnTries = member.Unknown, 0, 0, 0
	u.move(next, cause.Cause{})
}

// copySettings copies the rollout ID, kind and trial settings from w into the record.
func (u *Updater) copySettings(w *Wanted) {
	u.rec.Rollout, u.rec.Kind = w.Rollout, w.Kind
	u.rec.MinHealthy, u.rec.HealthyDeadline = roundUp(w.MinHealthy), roundUp(w.HealthyDeadline)
}

func roundUp(d time.Duration) uint32 { return uint32((d + time.Second - 1) / time.Second) }

// prepare advances the update through its phases up to Armed, as far as the swarm's order and the
// robot's update lock allow.
func (u *Updater) prepare() {
	w := &u.want
	if !u.wanted || w.Variant == nil || w.Release.Digest != u.rec.Target.Digest ||
		!u.rec.Slots[u.rec.Into].holds(w.Variant.Manifest) {
		u.abandon(cause.Cause{})
		return
	}
	u.copySettings(w)
	switch u.rec.Phase {
	case member.Fetching:
		if u.idlePrep() {
			u.emit(Fetch{Op: u.startPrep(prepFetch), Slot: u.rec.Into, Release: w.Release, Variant: *w.Variant})
		}
	case member.Fetched:
		u.rec.Phase = member.Staging
	case member.Staging:
		if u.idlePrep() && !w.Unconfigured {
			u.emit(Stage{Op: u.startPrep(prepStage), Slot: u.rec.Into, Content: u.rec.Slots[u.rec.Into]})
		}
	case member.Staged:
		if u.mayArm(w) && u.act == actNone && u.idlePrep() {
			u.arm(w)
		}
	case member.Armed:
		if !u.mayArm(w) || u.prep != prepArm {
			u.prep, u.rec.Phase = prepNone, member.Staged
		}
	}
}

// mayArm reports whether the order, the dependencies, the update window, the gate and a manual stop
// all allow a switch.
func (u *Updater) mayArm(w *Wanted) bool {
	return w.MayArm && w.Waits == "" && !w.Unconfigured && w.Window == "" && (!u.closed && !u.stopped() || u.isExempt(w))
}

func (u *Updater) idlePrep() bool { return u.prep == prepNone && !u.now.Before(u.prepAt) }

func (u *Updater) startPrep(p prep) uint32 {
	u.prep, u.prepOp = p, u.nextOp()
	return u.prepOp
}

// arm requests permission to switch, and saves the Armed phase in the record. After a restart, that
// phase shows that the link to the active slot has not been switched yet.
func (u *Updater) arm(w *Wanted) {
	if u.rec.Attempts == 0 {
		u.recordFailure(u.rec.Target.Digest)
		u.rec.Result = member.Failed
		u.abandon(textf("started %d times without passing the trial", MaxAttempts))
		if w.Kind == Revert { // the target may never have run, and the running release must go
			u.markFailing()
		}
		return
	}
	u.move(member.Armed, cause.Cause{})
	u.rec.Result = member.Unknown
	u.emit(Arm{Op: u.startPrep(prepArm), Slot: u.rec.Into, Release: w.Release, Kind: w.Kind, Rollout: w.Rollout})
}

// stageFailed handles a failure to stage an image. If the image is damaged, it is downloaded again.
// If the error is temporary, staging is retried. Any other error marks the release as failed after
// maxStageFailures failures.
func (u *Updater) stageFailed(e StageFailed) {
	switch {
	case e.Damaged && u.countTransition():
		u.rec.Slots[u.rec.Into].State = Dirty
		u.rec.Slots[u.rec.Into].Good = false
		u.move(member.Fetching, eventCause(e.Code, e.Err))
	case e.Damaged:
		u.giveUp()
	case e.Later:
		u.deferPrep(eventCause(e.Code, e.Err))
	default:
		u.deferPrep(eventCause(e.Code, e.Err))
		if u.prepTries >= maxStageFailures {
			u.recordFailure(u.rec.Target.Digest)
			u.abandon(cause.Text("did not install: " + e.Err))
			u.rec.Phase, u.rec.Result = member.Reverted, member.Failed
		}
	}
}

// giveUp ends an update that has reached the MaxTransitions limit. The release is not reported as
// failed, but the same rollout does not install it again.
func (u *Updater) giveUp() {
	u.recordFailure(u.want.Release.Digest)
	u.abandon(textf("gave up on %s after %d state changes", u.want.Release.Version, MaxTransitions))
	u.rec.Result = member.Deferred
}

// abandon cancels the update that is being prepared. The slot keeps its contents.
func (u *Updater) abandon(reason cause.Cause) {
	failed := u.rec.Result == member.Failed
	u.cancelPrep()
	u.prepTries, u.prepAt = 0, u.saveRetryAt
	u.move(u.idlePhase(), reason)
	switch {
	case failed:
		u.rec.Phase = member.Reverted
	case u.rec.HasCommitted:
		u.rec.Result = member.Good
	default:
		u.rec.Result = member.Unknown
	}
}

func (u *Updater) cancelPrep() {
	if u.prep == prepFetch {
		u.emit(CancelFetch{u.prepOp})
	}
	u.prep, u.progress = prepNone, 0
}

// idlePhase returns the phase of a robot with no update in progress.
func (u *Updater) idlePhase() Phase {
	if u.rec.HasCommitted {
		return member.Committed
	}
	return member.Idle
}

// recordFailure prevents the current rollout from installing release d on this robot again.
func (u *Updater) recordFailure(d manifest.Digest) {
	if d.IsZero() {
		return
	}
	u.forgetFailure(d)
	kept := u.rec.Failed
	if len(kept) >= MaxFailed {
		kept = kept[len(kept)-MaxFailed+1:]
	}
	u.rec.Failed = append(kept, Failure{Release: d, Rollout: u.rec.Rollout})
}

// forgetFailure removes release d from the record's failures. It copies the list, which saved records
// share.
func (u *Updater) forgetFailure(d manifest.Digest) {
	u.rec.Failed = slices.DeleteFunc(slices.Clone(u.rec.Failed), func(f Failure) bool { return f.Release == d })
}
