package update

import (
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// A payload has other masters than this machine: a technician stops it before reaching into
// the arm, the system when it shuts down, and a robot may be unable to start it, whatever the
// release. Nothing of that is a failure. What somebody has stopped stays stopped until
// somebody starts it, whatever the swarm wants meanwhile: an update waits before its
// switch, a trial stands still with its clock, and going back moves the link and starts
// nothing.

// onStopped takes in that somebody else has stopped the payload.
func (u *Updater) onStopped(e PayloadStopped) {
	u.bank()
	u.giveBack()
	u.off, u.up, u.ended, u.save = clip(e.Reason), false, nil, true
	if u.rec.Phase == member.Trial {
		u.resumed = true
	}
}

// onStarted takes in that somebody else has started it.
func (u *Updater) onStarted(e PayloadStarted) {
	u.bank()
	u.off, u.blocked, u.toStop, u.ended, u.actAt = "", "", false, nil, u.now
	if u.act != actNone {
		return
	}
	if _, may := u.entitled(); !may {
		u.stop()
		return
	}
	u.up, u.upAt, u.healthyAt = e.Slot == u.rec.Current, u.now, noTime
	if u.up {
		u.pay()
	}
}

// pay puts the price of a start on disk that began without us.
func (u *Updater) pay() {
	switch {
	case u.paid != (price{}) || u.blotted:
		return
	case u.rec.Phase == member.Trial && u.rec.Attempts > 0:
		u.rec.Attempts--
		u.paid.attempts = 1
	case u.rec.Phase != member.Trial && u.lateEnd.After(u.now):
		u.rec.Boots++
		u.paid.boots = 1
	default:
		return
	}
	u.save = true
}

// block says that the robot cannot start the payload now, and tries again later.
func (u *Updater) block(reason string) {
	u.giveBack()
	u.blocked, u.up = clip(reason), false
	u.actTries++
	u.actAt = u.now.Add(backoff(u.actTries))
}

// why is the reason why the payload does not run though it may; empty if it runs, or
// failed.
func (u *Updater) why() string {
	if u.off != "" {
		return u.off
	}
	return u.blocked
}

// standStill lets a trial's end wait as long as its payload does.
func (u *Updater) standStill(now time.Time) {
	if u.rec.Phase == member.Trial && u.act == actNone && u.why() != "" && !u.trialEnd.IsZero() {
		u.trialEnd = u.trialEnd.Add(now.Sub(u.now))
	}
}
