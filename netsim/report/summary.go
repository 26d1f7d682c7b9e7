package report

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/netsim/internal/format"
)

// answers summarizes each rollout: whether and when it completed, which robots lack the release,
// and when the operator could leave. Times are measured from the operator's command.
func (r *Report) answers() []string {
	list := []string{}
	for i := range r.Rollouts {
		x := &r.Rollouts[i]
		list = append(list, x.Release+" "+r.outcome(x))
		if x.rolledBack() {
			list = append(list, r.rollbackSummary(x)...)
		}
		if x.rolledBack() || r.rolloutOf(x.Release) != x {
			continue
		}
		s := r.seedingOf(x.Release)
		if s != nil && (s.SafeToLeave != nil || len(x.Without) > 0) {
			list = append(list, x.Release+": "+s.sentence())
		}
		if s == nil || !slices.Contains(s.Stranded, "") {
			list = append(list, x.missing()...)
		}
		list = slices.Concat(list, r.restartedNote(x), r.delays(x), r.withDefaultSoak(x))
	}
	return list
}

// restartedNote names the robots that restarted during the rollout and still got the release.
func (r *Report) restartedNote(x *RolloutResult) []string {
	arrived := r.firstCommits(x)
	well := slices.DeleteFunc(slices.Clone(x.Restarted), func(robot string) bool {
		return !slices.ContainsFunc(arrived, func(s Switch) bool { return s.Robot == robot }) ||
			slices.ContainsFunc(x.Without, func(l Left) bool { return l.Robot == robot })
	})
	if len(well) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s also reached these robots, which restarted during the rollout: %s", x.Release, format.Names(well))}
}

// withDefaultSoak estimates how long a completed rollout would have taken with the default soak
// times. It returns nil if the default soak times would add less than an hour.
func (r *Report) withDefaultSoak(x *RolloutResult) []string {
	if x.plan == nil || x.Status != statusDone {
		return nil
	}
	usual := rollout.DefaultPlan()
	usualBefore, usualAll := x.soakSeconds(&usual)
	before, all := x.soakSeconds(x.plan)
	if usualAll-all < time.Hour.Seconds() {
		return nil
	}
	last := 0.0
	for _, s := range r.firstCommits(x) {
		if s.At <= x.ended() { // a robot that catches up later does so on its return, regardless of soak times
			s.At += max(usualBefore-before, 0)
		}
		last = max(last, s.At)
	}
	about := func(at float64) string { return roughly(max(at-x.began(), 0)) }
	return []string{fmt.Sprintf("%s: this plan soaks for %s in total; with the default soak times, the last robot would be updated after about %s, and the rollout would complete after about %s",
		x.Release, format.Seconds(all), about(last), about(x.ended()+usualAll-all))}
}

// roughly formats an estimated duration. A duration of one hour or more is rounded to ten minutes.
func roughly(seconds float64) string {
	if seconds >= time.Hour.Seconds() {
		seconds = 600 * math.Round(seconds/600)
	}
	return format.Seconds(seconds)
}

// soakSeconds returns how much soak time plan p would require for this rollout's canaries and
// waves. The first result is the soak time until the last wave opens, and the second is the total.
func (x *RolloutResult) soakSeconds(p *rollout.Plan) (before, all float64) {
	if n := len(x.Canaries); n > 0 {
		all = max(float64(p.CanaryGate.SoakSeconds), float64(p.CanaryGate.ExposureSeconds)/float64(n))
	}
	waves := map[string]bool{}
	for _, s := range x.Steps {
		if strings.HasPrefix(s.Stage, stageWave) && len(s.Open) > 0 && !waves[s.Stage] {
			waves[s.Stage] = true
			before, all = all, all+float64(p.WaveGate.SoakSeconds)
		}
	}
	return before, max(all, before+float64(p.SoakGate.SoakSeconds)) // the final soak counts from each robot's commit
}

// rolledBack reports whether the rollout was aborted or rolled back, or is rolling back.
func (x *RolloutResult) rolledBack() bool {
	return slices.Contains([]string{statusReverting, statusReverted, statusAborted}, x.Status)
}

// rollbackSummary describes when a rolled-back rollout was stopped and when the last robot left its
// release.
func (r *Report) rollbackSummary(x *RolloutResult) []string {
	stop := slices.IndexFunc(x.Steps, func(s Step) bool { return s.Status != statusRunning })
	on, back := map[string]bool{}, 0.0
	for _, s := range r.Switches {
		if component(s.Release) != component(x.Release) || s.At < x.began() {
			continue
		}
		if s.Release == x.Release {
			on[s.Robot] = true
		} else if on[s.Robot] {
			delete(on, s.Robot)
			back = s.At
		}
	}
	if stop < 0 || len(on) > 0 || back == 0 {
		return nil
	}
	first := x.Steps[stop]
	if first.Status != statusHeld {
		first.Status, first.Reason = "stopped", ""
	}
	return []string{fmt.Sprintf("%s: all robots rolled back after %s; the rollout was %s after %s%s", x.Release, format.Seconds(back-x.began()), first.Status, format.Seconds(max(first.At-x.began(), 0)), human.WithCause("", first.Reason))}
}

