package update

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

// If a release fails and the previous release fails too, the cause is probably on the robot, such
// as an unplugged sensor. The robot then retries the release; see retry.go.

const (
	// failingExits is the number of exits or failed starts after which the committed payload counts
	// as failing.
	failingExits = 3
	// The committed payload also counts as failing once its probes have failed for MinHealthy,
	// clamped to these bounds.
	minFailingProbes = 10 * time.Second
	maxFailingProbes = time.Minute
	// minRecovery is the least time for which a failing payload must be healthy to have recovered.
	minRecovery = 30 * time.Second
)

// A failureWatch holds the recent failures of the committed payload.
type failureWatch struct {
	probesFrom time.Time     // the first of the consecutive failed probes; zero after a success
	lastRun    time.Duration // how long the payload ran before its last exit
}

// markFailing handles a persistent failure of the committed payload. If the robot has rolled back to
// it from a failed release, that release becomes due for a retry.
func (u *Updater) markFailing() {
	if u.rolledBackFailure() && u.rec.Retries&retryDue == 0 {
		u.rec.Retries |= retryDue
		u.save = true
	}
}

// watchProbe tracks how long the probes of the committed payload have been failing.
func (u *Updater) watchProbe(e Probe) {
	w := &u.watch
	switch {
	case e.OK || u.rec.Phase == member.Trial || u.rec.Phase == member.Reverting:
		w.probesFrom = noTime
	case w.probesFrom.IsZero():
		w.probesFrom = u.now
	case u.now.Sub(w.probesFrom) < min(max(u.minHealthy(), minFailingProbes), maxFailingProbes):
	case u.doubt && u.mayFallBackLate() && u.fallBack(cause.Text(e.Reason), member.Failed):
		// A doubtful failure is not reported as failed, so its rollout would otherwise wait for ever.
	default:
		u.markFailing()
	}
}

// recoveryTime returns when the committed payload will have been healthy for long enough to count as
// recovered, or zero if it is not healthy. The payload must clearly outlive its last run.
func (u *Updater) recoveryTime() time.Time {
	if !u.up || u.healthyAt.IsZero() || u.rec.Phase == member.Trial || u.rec.Phase == member.Reverting {
		return noTime
	}
	return u.healthyAt.Add(min(max(2*u.watch.lastRun, minRecovery), SettledAfter))
}

func (u *Updater) recovered() bool {
	at := u.recoveryTime()
	return !at.IsZero() && !u.now.Before(at)
}

// crashLooped reports whether the record holds a crash loop of the committed release.
func (u *Updater) crashLooped() bool {
	return u.rec.Phase == member.Committed && u.rec.Result == member.Failed
}

// clearFailure forgets the crash loop of a committed payload that has recovered.
func (u *Updater) clearFailure() {
	if u.crashLooped() && u.recovered() {
		u.rec.Result = member.Good
		u.move(member.Committed, cause.Cause{})
	}
}

// rolledBackFailure reports whether the robot has returned to its committed release after a failure.
func (u *Updater) rolledBackFailure() bool {
	return u.rec.HasCommitted && u.rec.Phase == member.Reverted && u.rec.Result == member.Failed
}
