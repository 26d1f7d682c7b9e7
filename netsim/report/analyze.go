// Package report turns the observations of a simulation run into a report. It derives completion
// times, verdicts, hints and advice, and renders them as text and HTML.
//
// The package works on plain data and has no access to the simulated world. During a run the
// simulator feeds a Timeline. After the run it fills in the observed fields of a Report and calls
// Analyze.
//
// Package netsim has aliases of the data types. Programs that only read reports need none of the functions.
package report

import (
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// Facts are the observations that Analyze needs in addition to those in the Report.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
type Facts struct {
	Scenario *scenario.Scenario
	Expect   *scenario.Expect
	Notes    []Note // the event log, oldest first
	Timeline *Timeline
	Cells    []fabric.CellTraffic
	// Plans are the plans that the run's operators signed, by rollout ID.
	Plans map[uint64]*rollout.Plan
	// Targets is the set of robots that should run each release.
	Targets map[string]map[string]bool
	// Downloaded is when a robot first had the whole image, in seconds, by release and robot.
	Downloaded map[string]map[string]float64
	// Reached is when each condition first became true.
	Reached map[scenario.Condition]time.Duration
	// Freezes lists the operators' commands to freeze updates, oldest first.
	Freezes []FreezeCommand
	// Frozen is true if any robot was halted when it was last observed.
	Frozen bool
}

// Analyze fills in the fields of r that derive from its other fields and from f. It appends to
// r.Unmet, r.Hints and r.Answers.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
func Analyze(r *Report, f Facts) {
	t := f.Timeline
	r.Leaders, r.Voters, r.Samples = append([]Leadership{}, t.leaders...), append([]Electorate{}, t.voters...), append([]Sample{}, t.samples...)
	r.Cells = []Cell{}
	for _, c := range f.Cells {
		k := cell{c.Radio, c.X, c.Y}
		r.Cells = append(r.Cells, Cell{c.Radio, c.X, c.Y, c.Busy.Seconds() / max(r.Virtual, 1), t.air.peak[k], t.air.full[k].Seconds()})
	}
	r.Rest, r.Faults, r.Outages = r.stretches(t.last), faultSpans(f.Notes), outages(f.Notes, r.Virtual)
	r.extrapolate(t.last)
	r.Freezes = r.freezes(f)
	r.Unmet = append(r.Unmet, r.exceededLimits(f.Expect)...)
	r.Verdicts = verdicts(f.Expect, r.Violations)
	r.Completed = map[string]float64{}
	r.complete(f.Targets, f.Downloaded)
	for i := range r.Rollouts {
		x := &r.Rollouts[i]
		x.plan, x.Restarted, x.Armed = f.Plans[x.ID], r.restarted(x, f), x.armed(f.Reached)
	}
	r.Hints, r.Answers = append(r.Hints, r.hints(f)...), append(r.Answers, r.answers()...)
}
