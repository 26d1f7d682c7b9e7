package report

import (
	"cmp"
	"fmt"
	"html/template"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/netsim/internal/format"
)

// ganttRows is the maximum number of robots in the chart of a rollout.
const ganttRows = 40

// curvePlot draws the number of robots that have committed each release over time.
func curvePlot(r *Report) template.HTML {
	d, y, low := newCountChart(r.Robots, r.Virtual)
	for i, c := range r.Completion {
		spots := []dataPoint{{0, 0}}
		for _, p := range r.Curve {
			if p.Release == c.Release {
				spots = append(spots, dataPoint{p.At, float64(p.Robots)})
			}
		}
		d.curve(spots, true, y, colorClass(i), c.Release)
	}
	d.text(plotLeft, low+34, "start", "tick", "Number of robots that have committed each release")
	return d.svg("Number of robots that have committed each release, over time")
}

// colorClass returns the CSS class for the i-th data series.
func colorClass(i int) string { return fmt.Sprintf("c%d", i%6) }

// rolloutPlot draws a Gantt chart of the robots in a rollout, canaries first.
func rolloutPlot(r *Report, x *RolloutResult) template.HTML {
	rows := slices.Clone(x.Canaries)
	for _, name := range x.Touched {
		rows = lists.AppendNew(rows, name)
	}
	left := max(len(rows)-ganttRows, 0)
	rows = rows[:len(rows)-left]
	from, to := x.began(), min(r.Virtual, x.ended()+0.05*r.Virtual)
	d := newDrawing(rowHeight*float64(len(rows)+1)+44, to-from)
	stages(d, x, from)
	for i, name := range rows {
		y := rowHeight * float64(i+1)
		label := name
		if slices.Contains(x.Canaries, name) {
			label = "◆ " + name
		}
		d.row(y, label)
		for _, s := range spans(r, x, name) {
			if s.to > from {
				d.rect(d.x(s.from-from), y+3, d.x(s.to-from)-d.x(s.from-from), rowHeight-7, s.did, fmt.Sprintf("%s at %s: %s", name, format.Seconds(s.from), s.text))
			}
		}
	}
	low := rowHeight * float64(len(rows)+1)
	d.timeAxis(low)
	note := fmt.Sprintf("Time since the rollout started at %s; ◆ canary", format.Seconds(from))
	if left > 0 {
		note += fmt.Sprintf("; %d more robots not shown", left)
	}
	d.text(plotLeft, low+34, "start", "tick", note)
	return d.svg("State of each robot in the rollout of " + x.Release)
}

// stages draws the stages of a rollout as the first row of its chart.
func stages(d *drawing, x *RolloutResult, from float64) {
	d.row(0, "stage")
	steps := slices.CompactFunc(slices.Clone(x.Steps), func(a, b Step) bool { return a.Status == b.Status && a.Stage == b.Stage })
	for i, s := range steps {
		end := d.to
		if i+1 < len(steps) {
			end = steps[i+1].At - from
		}
		class := cmp.Or(map[string]string{statusRunning: "stage", statusDone: "committed", statusHeld: "trial"}[s.Status], "back")
		title := s.Stage
		if s.Status != statusRunning {
			title = terms.Status(s.Status)
		}
		x0, x1 := d.x(s.At-from), d.x(end)
		d.rect(x0, 2, x1-x0-1, rowHeight-5, class, fmt.Sprintf("%s, %s from %s%s", s.Stage, terms.Status(s.Status), format.Seconds(s.At), human.WithCause("", s.Reason)))
		if x1-x0 > 7*float64(len(title)) {
			d.text(x0+4, rowHeight-6, "start", "on", title)
		}
	}
}

// A span is a period in which a robot was in one state.
type span struct {
	from, to float64
	did      string // CSS class: trial, committed or back
	text     string
}

// spans returns the periods that one robot spent in each state of its update to a rollout's
// release.
func spans(r *Report, x *RolloutResult, robot string) (list []span) {
	close := func(at float64) {
		if n := len(list); n > 0 && list[n-1].to == 0 {
			list[n-1].to = at
		}
	}
	for _, s := range r.Switches {
		if s.Robot != robot || s.At < x.began() || component(s.Release) != component(x.Release) {
			continue
		}
		close(s.At)
		switch {
		case s.Did == WentBack && s.Release != x.Release:
			list = append(list, span{from: s.At, did: "back", text: "rolled back to " + s.Release})
		case s.Release != x.Release:
			return list // the switch belongs to a later rollout
		case s.Did == Activated:
			list = append(list, span{from: s.At, did: "trial", text: "on trial"})
		case s.Did == Committed:
			list = append(list, span{from: s.At, did: "committed", text: "committed"})
		}
	}
	close(r.Virtual)
	return list
}

// leadershipPlot draws the leaders and voters over time.
func leadershipPlot(r *Report) template.HTML {
	var names []string
	for _, e := range r.Voters {
		for _, v := range e.Voters {
			names = lists.AppendNew(names, v)
		}
	}
	for _, l := range r.Leaders {
		if l.Leader != "" && !slices.Contains(names, l.Leader) {
			names = append(names, l.Leader)
		}
	}
	low := rowHeight * float64(len(names))
	d := newDrawing(low+44, r.Virtual)
	for i, name := range names {
		y := rowHeight * float64(i)
		d.row(y, name)
		for j, e := range r.Voters {
			if slices.Contains(e.Voters, name) {
				end := r.Virtual
				if j+1 < len(r.Voters) {
					end = r.Voters[j+1].From
				}
				d.rect(d.x(e.From), y+6, d.x(end)-d.x(e.From), 5, "voter", name+" is a voter from "+format.Seconds(e.From))
			}
		}
		for j, l := range r.Leaders {
			if l.Leader == name {
				end := r.Virtual
				if j+1 < len(r.Leaders) {
					end = r.Leaders[j+1].From
				}
				d.rect(d.x(l.From), y+2, d.x(end)-d.x(l.From), rowHeight-6, "leader", name+" is the leader from "+format.Seconds(l.From))
			}
		}
	}
	d.timeAxis(low)
	d.text(plotLeft, low+34, "start", "tick", "Thin bar: voter. Thick bar: leader.")
	return d.svg("Voters and leaders over time: " + strings.Join(names, ", "))
}
