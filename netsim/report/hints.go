package report

import (
	"cmp"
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

// fullFor is how long a cell must be saturated to cause a hint.
const fullFor = 30 * time.Second

// hints returns suggestions for the operator, based on what happened in the run.
func (r *Report) hints(f Facts) (list []string) {
	for i := range r.Rollouts {
		x := &r.Rollouts[i]
		p := x.plan
		if p == nil {
			continue
		}
		whole := maps.Clone(f.Downloaded[x.Release])
		maps.DeleteFunc(whole, func(robot string, _ float64) bool { return slices.Contains(x.Restarted, robot) })
		for _, h := range []string{
			cmp.Or(hintFrozen(x, f.Frozen), hintRunTooShort(r, x, p, f.Scenario.Duration)), hintWideFailure(r, x, p), hintShortCanarySoak(r, x, p),
			hintWaitedForOffline(r, x, p), hintFellSilent(r, x, p), hintRetryPause(x), hintDeadlineTooShort(r, x, p, whole),
		} {
			if h != "" {
				list = append(list, h)
			}
		}
	}
	if p := betterProfile(f.Scenario); p != "" && r.shortfall() != "" {
		list = append(list, fmt.Sprintf("profile %s is meant for faster links than these: set world: {profile: %s} in the scenario, and use starling init --profile %[2]s for the real swarm", f.Scenario.World.Profile, p))
	}
	list = append(list, hintFullChannel(r)...)
	return append(list, hintStuckStep(f.Notes)...)
}

// hintStuckStep reports story steps that were still failing at the end of the run.
func hintStuckStep(notes []Note) []string {
	last := map[string]Note{} // the last note about a step, by machine
	for _, n := range notes {
		if n.Kind == "step" || n.Kind == "step-failed" {
			last[n.Machine] = n
		}
	}
	var list []string
	for _, machine := range slices.Sorted(maps.Keys(last)) {
		if n := last[machine]; n.Kind == "step-failed" {
			list = append(list, fmt.Sprintf("%s retried a story step until %s without success: %s", machine, format.Seconds(n.At.Seconds()), n.Text))
		}
	}
	return list
}

// hintFrozen reports a rollout that cannot end because updates are frozen.
func hintFrozen(x *RolloutResult, frozen bool) string {
	if x.Status != statusRunning || !frozen {
		return ""
	}
	return x.Release + " cannot continue while updates are frozen: add a clear step to the story"
}

// hintRunTooShort explains a rollout that was still running when the scenario's duration ran out.
func hintRunTooShort(r *Report, x *RolloutResult, p *rollout.Plan, lasts time.Duration) string {
	if x.Status != statusRunning || r.Virtual < lasts.Seconds()-1 || len(x.Steps) == 0 {
		return ""
	}
	if s := r.seedingOf(x.Release); s != nil && s.CutOff != nil && (s.Most < 1 || len(s.Stranded) > 0) {
		return fmt.Sprintf("the laptop must stay within range of a robot until it has seeded %s: check the laptop's position, and the faults at %s", x.Release, format.Seconds(*s.CutOff))
	} else if s != nil && len(s.Stranded) > 0 {
		return fmt.Sprintf("the laptop must stay online longer, or return, to seed %s: to see how long it is needed, add {after: safe-to-leave %[1]s, leave: operator} to the story", x.Release)
	}
	if len(x.Without) > 0 && !slices.ContainsFunc(x.Without, func(l Left) bool { return l.Why != WhyOff }) {
		return "" // a longer run would not switch them on
	}
	if p.Transfer.OnlyWhen&rollout.WhenCharging != 0 {
		return fmt.Sprintf("robots download %s only while charging, but simulated robots never report charging: remove \"charging\" from only_when", x.Release)
	}
	soak := SoakTime(p)
	left := lasts.Seconds() - x.began()
	if soak.Seconds() > left {
		return fmt.Sprintf("the soak times exceed the duration: the rollout of %s had %s to run, but the plan needs %s for soaking alone; increase \"duration\", or shorten the soak times", x.Release, format.Seconds(left), format.Seconds(soak.Seconds()))
	}
	return fmt.Sprintf("%s was still in %s when the run ended at %s: increase \"duration\" to see the result", x.Release, x.Stage, format.Seconds(r.Virtual))
}

// SoakTime returns the total soak time of a plan, which is the minimum duration of its rollout.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
func SoakTime(p *rollout.Plan) time.Duration {
	sum := uint64(p.WaveGate.SoakSeconds)*uint64(len(p.Waves)) + uint64(p.SoakGate.SoakSeconds)
	if p.CanaryPermille > 0 || p.CanaryMin > 0 {
		sum += uint64(p.CanaryGate.SoakSeconds)
	}
	return time.Duration(sum) * time.Second
}

// hintWideFailure reports a release that failed after at least half of the robots had run it.
func hintWideFailure(r *Report, x *RolloutResult, p *rollout.Plan) string {
	at := failedIn(x)
	if at == "" || at == stageCanary || len(p.Waves) == 0 || r.Robots == 0 {
		return ""
	}
	share := 100 * len(x.Touched) / r.Robots
	if share < 50 {
		return ""
	}
	return fmt.Sprintf("wave too large: %s failed in %s, after %d of %d robots had run it; add a smaller wave before it to detect the failure on fewer robots", x.Release, at, len(x.Touched), r.Robots)
}

// failedIn returns the stage in which a rollout first failed, or "".
func failedIn(x *RolloutResult) string {
	bad := []string{statusHeld, statusReverting, statusReverted}
	for _, s := range x.Steps {
		if slices.Contains(bad, s.Status) && s.Reason != "" {
			return s.Stage
		}
	}
	return ""
}

// hintShortCanarySoak reports a failure that took longer to appear than the canary soak time.
func hintShortCanarySoak(r *Report, x *RolloutResult, p *rollout.Plan) string {
	at := failedIn(x)
	if at == "" || at == stageCanary || len(x.Canaries) == 0 {
		return ""
	}
	soak := float64(p.CanaryGate.SoakSeconds)
	var late float64 // longest time from activation to rollback
	on := map[string]float64{}
	for _, s := range r.Switches {
		switch {
		case s.Did == Activated && s.Release == x.Release:
			on[s.Robot] = s.At
		case s.Did == WentBack && on[s.Robot] > 0:
			if !slices.ContainsFunc(x.Steps, func(st Step) bool { return st.Status == statusReverting && st.At <= s.At }) { // the robot rolled back by itself
				late = max(late, s.At-on[s.Robot])
			}
			delete(on, s.Robot)
		}
	}
	if late <= soak {
		return ""
	}
	return fmt.Sprintf("canary soak too short: robots failed as late as %s after activating %s, but the canaries soaked for only %s", format.Seconds(late), x.Release, format.Seconds(soak))
}

// hintFullChannel reports the radio cell that was saturated for longest.
func hintFullChannel(r *Report) (list []string) {
	worst := -1
	for i, c := range r.Cells {
		if c.Full >= max(fullFor.Seconds(), r.Virtual/20) && (worst < 0 || c.Full > r.Cells[worst].Full) {
			worst = i
		}
	}
	if worst < 0 {
		return nil
	}
	c := r.Cells[worst]
	// Changing the download order would not reduce the traffic.
	images, cure := 100*r.Bytes["bulk"]/max(total(r.Bytes), 1), "only a smaller release or a faster radio reduces the airtime; set max_rate to leave bandwidth for the robots' own traffic"
	if images < 50 {
		cure = "the rest is Starling's control and gossip traffic; to reduce it, use a network profile for slower links"
	}
	return append(list, fmt.Sprintf("radio saturated: cell %s %d,%d was at least %.0f%% busy for %s (peak %.0f%%); images were %d%% of the traffic: %s",
		c.Radio, c.X, c.Y, 100*saturated, format.Seconds(c.Full), 100*c.Peak, images, cure))
}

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
