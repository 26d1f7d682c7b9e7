package netsim

import (
	"io"

	"github.com/starling-swarm/starling/netsim/report"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// The types of a report. Package netsim/report documents their fields: go doc ./netsim/report Report.
type (
	Report        = report.Report
	Note          = report.Note
	NoteSubject   = report.Subject
	Moment        = report.Moment
	Breach        = report.Breach
	Verdict       = report.Verdict
	RolloutResult = report.RolloutResult
	Step          = report.Step
	Switch        = report.Switch
	Left          = report.Left
	Completion    = report.Completion
	CurvePoint    = report.CurvePoint
	Seeding       = report.Seeding
	Leadership    = report.Leadership
	Electorate    = report.Electorate
	Machine       = report.Machine
	Cell          = report.Cell
	Uplink        = report.Uplink
	AirtimeUse    = report.AirtimeUse
	Freeze        = report.Freeze
	Warning       = report.Warning
	Stretch       = report.Stretch
	Sample        = report.Sample
	Trouble       = report.Trouble
	Outage        = report.Outage
	Series        = report.Series
	Finish        = report.Finish
	Alternative   = report.Alternative
	Tried         = report.Tried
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
