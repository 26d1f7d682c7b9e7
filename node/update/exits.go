package update

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/gossip/member"
)

// onExited takes in that the payload has ended, though we did not stop it. What follows
// from that waits for a moment: this process may be ended next, and by the same hand.
func (u *Updater) onExited(e PayloadExited) {
	if u.act != actNone {
		if e.Slot == u.actTo {
			u.early = &e // the new one was gone before we heard it had come
		}
		return
	}
	if !u.up {
		return
	}
	u.up, u.upAt, u.healthyAt, u.wellFor = e.Again, u.now, noTime, 0
	if u.ended == nil {
		u.endedAt = u.now
	}
	u.ended = &e // of several within that moment the last says whether it runs
}

// judgeExit holds an exit against the payload once nothing else explains it.
func (u *Updater) judgeExit() {
	if u.ended == nil || u.now.Before(u.endedAt.Add(endsTogether)) && !planted.Is("blame-the-reboot") {
		return
	}
	e := *u.ended
	u.ended = nil
	u.crashes = bump(u.crashes)
	u.blot()
	switch u.rec.Phase {
	case member.Trial:
		u.exitedOnTrial(e)
	case member.Reverting:
	default:
		u.actTries++
		u.actAt = u.endedAt.Add(backoff(u.actTries))
		u.countExit(e.Reason)
	}
}

// countExit remembers an exit of the committed payload and calls many a crash loop.
func (u *Updater) countExit(reason string) {
	var recent []time.Time
	for _, t := range u.exits {
		if u.now.Sub(t) < SettledAfter && len(recent) < CrashLoop-1 {
			recent = append(recent, t)
		}
	}
	u.exits = append(recent, u.now)
	if len(u.exits) >= CrashLoop {
		u.exits = nil
		u.crashLoop(fmt.Sprintf("crash loop, %d exits: %s", CrashLoop, reason))
	}
}

// crashLoop falls back once within the late window, and else reports it.
func (u *Updater) crashLoop(reason string) {
	if u.lateEnd.After(u.now) && !u.cfg.NoLateFallback && u.fallBack(reason, member.Failed) {
		return
	}
	if !preparing(u.rec.Phase) {
		u.rec.Result, u.rec.Reason, u.save = member.Failed, clip(reason), true
	}
}
