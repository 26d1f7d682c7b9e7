package update

import "github.com/starling-swarm/starling/gossip/member"

// onRestart schedules a restart of the committed payload. Earlier exits no longer count towards a
// crash loop, because the restart is meant to remove their cause.
func (u *Updater) onRestart() {
	if !u.rec.HasCommitted || u.rec.Phase == member.Trial || u.rec.Phase == member.Reverting {
		return
	}
	u.toRestart, u.exits, u.actTries, u.actAt, u.watch = true, nil, 0, u.now, failureWatch{}
}

// restartIfRequested carries out a scheduled restart. It waits while the robot is armed, because
// permission to switch may arrive at any moment.
func (u *Updater) restartIfRequested() {
	switch {
	case !u.toRestart || u.act != actNone || u.rec.Phase == member.Armed:
	case u.rec.Current != u.rec.Committed: // supervise moves the link, and then starts the payload
		u.toRestart = false
	case u.stopped():
		u.switchTo(u.rec.Committed, false)
	default:
		u.startPayload(u.rec.Committed)
	}
}
