package component

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// A crash loop is crashLoopExits consecutive exits, each within shortRun of the start.
	crashLoopExits = 3
	shortRun       = 3 * time.Minute
	// After an exit, a program counts as starting until it has run for restartSettles.
	restartSettles = 5 * time.Second
	// A crash loop ends when the program has run twice as long as before its last exit, and at least
	// for crashLoopSettles.
	crashLoopSettles = 20 * time.Second
	// A shutdown often ends the program up to this long before the node.
	exitGrace = time.Second
)

// A programHistory records the recent starts and exits of one release's program, from which the
// program's state follows. It is for reports only: the update state machine counts exits itself.
// The zero value describes a program that has not been started.
type programHistory struct {
	release    manifest.Digest
	startedAt  time.Time
	passed     bool         // a probe has passed since the start
	startError string       // why the last start failed; empty if it succeeded
	exit       install.Exit // the last exit, if exits > 0
	exitedAt   time.Time
	exits      int           // consecutive exits after short runs
	lastRun    time.Duration // duration of the run before the last exit
}

// follow resets the history if it is about another release.
func (p *programHistory) follow(now time.Time, release manifest.Digest) {
	if p.release != release {
		*p = programHistory{release: release, startedAt: now}
	}
}

// starting records that a start of the release has begun.
func (p *programHistory) starting(release manifest.Digest) {
	p.follow(time.Time{}, release)
	p.startedAt = time.Time{}
}

// observe records an input of the update state machine.
func (p *programHistory) observe(now time.Time, e update.Event) {
	switch e := e.(type) {
	case update.Activated, update.PayloadStarted:
		p.startedAt, p.passed, p.startError = now, false, ""
	case update.ActivateFailed:
		p.startError = e.Err
	case update.Probe:
		p.passed = p.passed || e.OK
	}
}

func (p *programHistory) exited(now time.Time, x install.Exit) {
	p.lastRun = 0 // the exit may arrive before the result of the start
	if !p.startedAt.IsZero() {
		p.lastRun = now.Sub(p.startedAt)
	}
	if p.lastRun >= shortRun {
		p.exits = 0
	}
	p.exit, p.exitedAt, p.startedAt, p.startError = x, now, time.Time{}, ""
	p.exits++
	if x.Again {
		p.startedAt = now
	}
}

// settledAt returns when the current run makes the earlier exits irrelevant. It is zero if there
// were no exits, or if the program is not running.
func (p *programHistory) settledAt() time.Time {
	switch {
	case p.exits == 0 || p.startedAt.IsZero():
		return time.Time{}
	case p.exits < crashLoopExits:
		return p.startedAt.Add(restartSettles)
	}
	return p.startedAt.Add(max(2*p.lastRun, crashLoopSettles))
}

// state returns the program's state, and the cause if it is not running. It does not consider failed
// probes.
func (p *programHistory) state(now time.Time, s *Snapshot) (member.ProgramState, string) {
	unsettled := p.exits > 0 && (!s.Up || p.startedAt.IsZero() || now.Before(p.settledAt()))
	switch {
	case s.StopCause.Code.ManualStop():
		return member.ProgramStopped, legacy.ReportText(s.StopCause)
	case s.Running.IsZero() && !s.Up && s.Result == member.Failed:
		return member.ProgramDown, ""
	case s.Running.IsZero() && s.Cause.Code == cause.AwaitsSecrets:
		return member.ProgramDown, cause.DescribeRobot(s.Cause)
	case s.Running.IsZero() && !s.Up && s.Phase != member.Committed:
		return member.ProgramNone, ""
	case p.startError != "" && (s.busy || !s.Up):
		return member.ProgramDown, "did not start: " + p.startError
	case unsettled && p.exits >= crashLoopExits:
		return member.ProgramCrashLooping, p.exit.Words()
	case !s.Up && p.exits > 0:
		return member.ProgramDown, p.exit.Words()
	case s.busy || !s.Up || !p.passed || unsettled:
		return member.ProgramStarting, ""
	}
	return member.ProgramRunning, ""
}
