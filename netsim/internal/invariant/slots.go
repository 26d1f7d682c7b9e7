package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// A payloadHistory is what the Checker remembers about a payload in addition to its PayloadState.
type payloadHistory struct {
	slot     update.Slot       // the slot of the committed release
	good     []manifest.Digest // every release that it has committed
	releases map[manifest.Digest]*releaseHistory
	// out is the machine's start count at the time when an update took the payload out of service,
	// or 0 while it is in service. trying is the release of that update.
	out        int
	trying     manifest.Ref
	begun      time.Duration // when it was last activated or started
	served     time.Duration // trial time before clean shutdowns
	lastTrial  time.Duration // how long it had run at its last commit
	outages    outages
	revokedAt  time.Duration // when its robot was revoked, or 0
	wrongSince time.Duration // since when it has run an uncommitted release; 0 if it does not
	// interrupted is set if a person has stopped the program, or the node has restarted, during its last trial.
	interrupted bool
	// formality is set while a switch of the settings has changed no values, as after a joint switch. Its
	// trial then has nothing to test.
	formality bool
	// outsideBatch is set if the settings have followed a joint switch after the robot's batch had closed.
	// The robot reports a deferral during the program's trial, which closes the batch.
	outsideBatch bool
	// leftByHand is the release that an operator has rolled back on this robot only, until the robot commits
	// it again or a newer one.
	leftByHand manifest.Ref
	rollback   *RobotRollback // the command that is in progress, or nil
	pairs      pairHistory    // empty unless the scenario has settings
}

// A releaseHistory is the history of one release on one payload.
type releaseHistory struct {
	installed bool // ready to be activated
	activated bool
	reverted  bool          // rolled back and not activated since
	from      time.Duration // time of the commit; 0 if it is not committed
	held      time.Duration // the longest earlier period for which it was committed
}

// longest returns the longest uninterrupted period for which the release has been committed.
func (t *releaseHistory) longest(now time.Duration) time.Duration {
	if t.from > 0 {
		return max(t.held, now-t.from)
	}
	return t.held
}

func (p *payloadHistory) release(d manifest.Digest) *releaseHistory {
	if p.releases == nil {
		p.releases = map[manifest.Digest]*releaseHistory{}
	}
	if p.releases[d] == nil {
		p.releases[d] = &releaseHistory{}
	}
	return p.releases[d]
}

// returnsByHand reports whether a switch is the rollback that an operator has requested for this robot.
func (p *payloadHistory) returnsByHand(was PayloadState, to manifest.Ref) bool {
	return !p.leftByHand.IsZero() && was.Committed == p.leftByHand && to != p.leftByHand && slices.Contains(p.good, to.Digest)
}

// endCommit records that release d is no longer the committed release.
func (p *payloadHistory) endCommit(d manifest.Digest, now time.Duration) {
	if t := p.releases[d]; t != nil && t.from > 0 {
		t.held, t.from = max(t.held, now-t.from), 0
	}
}

// switchProblem checks that a robot keeps an intact copy of its committed release during a switch.
// It returns a description of the violation, or "". The argument into is the slot that the robot
// switches to. The argument intact is the error from verifying the slot of the committed release,
// or nil if that slot is intact.
func (p *payloadHistory) switchProblem(robot string, was PayloadState, into update.Slot, intact error) string {
	switch {
	case was.Committed.IsZero():
		return ""
	case into == p.slot:
		return fmt.Sprintf("%s starts a trial in slot %s, which holds its committed release", robot, into)
	case intact != nil:
		return fmt.Sprintf("%s activates a release while its fallback slot %s is damaged: %v", robot, p.slot, intact)
	}
	return ""
}

// rollbackProblem describes a rollback to a release that was never committed, or returns "".
func (p *payloadHistory) rollbackProblem(robot string, to manifest.Ref) string {
	if slices.Contains(p.good, to.Digest) {
		return ""
	}
	return fmt.Sprintf("%s rolls back to %s, which it never committed", robot, to)
}

// bootProblem checks that a release that starts has been committed before or is on trial. It
// describes the violation, or returns "".
func (p *payloadHistory) bootProblem(robot string, was PayloadState, what manifest.Ref) string {
	onTrial := was.Trial && len(was.Ran) > 0 && was.Ran[len(was.Ran)-1] == what.Digest
	if onTrial || slices.Contains(p.good, what.Digest) {
		return ""
	}
	return fmt.Sprintf("%s starts %s, which it never committed", robot, what)
}

// stuckReason checks that a payload has not run an uncommitted release for longer than deadline. It
// describes the violation, or returns "". The argument at is the time of the machine's last start.
func (p *payloadHistory) stuckReason(robot string, s PayloadState, now, at, deadline time.Duration) string {
	if s.Committed.IsZero() || (!s.Trial && (s.Running == s.Committed || s.Running.IsZero())) {
		p.wrongSince = 0
		return ""
	}
	if p.wrongSince == 0 || p.wrongSince < at {
		p.wrongSince = now
		return ""
	}
	if now-p.wrongSince <= deadline {
		return ""
	}
	lasted := now - p.wrongSince
	p.wrongSince = now // report once per deadline
	return fmt.Sprintf("%s has run %s for %s without committing it or rolling back to %s", robot, s.Running, lasted, s.Committed)
}
