package component

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/update"
)

// A committed program becomes unhealthy once its probes have failed for as long as the release's
// minimum healthy time, clamped to these bounds. The failure is cleared once the probes have passed
// for the same duration. The delay keeps a brief failure from pausing a rollout.
const (
	minUnhealthyAfter = 10 * time.Second
	maxUnhealthyAfter = time.Minute
)

// unhealthyAfter returns how long the probes must fail before the program is unhealthy.
func (r *Runner) unhealthyAfter() time.Duration {
	if m := time.Duration(r.u.Record().MinHealthy) * time.Second; m > 0 {
		return min(max(m, minUnhealthyAfter), maxUnhealthyAfter)
	}
	return maxUnhealthyAfter
}

// A probeFailure describes a period in which the program fails its probes.
type probeFailure struct {
	first, last time.Time // times of the first and last failure
	after       time.Duration
	cause       cause.Cause // message and time of the first failure
	passing     bool        // the latest probe passed
}

func (i *probeFailure) unhealthy() bool {
	return i != nil && i.last.Sub(i.first) >= i.after
}

// trackHealth uses a probe result to update the record of how long the running program has been
// failing its probes.
func (r *Runner) trackHealth(e update.Event) {
	p, ok := e.(update.Probe)
	was, now := r.failure.Load(), time.Now()
	if !ok || (p.OK && was == nil) {
		return
	}
	if p.OK && now.Sub(was.last) < was.after { // a brief recovery does not end the failure period
		is := *was
		is.passing = true
		r.failure.Store(&is)
		return
	}
	var is *probeFailure
	how := " is healthy again"
	if !p.OK {
		is = &probeFailure{first: now, after: r.unhealthyAfter()}
		if was != nil {
			*is = *was
		} else {
			if v := r.node.Swarm.View(); v != nil {
				now = v.Now()
			}
			is.cause = cause.Cause{Code: cause.ProbesFailing, Detail: p.Reason + now.UTC().Format(", since Jan 2 15:04 UTC")}
		}
		is.last, is.passing = time.Now(), false
		how = " is unhealthy: " + is.cause.Detail
	}
	r.failure.Store(is)
	if !p.OK && (was == nil || was.passing) {
		async.Signal(r.probeFailed)
	}
	if is.unhealthy() != was.unhealthy() {
		r.note("payload-health", r.cfg.Name+how)
		r.node.Reporter.SendReport()
	}
}

// ProbeFailed signals its one receiver that the program has begun to fail its probes.
func (r *Runner) ProbeFailed() <-chan struct{} { return r.probeFailed }

// Status returns the component's current state.
//
// If a committed release is unhealthy, it is reported as failed, which counts against the health
// gates of its rollout. If its probes are failing but have not failed long enough to make it
// unhealthy, only the probe's message is reported. These rules do not apply to a release on trial,
// whose health the state machine evaluates.
//
// After a rollback, the status normally describes the release that was rolled back. If the swarm
// has blocked that release and the running release is unhealthy, the status describes the running
// release instead.
func (r *Runner) Status() Snapshot {
	s := *r.current.Load()
	if s.Phase == member.Committed && s.Cause.Code == "" && s.Program == member.ProgramCrashLooping {
		s.Cause = cause.Cause{Code: cause.KeepsExiting, Detail: s.history.exit.Text()}
	}
	i := r.failure.Load()
	if i == nil || s.Stopped != "" {
		return s
	}
	if !i.unhealthy() {
		if s.Phase == member.Committed && s.Cause.Code == "" && !i.passing {
			s.Cause = i.cause
		}
		return s
	}
	if !s.Program.NotRunning() {
		s.Program, s.ProgramCause = member.ProgramUnhealthy, i.cause.Detail
	}
	if v := r.node.Swarm.View(); s.Phase == member.Reverted && v != nil && v.Order != nil && v.Order.Quarantined(s.Release.Digest) {
		s.Phase, s.Release, s.Result = member.Committed, s.Committed, member.Good
	}
	if s.Result != member.Failed && s.Release == s.Committed && !s.doubt {
		s.Result, s.Cause = member.Failed, i.cause
	}
	return s
}