// completionOf returns the Completion of a release, or the zero value.
func (r *Report) completionOf(release string) Completion {
	return lists.First(r.Completion, func(c Completion) bool { return c.Release == release })
}

// firstCommits returns each robot's first commit of the rollout's release. It ignores repeated
// commits, which happen when a robot rolls back from a later release.
func (r *Report) firstCommits(x *RolloutResult) (out []Switch) {
	has := map[string]bool{}
	for _, s := range r.Switches {
		if s.Did == Committed && s.Release == x.Release && s.At >= x.began() && !has[s.Robot] {
			has[s.Robot], out = true, append(out, s)
		}
	}
	return out
}

// lastCommit returns the time of the latest commit that firstCommits returns, or 0 if there is
// none.
func (r *Report) lastCommit(x *RolloutResult) (at float64) {
	for _, s := range r.firstCommits(x) {
		at = s.At
	}
	return at
}

// outcome describes the result of a rollout.
func (r *Report) outcome(x *RolloutResult) string {
	c := r.completionOf(x.Release)
	after := func(at float64) string { return format.Seconds(max(at-x.began(), 0)) }
	if x.rolledBack() {
		return fmt.Sprintf("is %s after %s, in %s; it ran on %d of %d robots%s", terms.Status(x.Status), after(x.ended()), x.Stage, len(x.Touched), c.For, human.WithCause("", x.Reason))
	}
	var text string
	switch {
	case len(x.Without) == 0 && c.Last != nil:
		text = fmt.Sprintf("is on all %d robots after %s", c.For, after(*c.Last))
	case c.Robots > 0:
		text = fmt.Sprintf("is on %d of %d robots after %s", c.Robots, c.For, after(r.lastCommit(x)))
	default:
		text = "is on no robot"
	}
	switch x.Status {
	case statusRunning:
		return fmt.Sprintf("%s; the run ended after %s with the rollout still in %s%s", text, after(r.Virtual), x.Stage, human.WithCause("", x.Reason))
	case statusHeld:
		return fmt.Sprintf("%s; after %s the rollout is held for an operator in %s%s", text, after(x.ended()), x.Stage, human.WithCause("", x.Reason))
	}
	text += "; the rollout ended after " + after(x.ended())
	var late []string
	for _, s := range r.firstCommits(x) {
		if s.At > x.ended() {
			late = append(late, s.Robot)
		}
	}
	if len(late) > 0 {
		text += ", without " + format.Names(late) + ", which caught up later"
	}
	return text + human.WithCause("", x.Reason)
}

// shownReasons is the maximum number of reasons that are listed for missing robots.
const shownReasons = 4

// missing returns one sentence for each reason why robots lack the release.
func (x *RolloutResult) missing() (list []string) {
	var reasons []string
	robots := map[string][]string{}
	for _, l := range x.Without {
		why := l.Why
		hadTurn := slices.ContainsFunc(x.Steps, func(s Step) bool { return slices.Contains(s.Open, l.Robot) })
		if why == WhyNotSwitched && !hadTurn && (x.Status == statusRunning || x.Status == statusHeld) {
			why = "waiting for a later batch"
		} else if why == WhyNotSwitched && l.Says != "" {
			why = strings.TrimLeft(strings.TrimPrefix(l.Says, l.Robot), ": ")
		}
		if robots[why] == nil {
			reasons = append(reasons, why)
		}
		robots[why] = append(robots[why], l.Robot)
	}
	for i, why := range reasons {
		if i == shownReasons {
			return append(list, fmt.Sprintf("%s is missing on further robots for %s; use --json to see all", x.Release, human.Count(len(reasons)-i, "other reason")))
		}
		list = append(list, fmt.Sprintf("%s is not on %s: %s", x.Release, format.Names(robots[why]), why))
	}
	return list
}

// shortfall describes the last release that did not reach all its robots, or returns "" if there is
// none. The scenario need not have an expectation about that release. Releases that the scenario
// expects to be rolled back are ignored.
func (r *Report) shortfall() string {
	for i := range slices.Backward(r.Rollouts) {
		x := &r.Rollouts[i]
		if c := r.completionOf(x.Release); len(x.Without) > 0 && !x.Unwanted {
			return fmt.Sprintf("%s is on %d of %d robots", x.Release, c.Robots, c.For)
		}
	}
	return ""
}
