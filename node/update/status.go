package update

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// A Status is what a health report says of one component. It follows from the
// record alone but for what a restart forgets: progress, counters, healthy time.
type Status struct {
	Component string
	Phase     Phase
	// Release is what Phase and Result are about: on its way, on trial or just
	// reverted from, else the committed one.
	Release manifest.Ref
	// Running is what the slot holds that runs, or should; zero if nothing may.
	Running manifest.Ref
	Slot    Slot // which slot that is
	Result  member.Result
	Reason  string // at most member.MaxReason bytes
	// Progress is of the fetch, per mille.
	Progress uint16
	// Healthy is how many seconds the committed slot has run without a failed
	// probe, since this Updater was made.
	Healthy  uint32
	Crashes  uint16 // of the payload, since this Updater was made
	Failures uint16 // of probes, likewise
	Held     bool   // the gate is closed
	// Stopped is why the payload does not run though it may: somebody has stopped it, or
	// this robot cannot start it. Empty: it runs, or has failed.
	Stopped string
	// Up says that the payload runs, or is being started or stopped.
	Up       bool
	Attempts uint8 // left
	Rollout  uint64
	// Before is what a person's word would go back to from the committed release; zero is nothing.
	Before manifest.Ref
}

// String is "trial 1.4.2 (9f86d081884c) result=unknown running=1.4.1 (…)".
func (s Status) String() string {
	out := fmt.Sprintf("%s %s result=%s running=%s", s.Phase, s.Release, s.Result, s.Running)
	if s.Held {
		out += " held"
	}
	if s.Reason != "" {
		out += ": " + s.Reason
	}
	return out
}

// Status is how this robot stands.
func (u *Updater) Status() Status {
	r := &u.rec
	s := Status{
		Component: r.Component, Phase: r.Phase, Result: r.Result, Reason: r.Reason,
		Release: r.Target, Crashes: u.crashes, Failures: u.failures, Held: u.closed,
		Attempts: r.Attempts, Rollout: r.Rollout, Up: u.up || u.toStop || u.act != actNone,
		Before: u.before(),
	}
	switch {
	case r.Phase == member.Fetching:
		s.Progress = u.progress
	case preparing(r.Phase) || r.Phase == member.Trial:
		s.Progress = 1000
	case r.Phase == member.Idle || r.Phase == member.Committed:
		s.Release = r.Slots[r.Committed].Release
	}
	if slot, ok := u.entitled(); u.up && (r.Phase == member.Trial || r.Phase == member.Reverting) {
		s.Slot, s.Running = r.Current, r.Slots[r.Current].Release // not yet, or no longer
	} else if ok {
		s.Slot, s.Running = slot, r.Slots[slot].Release
	}
	if r.Phase == member.Trial && u.resumed && s.Result == member.Unknown {
		// The swarm counts the time since the trial began, and a robot that was off may be
		// back much later. Deferred says that nobody is to wait for it, nor to miss it.
		s.Result, s.Reason = member.Deferred, TrialAgain
	}
	u.waitReason(&s)
	if s.Stopped = u.why(); s.Stopped != "" && s.Result != member.Failed {
		s.Result, s.Reason = member.Deferred, s.Stopped
	}
	u.retryReason(&s)
	if u.rec.HasCommitted && u.rec.Current == u.rec.Committed && r.Phase != member.Trial {
		healthy := u.wellFor
		if u.up && !u.healthyAt.IsZero() {
			healthy += u.now.Sub(u.healthyAt)
		}
		s.Healthy = uint32(healthy.Seconds())
	}
	return s
}

// waitReason says in a status which other component this one waits for, once it is its turn.
func (u *Updater) waitReason(s *Status) {
	w := &u.want
	switch {
	case !u.wanted || !w.MayArm || w.Waits == "" || s.Result > member.Good: // what else is wrong comes first
	case preparing(s.Phase):
		s.Result, s.Reason = member.Deferred, w.Waits
	case w.Variant == nil && s.Phase != member.Trial && s.Phase != member.Reverting:
		s.Reason = w.Waits
	}
}

// TrialAgain is the reason of the only trial that is deferred and yet goes on.
const TrialAgain = "on trial again: it was off meanwhile"

// worth reports whether the difference between two statuses is worth telling: everything
// but the seconds and what no report has, and of the progress each twentieth.
func worth(a, b Status) bool {
	a.Healthy, b.Healthy = 0, 0
	a.Attempts, b.Attempts = 0, 0
	a.Up, b.Up = false, false
	a.Before, b.Before = manifest.Ref{}, manifest.Ref{}
	a.Progress, b.Progress = a.Progress/50, b.Progress/50
	return a != b
}
