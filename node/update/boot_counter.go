package update

import (
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// A start has a price, which is on disk before control is given: on trial an attempt, and at
// a restart a transition; for CrashLoop's sake a boot. So a release that takes the machine
// down before anybody can say how it is, is found out by the next boots.
//
// The price is given back as soon as the payload has been well for a moment, and when this
// process is ended in good order. For nothing says that such a start went badly: robots
// are switched off, and their batteries pulled, whatever they run. A payload that has ended
// by itself gets nothing back.
type price struct {
	attempts uint8
	steps    uint16
	boots    uint8
}

const (
	minProof = 5 * time.Second
	maxProof = 30 * time.Second
)

// proof is for how long a payload must be well to get the price of its start back. What
// hangs a machine does so within moments of its start; a release that does it later
// is found out by the trial's clock.
func (u *Updater) proof() time.Duration { return min(max(u.minHealthy()/4, minProof), maxProof) }

// proven is when the price of the last start is given back; zero: it is not to be.
func (u *Updater) proven() time.Time {
	if u.paid == (price{}) || !u.up || u.healthyAt.IsZero() {
		return noTime
	}
	return u.healthyAt.Add(u.proof())
}

// giveBack makes as if the last start had cost nothing.
func (u *Updater) giveBack() {
	if u.paid == (price{}) {
		return
	}
	r := &u.rec
	if r.Phase == member.Trial {
		r.Attempts = min(r.Attempts+u.paid.attempts, MaxAttempts)
		r.Transitions -= min(r.Transitions, u.paid.steps)
	}
	r.Boots -= min(r.Boots, u.paid.boots)
	u.paid, u.save = price{}, true
}

// blot says that the payload has ended by itself: this boot counts, however it goes on.
func (u *Updater) blot() {
	if !u.blotted && u.paid.boots == 0 && u.rec.Phase != member.Trial && u.lateEnd.After(u.now) {
		u.rec.Boots++
		u.save = true
	}
	u.paid, u.blotted = price{}, true
}

// onLeaving writes down how things stand, for the next process. Whatever happens from now
// on, to the payload too, is part of being switched off.
func (u *Updater) onLeaving() {
	u.leaving = true
	if !u.began {
		return
	}
	u.bank()
	u.giveBack()
	u.ended, u.save = nil, true
}

// bank keeps the time that the payload was well, for it did not fail: on trial it is so much
// less that is still wanted.
func (u *Updater) bank() {
	if u.healthyAt.IsZero() {
		return
	}
	well := u.now.Sub(u.healthyAt)
	if u.rec.Phase == member.Trial {
		u.rec.MinHealthy = max(roundUp(u.minHealthy()-well), 1)
	} else {
		u.wellFor += well
	}
	u.healthyAt = noTime
}
