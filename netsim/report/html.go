package report

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"html"
	"html/template"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/lists"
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
	list = lists.Map(r.Machines, func(m Machine) topSender { return topSender{m, total(m.Sent)} })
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

// Plot dimensions in SVG user units.
const (
	plotWidth = 760.0
	plotLeft  = 118.0 // space for row labels
	plotRight = 14.0
	rowHeight = 18.0
)

// A drawing is an SVG image under construction. Colours are CSS classes, so that they follow the
// light or dark theme. All text is escaped.
type drawing struct {
	b      strings.Builder
	height float64
	to     float64 // seconds at the right edge; the left edge is 0
}

func newDrawing(high, to float64) *drawing { return &drawing{height: high, to: max(to, 1)} }

// x returns the x coordinate of a time.
func (d *drawing) x(at float64) float64 {
	return plotLeft + (plotWidth-plotLeft-plotRight)*min(max(at, 0), d.to)/d.to
}

// element draws an SVG element with the given attributes, and a tooltip unless title is empty.
func (d *drawing) element(name, attributes, class, title string) {
	if title != "" {
		title = "<title>" + escape(title) + "</title>"
	}
	fmt.Fprintf(&d.b, `<%s %s class="%s">%s</%[1]s>`, name, attributes, class, title)
}

func (d *drawing) rect(x, y, wide, high float64, class, title string) {
	d.element("rect", fmt.Sprintf(`x="%.1f" y="%.1f" width="%.1f" height="%.1f"`, x, y, max(wide, 1), high), class, title)
}

func (d *drawing) circle(x, y, r float64, class, title string) {
	d.element("circle", fmt.Sprintf(`cx="%.1f" cy="%.1f" r="%.1f"`, x, y, r), class, title)
}

// text draws a label. anchor is start, middle or end.
func (d *drawing) text(x, y float64, anchor, class, text string) {
	fmt.Fprintf(&d.b, `<text x="%.1f" y="%.1f" text-anchor="%s" class="%s">%s</text>`, x, y, anchor, class, escape(text))
}

func (d *drawing) line(x1, y1, x2, y2 float64, class string) {
	fmt.Fprintf(&d.b, `<line x1="%.1f" y1="%.1f" x2="%.1f" y2="%.1f" class="%s"/>`, x1, y1, x2, y2, class)
}

// A dataPoint is a value at a time, in seconds.
type dataPoint struct{ at, value float64 }

// curve draws a step function or a polyline through the points. y maps a value to its coordinate.
func (d *drawing) curve(spots []dataPoint, steps bool, y func(float64) float64, class, title string) {
	if len(spots) == 0 {
		return
	}
	var path strings.Builder
	for i, s := range spots {
		switch {
		case i == 0:
			fmt.Fprintf(&path, "M%.1f %.1f", d.x(s.at), y(s.value))
		case steps:
			fmt.Fprintf(&path, "H%.1fV%.1f", d.x(s.at), y(s.value))
		default:
			fmt.Fprintf(&path, "L%.1f %.1f", d.x(s.at), y(s.value))
		}
	}
	if steps {
		fmt.Fprintf(&path, "H%.1f", d.x(d.to))
	}
	d.element("path", `d="`+path.String()+`"`, "curve "+class, title)
}

// row draws the label and the rule of a chart row.
func (d *drawing) row(y float64, name string) {
	d.text(plotLeft-8, y+rowHeight-6, "end", "name", truncate(name, 17))
	d.line(plotLeft, y+rowHeight-1, plotWidth-plotRight, y+rowHeight-1, "grid")
}

// timeAxis draws the time axis below y.
func (d *drawing) timeAxis(y float64) {
	step := niceStep(d.to)
	for at := 0.0; at <= d.to*1.001; at += step {
		d.line(d.x(at), 0, d.x(at), y, "grid")
		d.text(d.x(at), y+14, "middle", "tick", tickLabel(at, step))
	}
}

// newCountChart returns a drawing with axes for the time and for counts from 0 to top. It also
// returns the y coordinate of a count, and that of the time axis.
func newCountChart(top int, seconds float64) (d *drawing, y func(float64) float64, low float64) {
	const high = 12.0
	d, top, low = newDrawing(230, seconds), max(top, 1), 190
	y = func(v float64) float64 { return low - (low-high)*v/float64(top) }
	for n := 0; n <= top; n += max((top+3)/4, 1) {
		d.line(plotLeft, y(float64(n)), plotWidth-plotRight, y(float64(n)), "grid")
		d.text(plotLeft-8, y(float64(n))+4, "end", "tick", fmt.Sprint(n))
	}
	d.line(plotLeft, low, plotWidth-plotRight, low, "axis")
	d.timeAxis(low)
	return d, y, low
}

// svg returns the finished image. The argument about is the image's label for screen readers.
func (d *drawing) svg(about string) template.HTML {
	return template.HTML(fmt.Sprintf(`<div class="plot"><svg viewBox="0 0 %.0f %.0f" role="img" aria-label="%s">%s</svg></div>`,
		plotWidth, d.height, escape(about), d.b.String())) // all text has been escaped
}

// escape escapes text for HTML, and replaces control characters and invalid UTF-8.
func escape(s string) string {
	return html.EscapeString(strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, "?")))
}

// truncate shortens s to at most n runes.
func truncate(s string, n int) string {
	if r := []rune(s); len(r) > n {
		return string(r[:n-1]) + "…"
	}
	return s
}

// niceStep returns a round tick interval, in seconds, for a time axis of the given length. The
// interval divides the axis into at most eight parts.
func niceStep(to float64) float64 {
	for _, s := range []float64{1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 4 * 3600, 6 * 3600, 12 * 3600, 86400} {
		if to/s <= 8 {
			return s
		}
	}
	return 86400 * math.Ceil(to/86400/8)
}

// tickLabel formats a time on an axis in a unit that suits the tick interval.
func tickLabel(at, step float64) string {
	switch {
	case at == 0:
		return "0"
	case step < 60:
		return fmt.Sprintf("%.0f s", at)
	case step < 3600:
		return fmt.Sprintf("%.0f min", at/60)
	}
	return fmt.Sprintf("%.0f h", at/3600)
}

// niceTop returns a round number that is at least v.
func niceTop(v float64) float64 {
	if v <= 0 {
		return 1
	}
	scale := math.Pow(10, math.Floor(math.Log10(v)))
	for _, m := range []float64{1, 2, 4, 5, 10} {
		if v <= m*scale {
			return m * scale
		}
	}
	return 10 * scale
}
