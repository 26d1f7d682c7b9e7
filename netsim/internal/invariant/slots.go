package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// A payloadHistory is what is remembered of one payload beyond its PayloadState.
type payloadHistory struct {
	slot     update.Slot                         // that holds the committed release
	good     []manifest.Digest                   // releases it ever committed
	releases map[manifest.Digest]*releaseHistory // by release
	// out is the node's run in which it went out of service, and trying the release; both
	// are zero while it is in service, or if a fault has ended that run since.
	out        int
	trying     manifest.Ref
	begun      time.Duration // when it was last activated or started
	served     time.Duration // how long it ran before, if its machine was switched off in order since
	wrongSince time.Duration // since when it runs what it should not; 0 is not
}

// releaseHistory is how a payload has fared with one release.
type releaseHistory struct {
	installed bool // it could run it
	activated bool
	reverted  bool          // it went back from it, and has not taken it since
	from      time.Duration // of its commit; 0 is not committed
	held      time.Duration // the longest it was committed before
}

// longest is how long it has been committed without a break.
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

// endCommit ends the time of what was committed before.
func (p *payloadHistory) endCommit(d manifest.Digest, now time.Duration) {
	if t := p.releases[d]; t != nil && t.from > 0 {
		t.held, t.from = max(t.held, now-t.from), 0
	}
}

// switchProblem is why a robot that switches has no good slot left; empty if it has. intact
// is what is wrong with the bytes of the slot that was committed.
func (p *payloadHistory) switchProblem(robot string, was PayloadState, into update.Slot, intact error) string {
	switch {
	case was.Committed.IsZero():
		return ""
	case into == p.slot:
		return fmt.Sprintf("%s puts a release on trial in slot %s, which holds what it has committed", robot, into)
	case intact != nil:
		return fmt.Sprintf("%s switches, and its good slot %s is not whole: %v", robot, p.slot, intact)
	}
	return ""
}

// rollbackProblem is why going back to a release is no way back; empty if it is.
func (p *payloadHistory) rollbackProblem(robot string, to manifest.Ref) string {
	if slices.Contains(p.good, to.Digest) {
		return ""
	}
	return fmt.Sprintf("%s goes back to %s, which it never committed", robot, to)
}

// bootProblem is why a start after a restart is none in a good slot; empty if it is: what was
// committed, or what is on trial.
func (p *payloadHistory) bootProblem(robot string, was PayloadState, what manifest.Ref) string {
	onTrial := was.Trial && len(was.Ran) > 0 && was.Ran[len(was.Ran)-1] == what.Digest
	if onTrial || slices.Contains(p.good, what.Digest) {
		return ""
	}
	return fmt.Sprintf("%s starts %s, which it never committed", robot, what)
}

// stuckReason is why a payload should not be as it is any more; empty if it may. on says
// that its machine has been on since at, and deadline how long a trial may take.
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
	p.wrongSince = now // told once in a while
	return fmt.Sprintf("%s has run %s for %s without committing it or going back to %s", robot, s.Running, lasted, s.Committed)
}
