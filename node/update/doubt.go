package update

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// firstDoubtDelay is the delay before a release is tried again after a doubtful failure. Each later delay
// is at least four times as long, up to maxRetry.
const firstDoubtDelay = 15 * time.Second

// SetDoubt states whether a failure now may have another cause than the release. Such a failure is rolled
// back too, but its result is Deferred, and the release is tried again later. The settings use this while a
// program may be failing by itself.
func (u *Updater) SetDoubt(doubt bool) { u.doubt = doubt }

// A doubtedFailure is the latest doubtful failure. A restart forgets it.
type doubtedFailure struct {
	release manifest.Digest
	delay   time.Duration
	until   time.Time
}

func (d doubtedFailure) delays(now time.Time, release manifest.Digest) bool {
	return d.release == release && now.Before(d.until)
}

// excuse schedules the next trial of the target after a doubtful failure, and returns the cause to report.
func (u *Updater) excuse(failure cause.Cause) cause.Cause {
	d := &u.doubted
	if d.release != u.rec.Target.Digest {
		*d = doubtedFailure{release: u.rec.Target.Digest}
	}
	control := (CrashLoop + 1) * u.watch.lastRun // long enough for a crash loop with another cause
	d.delay = min(max(4*d.delay, firstDoubtDelay, control), maxRetry)
	d.until = u.now.Add(d.delay)
	u.rec.Attempts, u.rec.Transitions = MaxAttempts, 0
	return cause.Cause{Code: cause.Inconclusive, Detail: cause.DescribeRobot(failure)}
}
