package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/scenario"
)

const (
	// fullFor is how long a cell must be saturated to cause a hint.
	fullFor = 30 * time.Second
	// sentOften is the number of uploaded copies of an image above which there is a hint. One copy
	// is the minimum, and repeated requests add a little.
	sentOften = 1.5
)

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
	if !slices.ContainsFunc(f.Scenario.Fleet, usesAccessPoint) { // there, a wired laptop is the cheapest source
		list = append(list, hintSentOften(r)...)
	}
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
	var all uint64
	for _, n := range r.Bytes {
		all += n
	}
	// Changing the download order would not reduce the traffic.
	images, cure := 100*r.Bytes["bulk"]/max(all, 1), "only a smaller release or a faster radio reduces the airtime; set max_rate to leave bandwidth for the robots' own traffic"
	if images < 50 {
		cure = "the rest is Starling's control and gossip traffic; to reduce it, use a network profile for slower links"
	}
	return append(list, fmt.Sprintf("radio saturated: cell %s %d,%d was at least %.0f%% busy for %s (peak %.0f%%); images were %d%% of the traffic: %s",
		c.Radio, c.X, c.Y, 100*saturated, format.Seconds(c.Full), 100*c.Peak, images, cure))
}

func usesAccessPoint(g scenario.Group) bool { return g.Radio == fabric.WiFi.Name }

// hintSentOften reports images that the operator uploaded several times.
func hintSentOften(r *Report) (list []string) {
	for _, c := range r.Completion {
		if n := r.SeedSent[c.Release]; n > sentOften && c.Shipped != nil {
			list = append(list, fmt.Sprintf("the operator uploaded %s %.1f times: robots downloaded it before their peers had it, or could not reach each other", c.Release, n))
		}
	}
	return list
}
