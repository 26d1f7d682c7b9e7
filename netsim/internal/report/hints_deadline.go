package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// stepResolution is the accuracy of Step.At in seconds. The simulator polls the nodes once a second.
const stepResolution = 1

// batchWindow returns the first period in which a robot was in an open batch. Both results are 0 if
// the robot was never in an open batch.
func (x *RolloutResult) batchWindow(robot string) (from, until float64) {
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

// firstSwitches returns when each robot first activated or committed the release of a rollout. did is
// Activated or Committed.
func (r *Report) firstSwitches(x *RolloutResult, did string) map[string]float64 {
	at := map[string]float64{}
	for _, s := range slices.Backward(r.Switches) {
		if s.Did == did && s.Release == x.Release && s.At >= x.began() {
			at[s.Robot] = s.At
		}
	}
	return at
}

// enoughTime suggests an install deadline. It returns twice the longest time that any robot took
// from the opening of its batch to its switch, rounded up to minutes. Robots named in the optional
// arguments are ignored.
func (r *Report) enoughTime(x *RolloutResult, but ...string) time.Duration {
	longest := 1.0
	for robot, at := range r.firstSwitches(x, Activated) {
		if from, _ := x.batchWindow(robot); from > 0 && !slices.Contains(but, robot) {
			longest = max(longest, at-from)
		}
	}
	return time.Duration(math.Ceil(2*longest/60)) * time.Minute
}

// hintDeadlineTooShort returns a hint about robots that were still downloading when their install
// deadline passed, or "". The argument whole maps each robot to the time at which its download
// completed. That map omits robots that restarted.
func hintDeadlineTooShort(r *Report, x *RolloutResult, p *rollout.Plan, whole map[string]float64) string {
	var late []string
	for _, robot := range slices.Sorted(maps.Keys(whole)) {
		if from, until := x.batchWindow(robot); until-from >= float64(p.InstallDeadlineSeconds)-stepResolution && from > 0 && whole[robot] > until {
			late = append(late, robot)
		}
	}
	if len(late) == 0 {
		return ""
	}
	return fmt.Sprintf("the rollout of %s continued without %s, which had not downloaded the image within --install-deadline %s; try %s, twice the update time of the slowest robot",
		x.Release, format.Names(late), strict.FormatDuration(time.Duration(p.InstallDeadlineSeconds)*time.Second), strict.FormatDuration(r.enoughTime(x)))
}

// shorterDeadline returns an install deadline that would greatly shorten the wait for the given
// offline robots, and would still be long enough for all other robots. It returns 0 if there is no
// such deadline.
func (r *Report) shorterDeadline(x *RolloutResult, off []string, deadline time.Duration) time.Duration {
	enough := r.enoughTime(x, off...)
	for _, robot := range off {
		if from, until := x.batchWindow(robot); enough < deadline && until-from > 2*enough.Seconds() {
			return enough
		}
	}
	return 0
}

// armed returns the robots that were ready to switch before their batch closed. It computes
// RolloutResult.Armed from Facts.Reached.
func (x *RolloutResult) armed(reached map[scenario.Condition]time.Duration) (robots []string) {
	for c, at := range reached {
		if c.Event != member.Armed.String() || string(c.Release) != x.Release {
			continue
		}
		if _, until := x.batchWindow(c.Robot); at.Seconds() < until {
			robots = append(robots, c.Robot)
		}
	}
	slices.Sort(robots)
	return robots
}

// waitedFor splits the offline robots that a rollout waited for (see waitedForOffline) into two
// lists. The absent robots had not started to switch, and the operator can skip them. The silent
// robots stopped reporting during their switch, and cannot be skipped.
func (r *Report) waitedFor(x *RolloutResult) (absent, silent []string) {
	_, names := r.waitedForOffline(x)
	for _, robot := range names {
		if slices.Contains(x.Armed, robot) {
			silent = append(silent, robot)
		} else {
			absent = append(absent, robot)
		}
	}
	return absent, silent
}

// hintWaitedForOffline suggests how to shorten the wait for absent robots.
func hintWaitedForOffline(r *Report, x *RolloutResult, p *rollout.Plan) string {
	absent, _ := r.waitedFor(x)
	if len(absent) == 0 {
		return ""
	}
	text := fmt.Sprintf("the rollout of %s does not need to wait for %s: to continue immediately, use starling rollout skip", x.Release, format.Names(absent))
	if enough := r.shorterDeadline(x, absent, time.Duration(p.InstallDeadlineSeconds)*time.Second); enough > 0 {
		text += ", or set --install-deadline " + strict.FormatDuration(enough) + " (twice the update time of the slowest other robot)"
	}
	return text
}

// hintFellSilent returns a hint about robots that stopped reporting during their switch, or "". The
// hint names the deadline that determines how long the rollout waits for them.
func hintFellSilent(r *Report, x *RolloutResult, p *rollout.Plan) string {
	_, silent := r.waitedFor(x)
	if len(silent) == 0 {
		return ""
	}
	return fmt.Sprintf("%s stopped reporting while updating to %s: the swarm cannot determine the cause, so it waits for --silence-deadline %s and then counts a failure",
		format.Names(silent), x.Release, strict.FormatDuration(time.Duration(p.SilenceDeadlineSeconds)*time.Second))
}

// hintRetryPause returns a hint if a stage was idle while it waited to retry deferred robots, and
// "" otherwise. It describes only the first such wait.
func hintRetryPause(x *RolloutResult) string {
	steps := slices.CompactFunc(slices.Clone(x.Steps), func(a, b Step) bool { // a new reason does not end an idle period
		return len(a.Open)+len(b.Open) == 0 && a.Status == b.Status && a.Stage == b.Stage
	})
	for i := 1; i < len(steps); i++ {
		idle, next := steps[i-1], steps[i]
		if len(idle.Open) > 0 || idle.Status != next.Status || idle.Stage != next.Stage || next.At-idle.At < 60 {
			continue
		}
		again := slices.DeleteFunc(slices.Clone(next.Open), func(robot string) bool {
			from, _ := x.batchWindow(robot)
			return from == next.At
		})
		if len(again) > 0 {
			return fmt.Sprintf("the rollout of %s was idle for %s in %s, waiting for %s: a deferred robot is retried when it is ready; to continue without it, use starling rollout skip",
				x.Release, strict.FormatDuration(time.Duration(next.At-idle.At)*time.Second), next.Stage, format.Names(again))
		}
	}
	return ""
}
