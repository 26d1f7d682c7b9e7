package update

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// MaxRetries is how often a robot without a committed release retries a failed install of the
	// active release. A robot on which both releases fail then continues with one retry a day.
	MaxRetries = 8
	// firstRetry is the delay before the first retry. Each later delay is four times as long, up to
	// maxRetry. After MaxRetries it is lateRetry.
	firstRetry = time.Minute
	maxRetry   = time.Hour
	lateRetry  = 24 * time.Hour
	// retryDue is the bit of Record.Retries that is set once both releases have failed, until the
	// retry begins. It is saved because a robot is usually switched off for a repair. Older builds
	// reject new fields in a record, but ignore Retries if a release is committed.
	retryDue = 0x80
	// retriesOver is the value of Record.Retries after a manual rollback. It disables automatic retries.
	retriesOver = 255
)

// A release may fail for a local reason, such as an unplugged camera or a full disk. An active
// release is known to work on the rest of the swarm, so the robot retries it with backoff if it has
// nothing that works: after a failed first install, and if the previous release fails too.
//
// A release that is still rolling out is not retried, because its failure must count in the gate. A
// blocked release is never wanted, so it is not retried either.

// retries reports whether the failed release w is due for a retry. If a retry is allowed but not
// due yet, the method schedules it.
func (u *Updater) retries(w *Wanted) bool {
	allowed := w.Kind == CatchUp && u.rec.Retries < MaxRetries // also if another first install was attempted since
	if u.rec.HasCommitted {
		allowed = w.Kind != Rollout && u.isRetryDue() && w.Release.Digest == u.rec.Target.Digest
	}
	if !allowed {
		u.retryAt = noTime
		return false
	}
	tries := u.rec.Retries &^ retryDue
	if u.retryAt.IsZero() { // a restart resets the delay: the downtime is unknown
		u.retryAt = u.now.Add(retryDelay(tries))
	}
	if u.rec.HasCommitted && !u.mayArm(w) { // keep reporting the failure until the retry can proceed
		return false
	}
	if u.now.Before(u.retryAt) {
		if !u.recovered() || u.now.Before(u.earlyRetryAt) {
			return false
		}
		u.earlyRetryAt = u.now.Add(maxRetry) // the previous release works again, which suggests a repair
	}
	u.retryAt, u.rec.Retries = noTime, min(tries+1, MaxRetries)
	u.rec.Attempts, u.rec.Transitions = MaxAttempts, 0
	if u.rec.HasCommitted {
		u.permitRetry(Retry{Release: w.Release.Digest, Reason: "automatic retry"})
	}
	return true
}

// isRetryDue reports whether both releases have failed since the last retry.
func (u *Updater) isRetryDue() bool {
	return u.rec.Retries&retryDue != 0 && u.rec.Retries != retriesOver
}

// RolledBackByHand reports whether the last update ended with a manual rollback.
func (r *Record) RolledBackByHand() bool { return r.Retries == retriesOver }

// onRetry handles a request to retry a release. It does nothing if that release has not failed, or
// during an update.
func (u *Updater) onRetry(e Retry) {
	u.doubted.until = noTime
	if !u.failedBefore(e.Release, 0) || preparing(u.rec.Phase) || u.rec.Phase == member.Trial {
		return
	}
	u.rec.Attempts, u.rec.Transitions, u.rec.Retries, u.retryAt = MaxAttempts, 0, 0, noTime
	u.permitRetry(e)
}

// permitRetry removes a failure from the record. The update then proceeds like any other, also after
// a restart.
func (u *Updater) permitRetry(e Retry) {
	u.forgetFailure(e.Release)
	if s := &u.rec.Slots[u.rec.Committed.Other()]; s.Release.Digest == e.Release {
		s.Good = false // it must pass a full trial again
	}
	u.retry, u.save = e, true
}

// retryDelay returns the delay after the given number of retries.
func retryDelay(tries uint8) time.Duration {
	if tries >= MaxRetries {
		return lateRetry
	}
	return min(firstRetry<<(2*tries), maxRetry)
}

// withRetry adds the state of a retry to c, which is the cause of s.
func (u *Updater) withRetry(s *Status, c cause.Cause) cause.Cause {
	switch {
	case c.Code == "" && s.Release.Digest == u.retry.Release && (preparing(s.Phase) || s.Phase == member.Trial):
		return cause.Text(oneLine(u.retry.Reason))
	case u.rec.HasCommitted && !u.retryAt.IsZero() && u.rolledBackFailure():
		c.Retry = "retry in " + formatDelay(retryDelay(u.rec.Retries&^retryDue))
	case u.rec.HasCommitted:
	case !u.retryAt.IsZero():
		c.Retry = fmt.Sprintf("retry %d/%d in %s", u.rec.Retries+1, MaxRetries, formatDelay(retryDelay(u.rec.Retries)))
	case u.rec.Retries == MaxRetries && u.rec.Phase == member.Reverted && u.rec.Result == member.Failed:
		c.Retry = fmt.Sprintf("%d retries failed", MaxRetries)
	}
	if c.Code == "" {
		return cause.Text(c.Retry)
	}
	return c
}

// formatDelay formats d in whole minutes, such as "4m", or in hours if it is longer than one.
func formatDelay(d time.Duration) string {
	if d > time.Hour {
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return fmt.Sprintf("%dm", d/time.Minute)
}
