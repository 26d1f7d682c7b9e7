package report

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/netsim/internal/format"
)

// An Outage is a period in which the node of a machine was not running. To is the end of the run if
// the node never restarted.
type Outage struct {
	Machine string  `json:"machine"`
	From    float64 `json:"from"`
	To      float64 `json:"to"`
}

// outages pairs each crash or power loss in the event log with the machine's next boot.
func outages(notes []Note, end float64) []Outage {
	list, open := []Outage{}, map[string]int{}
	for _, n := range notes {
		switch i, down := open[n.Machine]; {
		case !down && (n.Kind == "power" || n.Kind == "crash"):
			open[n.Machine], list = len(list), append(list, Outage{n.Machine, n.At.Seconds(), end})
		case down && n.Kind == "boot":
			list[i].To = n.At.Seconds()
			delete(open, n.Machine)
		}
	}
	return list
}

// downAt reports whether a machine's node was down at the given time.
func (r *Report) downAt(machine string, at float64) bool {
	return slices.ContainsFunc(r.Outages, func(o Outage) bool { return o.Machine == machine && o.From <= at && at < o.To })
}

// notableDelay returns the minimum length, in seconds, of a delay that the report mentions. It is 5
// % of the rollout's duration, but at least one minute.
func (x *RolloutResult) notableDelay() float64 {
	return max(time.Minute.Seconds(), (x.ended()-x.began())/20)
}

// waitedForOffline returns how long batches stayed open only to wait for offline robots, and the
// names of those robots. A robot counts only if it was still offline when its batch closed. If the
// total is below notableDelay, the results are 0 and nil.
func (r *Report) waitedForOffline(x *RolloutResult) (waited float64, robots []string) {
	committed, off := r.firstSwitches(x, Committed), map[string]bool{}
	for i := 1; i < len(x.Steps); i++ {
		step, until := x.Steps[i-1], x.Steps[i].At
		from, absent := step.At, []string(nil)
		for _, robot := range step.Open {
			switch at, has := committed[robot]; {
			case has && at <= until:
				from = max(from, at)
			case r.downAt(robot, until):
				absent = append(absent, robot)
			default:
				from = until
			}
		}
		if step.Status != statusRunning || absent == nil || from >= until {
			continue
		}
		waited += until - from
		for _, robot := range absent {
			off[robot] = true
		}
	}
	if waited < x.notableDelay() {
		return 0, nil
	}
	return waited, slices.Sorted(maps.Keys(off))
}

// leaderless returns the total time without a leader during a rollout, and the midpoint of the
// longest such period.
func (r *Report) leaderless(x *RolloutResult) (seconds, middle float64) {
	end, longest := x.ended(), 0.0
	if x.Status == statusRunning {
		end = r.Virtual
	}
	for i, l := range r.Leaders {
		from, until := max(l.From, x.began()), end
		if i+1 < len(r.Leaders) {
			until = min(until, r.Leaders[i+1].From)
		}
		if l.Leader != "" || from >= until {
			continue
		}
		if seconds += until - from; until-from > longest {
			longest, middle = until-from, (from+until)/2
		}
	}
	return seconds, middle
}

// whyLeaderless explains why the voters had no quorum at the given time.
func (r *Report) whyLeaderless(at float64) string {
	var voters []string
	for _, e := range r.Voters {
		if e.From <= at {
			voters = e.Voters
		}
	}
	down := slices.DeleteFunc(slices.Clone(voters), func(name string) bool { return !r.downAt(name, at) })
	switch {
	case 2*len(down) >= len(voters):
		return fmt.Sprintf("%d of %d voters were offline: %s", len(down), len(voters), format.Names(down))
	case len(down) > 0:
		return fmt.Sprintf("with %s offline, the other %d voters could not reach each other reliably", format.Names(down), len(voters)-len(down))
	}
	return "the voters could not reach each other reliably"
}

// delays describes the time that a rollout lost to a missing leader or to offline robots.
func (r *Report) delays(x *RolloutResult) (list []string) {
	if seconds, middle := r.leaderless(x); seconds >= x.notableDelay() {
		list = append(list, fmt.Sprintf("%s: the swarm had no leader for %s, so the rollout could not advance: %s", x.Release, format.Seconds(seconds), r.whyLeaderless(middle)))
	}
	if seconds, off := r.waitedForOffline(x); seconds > 0 {
		list = append(list, fmt.Sprintf("%s: the rollout waited %s for offline robots: %s", x.Release, format.Seconds(seconds), format.Names(off)))
	}
	return list
}
