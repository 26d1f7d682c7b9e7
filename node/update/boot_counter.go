package update

import (
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// A bootCharge records how one start of the payload has changed the boot counters. A start during a
// trial uses up one attempt, and a restart during a trial also counts as a transition. A start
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
// that hangs the machine usually does so right after starting. The trial deadline catches later
// hangs.
func (u *Updater) refundDelay() time.Duration {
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
func (u *Updater) onLeaving() {
	u.leaving = true
	if !u.began {
		return
	}
	u.creditHealthyTime()
	u.refund()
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
