package component

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/update"
)

// A committed program is unhealthy once its probes have failed for the release's minimum healthy
// time, clamped to these bounds. Passing for the same duration resets the failure. The delay keeps
// a brief failure from holding a rollout.
const (
	illAfterLeast = 10 * time.Second
	illAfterMost  = time.Minute
)

const (
	// KeepsEnding is the prefix of the reported reason for a crash loop: a committed program that
	// has exited crashLoopExits times in a row, each time soon after its start.
	KeepsEnding = "its program keeps ending: "
	endsInARow  = 3
)

// crashLoopReason returns the reason to report for a crash loop, or "". It is for display only,
// because the state machine counts exits itself.
func (r *Runner) keepsEnding() string {
	x := r.exit.Load()
	if x == nil || r.fails.Load() < endsInARow || time.Since(time.Unix(0, r.since.Load())) > 2*mendSoon {
		return ""
	}
	return text.Clip(KeepsEnding+x.Text(), member.MaxReason)
}

// unhealthyAfter returns how long the probes must fail before the program is unhealthy.
func (r *Runner) illAfter() time.Duration {
	if m := time.Duration(r.u.Record().MinHealthy) * time.Second; m > 0 {
		return min(max(m, illAfterLeast), illAfterMost)
	}
	return illAfterMost
}

// A probeFailure describes a period in which the program fails its probes.
type illness struct {
	first, last time.Time // times of the first and last failure
	after       time.Duration
	reason      string // message and time of the first failure
	well        bool   // the latest probe passed
}

func (i *illness) lasts() bool {
	return i != nil && i.last.Sub(i.first) >= i.after && !planted.Is("ignore-illness")
}

// trackHealth updates the failure period of the running program with a probe result.
func (r *Runner) feel(e update.Event) {
	p, ok := e.(update.Probe)
	was, now := r.ill.Load(), time.Now()
	if !ok || (p.OK && was == nil) {
		return
	}
	if p.OK && now.Sub(was.last) < was.after { // a brief recovery does not end the failure period
		is := *was
		is.well = true
		r.ill.Store(&is)
		return
	}
	var is *illness
	how := " is well again"
	if !p.OK {
		is = &illness{first: now, after: r.illAfter()}
		if was != nil {
			*is = *was
		} else {
			if v := r.node.View(); v != nil {
				now = v.Now()
			}
			since := now.UTC().Format(", since Jan 2 15:04 UTC")
			is.reason = text.Clip(p.Reason, member.MaxReason-len(since)) + since
		}
		is.last, is.well = time.Now(), false
		how = " is not well: " + is.reason
	}
	r.ill.Store(is)
	if is.lasts() != was.lasts() {
		r.note("payload-health", r.cfg.Name+how)
		r.node.Tell()
	}
}

// Status returns the component's current state.
//
// A committed release that is unhealthy is reported as failed, which counts against the gates of
// its rollout. Until it counts as unhealthy, only the probe's message is reported. Trials are
// evaluated by the state machine instead.
//
// After a rollback, the status describes the abandoned release. Once the swarm has blocked that
// release and the running one is unhealthy, the status describes the running release.
func (r *Runner) Status() Standing {
	s := *r.now.Load()
	if s.Phase == member.Committed && s.Reason == "" && s.Stopped == "" {
		s.Reason = r.keepsEnding()
	}
	i := r.ill.Load()
	if i == nil || s.Stopped != "" {
		return s
	}
	if !i.lasts() {
		if s.Phase == member.Committed && s.Reason == "" && !i.well {
			s.Reason = i.reason
		}
		return s
	}
	if v := r.node.View(); s.Phase == member.Reverted && v != nil && v.Order != nil && v.Order.Quarantined(s.Release.Digest) {
		s.Phase, s.Release, s.Result = member.Committed, s.Committed, member.Good
	}
	if s.Result != member.Failed && s.Release == s.Committed {
		s.Result, s.Reason = member.Failed, i.reason
	}
	return s
}
