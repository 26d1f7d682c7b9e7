package netsim

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// turnOf is from when until when a robot's batch was open first; both are 0 if it never was.
func (x *RolloutResult) turnOf(robot string) (from, until float64) {
	open := false
	for _, s := range x.Steps {
		is := slices.Contains(s.Open, robot)
		if is && !open {
			from, open = s.At, true
		}
		if open {
			until = s.At
		}
		if open && !is {
			break
		}
	}
	return from, until
}

// switchedAt is when each robot first switched to the release of a rollout.
func (r *Report) switchedAt(x *RolloutResult) map[string]float64 {
	at := map[string]float64{}
	for _, s := range slices.Backward(r.Switches) {
		if s.Did == Activated && s.Release == x.Release && s.At >= x.began() {
			at[s.Robot] = s.At
		}
	}
	return at
}

// enoughTime is twice the longest that a robot took from its turn to its switch, in whole minutes.
func (r *Report) enoughTime(x *RolloutResult) time.Duration {
	longest := 1.0
	for robot, at := range r.switchedAt(x) {
		if from, _ := x.turnOf(robot); from > 0 {
			longest = max(longest, at-from)
		}
	}
	return time.Duration(math.Ceil(2*longest/60)) * time.Minute
}

// hintDeadlineTooShort is about robots that did not have the image when their batch went on without them. whole is
// when they had it, without those that were down meanwhile.
func hintDeadlineTooShort(r *Report, x *RolloutResult, p *rollout.Plan, whole map[string]float64) string {
	var late []string
	for _, robot := range slices.Sorted(maps.Keys(whole)) {
		if from, until := x.turnOf(robot); until-from >= float64(p.InstallDeadlineSeconds)-lookEvery.Seconds() && from > 0 && whole[robot] > until {
			late = append(late, robot)
		}
	}
	if len(late) == 0 {
		return ""
	}
	return fmt.Sprintf("%s went on without %s, which did not have the image after --install-deadline %s; %s is twice what the slowest needed",
		x.Release, some(late), strict.FormatDuration(time.Duration(p.InstallDeadlineSeconds)*time.Second), strict.FormatDuration(r.enoughTime(x)))
}

// hintWaitedInVain is what shortens the time of waitedInVain.
func hintWaitedInVain(r *Report, x *RolloutResult, p *rollout.Plan) string {
	waited, names := r.waitedInVain(x)
	if waited == 0 {
		return ""
	}
	text := fmt.Sprintf("%s need not wait for %s: starling rollout skip goes on at once", x.Release, some(names))
	enough := r.enoughTime(x)
	if slices.ContainsFunc(names, func(robot string) bool { from, until := x.turnOf(robot); return until-from > 2*enough.Seconds() }) && enough < time.Duration(p.InstallDeadlineSeconds)*time.Second {
		text += "; --install-deadline " + strict.FormatDuration(enough) + " is twice what the slowest of the others needed"
	}
	return text
}
