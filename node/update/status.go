package update

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// A Status is the content of a health report for one component. Apart from progress, counters and
// healthy time, which a restart resets, it is derived from the record.
type Status struct {
	Component string
	Phase     Phase
	// Release is the subject of Phase and Result: the release being installed, on trial or just
	// rolled back, or else the committed one.
	Release manifest.Ref
	// Running is the release that is or should be running. It is zero if no slot may run.
	Running manifest.Ref
	Slot    Slot // the slot of Running
	Result  member.Result
	Reason  string // at most member.MaxReason bytes; see Updater.Causes
	// Progress is the download progress, per mille.
	Progress uint16
	// Healthy is how many seconds the committed slot has run without a failed
	// probe, since this Updater was made.
	Healthy  uint32
	Crashes  uint16 // payload crashes since this Updater was created
	Failures uint16 // failed probes since this Updater was created
	Held     bool   // the gate is closed
	// Exits counts those of the Crashes that Running had after its commit, unless they were excused.
	Exits uint16
	// Stopped is the reason why the payload was stopped externally or cannot be started. It is
	// empty if the payload is running or has failed.
	Stopped string
	// Up is true if the payload is running, starting or stopping.
	Up       bool
	Attempts uint8 // remaining attempts
	Rollout  uint64
	// Before is the target of a manual rollback from the committed release, or zero if there is
	// none.
	Before manifest.Ref
	// Declined is the wanted release if the robot does not try it because of an earlier failure or manual
	// rollback. It is zero if a retry is scheduled, or if Result shows a problem.
	Declined manifest.Ref
}

// String is "trial 1.4.2 (9f86d081884c) result=unknown running=1.4.1 (…)".
func (s Status) String() string {
	out := fmt.Sprintf("%s %s result=%s running=%s", s.Phase, s.Release, s.Result, s.Running)
	if s.Held {
		out += " held"
	}
	if !s.Declined.IsZero() {
		out += " declined=" + s.Declined.String()
	}
	if s.Reason != "" {
		out += ": " + s.Reason
	}
	return out
}

// Status returns the component's current status.
func (u *Updater) Status() Status {
	s, why := u.status()
	s.Reason, s.Stopped = shortText(why), shortText(u.stopCause())
	return s
}

// status returns the status without its texts, and its cause.
func (u *Updater) status() (Status, cause.Cause) {
	r, why := &u.rec, u.RecordCause()
	s := Status{
		Component: r.Component, Phase: r.Phase, Result: r.Result,
		Release: r.Target, Crashes: u.crashes, Failures: u.failures, Held: u.closed,
		Attempts: r.Attempts, Rollout: r.Rollout, Up: u.up || u.toStop || u.act != actNone,
		Before: u.previous(),
	}
	switch {
	case r.Phase == member.Fetching:
		s.Progress = u.progress
	case preparing(r.Phase) || r.Phase == member.Trial:
		s.Progress = 1000
	case r.Phase == member.Idle || r.Phase == member.Committed:
		s.Release = r.Slots[r.Committed].Release
	}
	replacing := r.Phase == member.Trial && r.HasCommitted
	if slot, ok := u.allowedSlot(); replacing || u.up && (r.Phase == member.Trial || r.Phase == member.Reverting) {
		s.Slot, s.Running = r.Current, r.Slots[r.Current].Release // the switch may not have happened yet
	} else if ok {
		s.Slot, s.Running = slot, r.Slots[slot].Release
	}
	if s.Running == u.exitedRelease {
		s.Exits = u.releaseExits
	}
	if r.Phase == member.Trial && u.resumed && s.Result == member.Unknown {
		// The swarm's deadlines run from the start of the trial, and this robot may have been off
		// for a long time. Deferred keeps the swarm from waiting for it or counting it as lost.
		s.Result, why = member.Deferred, cause.Cause{Code: cause.TrialResumed}
	}
	why = u.withWait(&s, why)
	if stop := u.stopCause(); stop.Code != "" && s.Result != member.Failed {
		s.Result, why = member.Deferred, stop
	}
	s.Declined = u.declined(&s)
	if u.rec.HasCommitted && u.rec.Current == u.rec.Committed && r.Phase != member.Trial {
		healthy := u.healthyFor
		if u.up && !u.healthyAt.IsZero() {
			healthy += u.now.Sub(u.healthyAt)
		}
		s.Healthy = uint32(healthy.Seconds())
	}
	return s, u.withRetry(&s, why)
}

