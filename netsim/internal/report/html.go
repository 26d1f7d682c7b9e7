package report

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"

	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/scenario"
)

//go:embed page.html
var pageSource string

var pageTemplate = template.Must(template.New("page").Funcs(template.FuncMap{
	"clock": format.Seconds, "since": formatSince, "series": colorClass, "nothing": orNothing, "status": terms.Status,
	"percent": func(share float64) string { return fmt.Sprintf("%.1f%%", 100*share) },
	"mib":     func(b uint64) string { return fmt.Sprintf("%.1f MiB", float64(b)/(1<<20)) },
	"curve":   curvePlot, "gantt": rolloutPlot, "rule": leadershipPlot, "faults": faultPlot, "split": splitPlot, "traffic": trafficPlot,
	"frames": frames, "strip": stripPlot, "voters": voterNames, "total": total, "airtime": (*AirtimeUse).summary,
}).Parse(pageSource))

// A page is the data of the HTML template.
type page struct {
	Scenario *scenario.Scenario
	Series   *Series
	Run      *Report // shown in detail: the first failed run, or else the first run; nil if all died
	Classes  []string
	Talkers  []topSender
}

// A topSender is a machine with its total bytes sent.
type topSender struct {
	Machine
	Sum uint64
}

// shownSenders is the length of the page's list of top senders.
const shownSenders = 10

// HTML writes a self-contained page about runs of a scenario. The page has no scripts and loads no
// external resources.
func HTML(out io.Writer, s *scenario.Scenario, reports []*Report) error {
	p := page{Scenario: s, Series: NewSeries(reports), Classes: trafficClasses}
	for _, r := range reports {
		if r.Died == "" && (p.Run == nil || p.Run.OK() && !r.OK()) {
			p.Run = r
		}
	}
	if p.Run != nil {
		p.Talkers = topSenders(p.Run)
	}
	var b bytes.Buffer
	if err := pageTemplate.Execute(&b, p); err != nil {
		return err
	}
	_, err := out.Write(bytes.ToValidUTF8(b.Bytes(), []byte("\uFFFD"))) // scenario texts may be invalid UTF-8
	return err
}

func topSenders(r *Report) (list []topSender) {
	for _, m := range r.Machines {
		list = append(list, topSender{m, total(m.Sent)})
	}
	slices.SortStableFunc(list, func(a, b topSender) int { return cmp.Compare(b.Sum, a.Sum) })
	return list[:min(len(list), shownSenders)]
}

// stripPlot draws one dot per run at the time when the last robot had the release.
func stripPlot(s *Series) template.HTML {
	spread := s.Spread()
	worst := 0.0
	for _, f := range spread {
		worst = max(worst, f.Worst)
	}
	low := rowHeight * float64(len(spread)) * 2
	d := newDrawing(low+44, worst*1.05)
	for i, f := range spread {
		y := 2 * rowHeight * float64(i)
		d.row(y, f.Release)
		for n, r := range s.Runs {
			for _, c := range r.Completion {
				if c.Release != f.Release || c.Last == nil || c.Shipped == nil {
					continue
				}
				class := "dot c0"
				if !r.OK() {
					class = "dot back"
				}
				took := *c.Last - *c.Shipped
				d.circle(d.x(took), y+6+float64(n%5)*4, 3, class, fmt.Sprintf("seed %d: %s", r.Seed, format.Seconds(took)))
			}
		}
	}
	d.timeAxis(low)
	d.text(plotLeft, low+34, "start", "tick", "One dot per run: time from the ship command until the last robot committed. Red: the run failed.")
	return d.svg("Rollout duration in each run")
}
