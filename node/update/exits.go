package update

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

// onExited handles an unexpected exit of the payload. The consequences are delayed by exitGrace,
// because the exit may be part of a shutdown that also ends this process.
func (u *Updater) onExited(e PayloadExited) {
	if u.act != actNone {
		if e.Slot == u.actTo {
			u.earlyExit = &e // it exited before Activated arrived
		}
		return
	}
	if !u.up {
		return
	}
	u.watch.lastRun, u.watch.probesFrom = u.now.Sub(u.upAt), noTime
	u.up, u.upAt, u.healthyAt, u.healthyFor = e.Again, u.now, noTime, 0
	if u.ended == nil {
		u.endedAt = u.now
	}
	u.ended = &e // of several exits, the last determines whether it is running
}

// processExit counts a pending exit as a crash once exitGrace has passed.
func (u *Updater) processExit() {
	if u.ended == nil || u.now.Before(u.endedAt.Add(exitGrace)) {
		return
	}
	e := *u.ended
	u.ended = nil
	u.crashes = bump(u.crashes)
	if !e.Excused {
		u.markCrashed()
	}
	switch u.rec.Phase {
	case member.Trial:
		u.exitedOnTrial(e)
	case member.Reverting:
	default:
		u.actTries++
		u.actAt = u.endedAt.Add(backoff(u.actTries))
		if !e.Excused {
			u.countExit(e.Reason)
		}
	}
}

// countExit records an exit of the committed payload and detects a crash loop.
func (u *Updater) countExit(reason string) {
	s, _ := u.status()
	u.exitedRelease, u.releaseExits = s.Running, bump(s.Exits)
	if u.actTries >= failingExits {
		u.markFailing()
	}
	var recent []time.Time
	for _, t := range u.exits {
		if u.now.Sub(t) < SettledAfter && len(recent) < u.cfg.CrashLoopExits-1 {
			recent = append(recent, t)
		}
	}
	u.exits = append(recent, u.now)
	if len(u.exits) >= u.cfg.CrashLoopExits {
		u.exits = nil
		u.crashLoop(fmt.Sprintf("%d exits: %s", u.cfg.CrashLoopExits, reason))
	}
}

// mayFallBackLate reports whether the commit is recent enough for an automatic rollback.
func (u *Updater) mayFallBackLate() bool { return u.lateEnd.After(u.now) && !u.cfg.NoLateFallback }

// crashLoop handles a crash loop of the committed release. If the commit was within the last
// Config.LateWindow, it rolls back to the previous release. Otherwise, or if that rollback is
// disabled or impossible, it only reports the failure.
func (u *Updater) crashLoop(detail string) {
	reason := cause.Cause{Code: cause.CrashLoop, Detail: detail}
	if u.mayFallBackLate() && u.fallBack(reason, member.Failed) {
		return
	}
	switch {
	case u.rolledBackFailure(): // the record keeps the cause of the release that failed first
		u.markFailing()
	case !preparing(u.rec.Phase) && !u.doubt:
		u.rec.Result = member.Failed
		u.move(member.Committed, reason) // in phase Reverted, the result would refer to the other release
	}
}
