package update

import (
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// A bootCharge is what one start of the payload has added to the boot counters. It is saved before
// the start: an attempt during a trial, a transition for a restart during a trial, and a boot
// towards CrashLoop after the commit. Later boots can therefore detect a release that crashes the
// machine before its health is known.
//
// The charge is refunded once the payload has been healthy briefly, and on a clean shutdown. Robots
// are routinely switched off or lose power, so that alone is no sign of a bad release. There is no
// refund after the payload has crashed.
type bootCharge struct {
	attempts uint8
	steps    uint16
	boots    uint8
}

const (
	minRefundDelay = 5 * time.Second
	maxRefundDelay = 30 * time.Second
)

// refundDelay returns how long a payload must be healthy before its charge is refunded. A release
// that hangs the machine usually does so right after starting. The trial deadline catches later
// hangs.
func (u *Updater) refundDelay() time.Duration {
	return min(max(u.minHealthy()/4, minRefundDelay), maxRefundDelay)
}

// refundAt returns when the last start's charge will be refunded, or zero if no refund is pending.
func (u *Updater) refundAt() time.Time {
	if u.charged == (bootCharge{}) || !u.up || u.healthyAt.IsZero() {
		return noTime
	}
	return u.healthyAt.Add(u.refundDelay())
}

// refund restores the counters that the last start was charged.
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

// onLeaving saves the state for the next process. All later events are part of the shutdown.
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
