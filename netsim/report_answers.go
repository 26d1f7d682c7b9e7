package netsim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/netsim/scenario"
)

// answers are what a person asks of each rollout: is it done, when, who is missing, when may I go. Times count
// from its command.
func (r *Report) answers() []string {
	list := []string{}
	for i := range r.Rollouts {
		x := &r.Rollouts[i]
		list = append(list, x.Release+" "+r.fate(x))
		if x.cameBack() {
			list = append(list, r.wayBack(x)...)
		}
		if x.cameBack() || r.rolloutOf(x.Release) != x {
			continue
		}
		s := r.seedingOf(x.Release)
		if s != nil && (s.SafeToLeave != nil || len(x.Without) > 0) {
			list = append(list, x.Release+": "+s.sentence())
		}
		if s == nil || !slices.Contains(s.Stranded, "") {
			list = append(list, x.missing()...)
		}
	}
	return list
}

// cameBack reports whether the swarm has turned against the release.
func (x *RolloutResult) cameBack() bool {
	return slices.Contains([]string{"reverting", "reverted", "aborted"}, x.Status)
}

// wayBack says when the swarm stopped a release that it took back, and when the last robot had left it.
func (r *Report) wayBack(x *RolloutResult) []string {
	stop := slices.IndexFunc(x.Steps, func(s Step) bool { return s.Status != "running" })
	on, back := map[string]bool{}, 0.0
	for _, s := range r.Switches {
		component, _ := scenario.Ref(s.Release).Split()
		if of, _ := scenario.Ref(x.Release).Split(); component != of || s.At < x.began() {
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
	if first.Status != "held" {
		first.Status, first.Reason = "stopped", ""
	}
	return []string{fmt.Sprintf("%s: all robots are back after %s; it was %s after %s%s", x.Release, clock(back-x.began()), first.Status, clock(max(first.At-x.began(), 0)), because(first.Reason))}
}

// completionOf is that of a release.
func (r *Report) completionOf(release string) Completion {
	if i := slices.IndexFunc(r.Completion, func(c Completion) bool { return c.Release == release }); i >= 0 {
		return r.Completion[i]
	}
	return Completion{}
}

// arrivals are the switches by which robots committed the release of a rollout, one for each: not
// again, when they came back to it from a later one.
func (r *Report) arrivals(x *RolloutResult) (out []Switch) {
	has := map[string]bool{}
	for _, s := range r.Switches {
		if s.Did == Committed && s.Release == x.Release && s.At >= x.began() && !has[s.Robot] {
			has[s.Robot], out = true, append(out, s)
		}
	}
	return out
}

// lastCommit is the time of the last of the arrivals; 0 is never.
func (r *Report) lastCommit(x *RolloutResult) (at float64) {
	for _, s := range r.arrivals(x) {
		at = s.At
	}
	return at
}

// fate is what became of a rollout.
func (r *Report) fate(x *RolloutResult) string {
	c := r.completionOf(x.Release)
	after := func(at float64) string { return clock(max(at-x.began(), 0)) }
	if x.cameBack() {
		return fmt.Sprintf("is %s after %s, in %s; %d of %d robots had run it%s", x.Status, after(x.ended()), x.Stage, len(x.Touched), c.For, because(x.Reason))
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
	case "running":
		return fmt.Sprintf("%s; when the run ends, after %s, its rollout is still in %s%s", text, after(r.Virtual), x.Stage, because(x.Reason))
	case "held":
		return fmt.Sprintf("%s; after %s its rollout waits for a person, in %s%s", text, after(x.ended()), x.Stage, because(x.Reason))
	}
	text += "; its rollout is over after " + after(x.ended())
	var late []string
	for _, s := range r.arrivals(x) {
		if s.At > x.ended() {
			late = append(late, s.Robot)
		}
	}
	if len(late) > 0 {
		text += ", without " + some(late) + ", which caught up later"
	}
	return text + because(x.Reason)
}

// shownReasons is how many reasons for missing robots are told.
const shownReasons = 4

// missing is a sentence for each reason for which robots do not have the release.
func (x *RolloutResult) missing() (list []string) {
	var reasons []string
	robots := map[string][]string{}
	for _, l := range x.Without {
		why := l.Why
		hadTurn := slices.ContainsFunc(x.Steps, func(s Step) bool { return slices.Contains(s.Open, l.Robot) })
		if why == notSwitched && !hadTurn && (x.Status == "running" || x.Status == "held") {
			why = "its turn has not come"
		} else if why == notSwitched && l.Says != "" {
			why = strings.TrimLeft(strings.TrimPrefix(l.Says, l.Robot), ": ")
		}
		if robots[why] == nil {
			reasons = append(reasons, why)
		}
		robots[why] = append(robots[why], l.Robot)
	}
	for i, why := range reasons {
		if i == shownReasons {
			return append(list, fmt.Sprintf("%s is not on others for %d more reasons; --json has all", x.Release, len(reasons)-i))
		}
		list = append(list, fmt.Sprintf("%s is not on %s: %s", x.Release, some(robots[why]), why))
	}
	return list
}

// some are the first few of names.
func some(names []string) string {
	const few = 6
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few-1], ", "), len(names)-few+1)
	}
	return strings.Join(names, ", ")
}

// shortfall is what no expectation need have asked for, and a person would: empty if there is none.
func (r *Report) shortfall() string {
	for i := range slices.Backward(r.Rollouts) {
		x := &r.Rollouts[i]
		if c := r.completionOf(x.Release); len(x.Without) > 0 && !x.Unwanted {
			return fmt.Sprintf("%s is on %d of %d robots", x.Release, c.Robots, c.For)
		}
	}
	return ""
}
