package netsim

import (
	"io"

	"github.com/starling-swarm/starling/netsim/internal/report"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// The types of a report. Their fields and methods are documented in netsim/internal/report.
type (
	// Report is the result of one run. Times are seconds of virtual time since the start of the run.
	Report = report.Report
	// Note is an entry in the event log of a run.
	Note = report.Note
	// NoteSubject holds the facts of a Note.
	NoteSubject = report.Subject
	// Moment is a Note in a Report.
	Moment = report.Moment
	// Breach is a violation of an invariant in a Report.
	Breach = report.Breach
	// Verdict is the result of checking one invariant.
	Verdict = report.Verdict
	// RolloutResult describes how one rollout went.
	RolloutResult = report.RolloutResult
	// Step is the state of a rollout from a given time on.
	Step = report.Step
	// Switch is a change of the release that a robot runs.
	Switch = report.Switch
	// Left describes a robot that was left behind on another release.
	Left = report.Left
	// Completion gives the times at which a release reached the robots.
	Completion = report.Completion
	// CurvePoint is the number of robots that have committed a release at a given time.
	CurvePoint = report.CurvePoint
	// Seeding describes how long the operator had to stay to upload a release.
	Seeding = report.Seeding
	// Leadership names the leader from a given time on.
	Leadership = report.Leadership
	// Electorate lists the voters from a given time on.
	Electorate = report.Electorate
	// Machine is a simulated computer with its traffic counters.
	Machine = report.Machine
	// Cell is the airtime used in one radio cell.
	Cell = report.Cell
	// Uplink is the traffic between a site and the rest of the network.
	Uplink = report.Uplink
	// AirtimeUse is the total airtime of a run, and the part that the shipped images used.
	AirtimeUse = report.AirtimeUse
	// Freeze describes how fast a freeze of updates reached the robots.
	Freeze = report.Freeze
	// Warning is a warning that a node showed for a minute or longer.
	Warning = report.Warning
	// Stretch is the traffic of the machines in one role near the end of a run.
	Stretch = report.Stretch
	// Sample is a snapshot of the swarm.
	Sample = report.Sample
	// Trouble is an injected fault with its start and end.
	Trouble = report.Trouble
	// Outage is a period in which the node of a machine was not running.
	Outage = report.Outage
	// Series summarizes runs of one scenario with different seeds.
	Series = report.Series
	// Finish gives percentiles of the time that a release took to reach all robots.
	Finish = report.Finish
	// Alternative is a scenario with one change that an operator could make.
	Alternative = report.Alternative
	// Tried is the result of comparing an Alternative with the original run.
	Tried = report.Tried
)

// The JSON schemas of a Report and a Series. The version increases when a key changes its meaning
// or is removed.
const (
	ReportSchema = report.ReportSchema
	SeriesSchema = report.SeriesSchema
)

// The values of Switch.Did.
const (
	Activated = report.Activated
	Committed = report.Committed
	WentBack  = report.WentBack // rolled back to Switch.Release
)

// The values of Verdict.Verdict.
const (
	Held      = report.Held
	Broken    = report.Broken
	Unchecked = report.Unchecked // the scenario excludes the invariant
)

// Text writes reports as plain text. A single run is shown in full. For several runs it lists the
// failures and summarizes the series.
func Text(out io.Writer, reports []*Report) error { return report.Text(out, reports) }

// HTML writes a self-contained page about runs of a scenario. The page has no scripts and loads no
// external resources.
func HTML(out io.Writer, s *scenario.Scenario, reports []*Report) error {
	return report.HTML(out, s, reports)
}

// NewSeries summarizes reports of one scenario. There must be at least one report.
func NewSeries(reports []*Report) *Series { return report.NewSeries(reports) }

// UpperBound returns the one-sided 95 % Clopper-Pearson upper bound of the failure probability,
// given the number of failed runs. With no failure it is about 3/runs.
func UpperBound(runs, failed int) float64 { return report.UpperBound(runs, failed) }

// Alternatives returns changes to scenario s that might improve its last rollout. r is the report
// of a run of s.
func Alternatives(s *scenario.Scenario, r *Report) []Alternative { return report.Alternatives(s, r) }