// declined returns the value of s.Declined.
func (u *Updater) declined(s *Status) manifest.Ref {
	w := &u.want
	updating := preparing(s.Phase) || s.Phase == member.Trial || s.Phase == member.Reverting || !u.retryAt.IsZero()
	if !u.wanted || w.ByHand || updating || s.Result > member.Good || w.Release.Digest == s.Running.Digest || !u.bans(w) {
		return manifest.Ref{}
	}
	return w.Release
}

// withWait replaces the cause c and s.Result if the robot waits for its update window, or if it may
// switch but must wait for another component.
func (u *Updater) withWait(s *Status, c cause.Cause) cause.Cause {
	w := &u.want
	switch {
	case w.Window != "" && w.Waits == "" && s.Phase == member.Staged && s.Result != member.Failed:
		s.Result, c = member.Unknown, frozenCause(w.WindowCode, w.Window)
	case !u.wanted || !w.MayArm || w.Waits == "" || s.Result > member.Good: // other problems take priority
	case preparing(s.Phase) && w.WaitsCode == cause.AwaitsSettings: // part of the download, so the batch waits
		if s.Phase != member.Fetching {
			c = w.WaitCause()
		}
	case preparing(s.Phase):
		s.Result, c = member.Deferred, w.WaitCause()
	case w.Variant == nil && s.Phase != member.Trial && s.Phase != member.Reverting:
		c = w.WaitCause()
	}
	return c
}

// TrialAgain is the reason that a robot reports when it resumes an interrupted trial. The report's
// result is Deferred, but the trial continues.
const TrialAgain = legacy.ReportTrialResumed

// shouldReport reports whether a and b differ enough to send a report. It ignores healthy time and
// fields that reports do not carry, and compares progress in steps of 5 %.
func shouldReport(a, b Status) bool {
	a.Healthy, b.Healthy = 0, 0
	a.Attempts, b.Attempts = 0, 0
	a.Up, b.Up = false, false
	a.Before, b.Before = manifest.Ref{}, manifest.Ref{}
	a.Progress, b.Progress = a.Progress/50, b.Progress/50
	return a != b
}

// MaxDetail bounds the detail of a cause, in bytes.
const MaxDetail = 2 << 10

// A Record and a Status hold a cause as a short text, which released builds read. The Updater keeps
// the cause itself in memory.

// setReason makes c the cause of the record's phase and result.
func (u *Updater) setReason(c cause.Cause) {
	c.Detail = oneLine(c.Detail)
	u.why, u.rec.Reason = c, shortText(c)
}

// RecordCause returns the cause in the record. It is complete, unless the record was loaded from disk
// and RestoreCause has not been called.
func (u *Updater) RecordCause() cause.Cause {
	if shortText(u.why) != u.rec.Reason {
		u.why = legacy.ParseReport(u.rec.Reason)
	}
	return u.why
}

// RestoreCause returns a result of RecordCause to the Updater after a restart. It has no effect if the
// record holds another cause.
func (u *Updater) RestoreCause(c cause.Cause) { u.why = c }

// Causes returns Status.Reason and Status.Stopped as causes, at full length.
func (u *Updater) Causes() (reason, stopped cause.Cause) {
	_, reason = u.status()
	return reason, u.stopCause()
}

// eventCause returns the cause in an event's code and text.
func eventCause(code cause.Code, text string) cause.Cause {
	if code == "" {
		return cause.Text(oneLine(text))
	}
	return legacy.ReportFields(code, oneLine(text))
}

// frozenCause is like eventCause for a field whose text selects the cause if there is no code. That is the
// released contract with drivers.
func frozenCause(code cause.Code, text string) cause.Cause {
	if code == "" {
		return legacy.ParseReport(oneLine(text))
	}
	return eventCause(code, text)
}

func textf(format string, args ...any) cause.Cause { return cause.Text(fmt.Sprintf(format, args...)) }

func shortText(c cause.Cause) string {
	text, _ := legacy.ShortReportText(c)
	return text
}

// oneLine converts text to a single line of valid UTF-8, at most MaxDetail bytes long.
func oneLine(text string) string {
	return human.Clip(strings.Join(strings.Fields(strings.ToValidUTF8(text, "?")), " "), MaxDetail)
}
