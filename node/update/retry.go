package update

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// MaxRetries is how often a robot without a committed release retries a failed install of the
	// active release.
	MaxRetries = 8
	// firstRetry is the delay before the first retry. Each later delay is four times as long, up to
	// maxRetry.
	firstRetry = time.Minute
	maxRetry   = time.Hour
	// retriesOver is the value of Record.Retries after a manual rollback. It disables retries.
	retriesOver = 255
)

// If a robot's first install fails, it has nothing to run until a later rollout includes it. The
// cause may have been local, such as an unplugged camera or a full disk, and an active release is
// known to work on the rest of the swarm. The robot therefore retries with backoff, a bounded
// number of times across restarts.
//
// A release that is still rolling out is not retried, because its failure must count in the gate. A
// blocked release is not retried either.

// retries reports whether the failed release w is due for a retry. If a retry is allowed but not
// due yet, the method schedules it.
func (u *Updater) retries(w *Wanted) bool {
	if u.rec.HasCommitted || w.Kind != CatchUp || u.rec.Retries >= MaxRetries || w.Release.Digest != u.rec.Target.Digest {
		u.retryAt = noTime
		return false
	}
	if u.retryAt.IsZero() { // a restart resets the delay: the downtime is unknown
		u.retryAt = u.now.Add(retryDelay(u.rec.Retries))
	}
	if u.now.Before(u.retryAt) {
		return false
	}
	u.retryAt = noTime
	u.rec.Retries++
	u.rec.Attempts, u.rec.Transitions = MaxAttempts, 0
	return true
}

// retryDelay returns the delay after the given number of retries.
func retryDelay(tries uint8) time.Duration {
	return min(firstRetry<<(2*min(tries, 8)), maxRetry)
}

// retryReason adds the retry state of a failed first install to s.Reason.
func (u *Updater) retryReason(s *Status) {
	switch {
	case u.rec.HasCommitted:
	case !u.retryAt.IsZero():
		s.Reason = clip(fmt.Sprintf("retry %d/%d in %s: %s", u.rec.Retries+1, MaxRetries, minutes(retryDelay(u.rec.Retries)), s.Reason))
	case u.rec.Retries == MaxRetries && u.rec.Phase == member.Reverted && u.rec.Result == member.Failed:
		s.Reason = clip(fmt.Sprintf("no retry after %d: %s", MaxRetries, s.Reason))
	}
}

// minutes formats d in whole minutes, such as "4m".
func minutes(d time.Duration) string { return fmt.Sprintf("%dm", d/time.Minute) }
