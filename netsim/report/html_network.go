package report

import (
	"fmt"
	"html/template"
	"maps"
	"math"
	"slices"

	"github.com/starling-swarm/starling/netsim/internal/format"
)

const (
	faultRows = 30 // maximum number of faults on the page
	mapFrames = 12 // maximum number of maps on the page
)

// faultPlot draws the injected faults over time.
func faultPlot(r *Report) template.HTML {
	list := r.Faults[:min(len(r.Faults), faultRows)]
	low := rowHeight * float64(len(list))
	d := newDrawing(low+44, r.Virtual)
	for i, f := range list {
		y := rowHeight * float64(i)
		d.row(y, f.Text)
		d.rect(d.x(f.From), y+3, d.x(f.To)-d.x(f.From), rowHeight-7, "back", fmt.Sprintf("%s, %s to %s", f.Text, format.Seconds(f.From), format.Seconds(f.To)))
	}
	d.timeAxis(low)
	if n := len(r.Faults) - len(list); n > 0 {
		d.text(plotLeft, low+34, "start", "tick", fmt.Sprintf("and %d more faults", n))
	}
	return d.svg("Faults over time")
}

// splitPlot compares the size of the largest connected group with the number of members that each
// voter considered alive.
func splitPlot(r *Report) template.HTML {
	d, y, low := newCountChart(r.Nodes, r.Virtual)
	var together []dataPoint
	seen := map[string][]dataPoint{}
	for _, s := range r.Samples {
		together = append(together, dataPoint{s.At, float64(s.Largest)})
		for name, n := range s.Seen {
			seen[name] = append(seen[name], dataPoint{s.At, float64(n)})
		}
	}
	for i, name := range slices.Sorted(maps.Keys(seen)) {
		d.curve(seen[name], true, y, colorClass(i), name+": members seen online")
	}
	d.curve(together, true, y, "truth", "actual number of nodes in the largest partition")
	d.text(plotLeft, low+34, "start", "tick", "Dashed: actual size of the largest partition. Solid: members online, as seen by each voter.")
	return d.svg("Size of the largest partition, and members online as seen by each voter")
}

// voterNames returns the voters that splitPlot draws, in the order of their colours.
func voterNames(r *Report) []string {
	names := map[string]bool{}
	for _, s := range r.Samples {
		for name := range s.Seen {
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// trafficClasses lists the traffic classes in the order of their colours.
var trafficClasses = []string{"bulk", "control", "gossip"}

// trafficPlot draws the total send rate of each traffic class over time.
func trafficPlot(r *Report) template.HTML {
	rates, top := map[string][]dataPoint{}, 0.0
	for i := 1; i < len(r.Samples); i++ {
		a, b := r.Samples[i-1], r.Samples[i]
		if b.At <= a.At {
			continue
		}
		for _, c := range trafficClasses {
			rate := 8 * float64(b.Bytes[c]-a.Bytes[c]) / (b.At - a.At)
			rates[c] = append(rates[c], dataPoint{b.At, rate})
			top = max(top, rate)
		}
	}
	top = niceTop(top)
	d := newDrawing(230, r.Virtual)
	const low, high = 190.0, 12.0
	y := func(v float64) float64 { return low - (low-high)*math.Sqrt(v/top) } // keeps small classes visible
	for _, share := range []float64{0, 0.01, 0.1, 0.25, 0.5, 1} {
		d.line(plotLeft, y(share*top), plotWidth-plotRight, y(share*top), "grid")
		d.text(plotLeft-8, y(share*top)+4, "end", "tick", formatBitRate(share*top))
	}
	d.timeAxis(low)
	for i, c := range trafficClasses {
		d.curve(rates[c], false, y, colorClass(i), c)
	}
	d.text(plotLeft, low+34, "start", "tick", "Total bits per second sent by all machines (square-root scale)")
	return d.svg("Traffic by class over time")
}

// formatBitRate formats a rate in bits per second.
func formatBitRate(v float64) string {
	switch {
	case v >= 1e6:
		return fmt.Sprintf("%.3g Mbit/s", v/1e6)
	case v >= 1e3:
		return fmt.Sprintf("%.3g kbit/s", v/1e3)
	}
	return fmt.Sprintf("%.0f bit/s", v)
}

// frames draws maps of the swarm at several times. It returns nil if all machines are at one
// position.
func frames(r *Report) (list []template.HTML) {
	var with []Sample
	low, high := [2]float64{math.Inf(1), math.Inf(1)}, [2]float64{math.Inf(-1), math.Inf(-1)}
	for _, s := range r.Samples {
		if len(s.Places) == 0 {
			continue
		}
		with = append(with, s)
		for _, p := range s.Places {
			for i := range 2 {
				low[i], high[i] = min(low[i], p[i]), max(high[i], p[i])
			}
		}
	}
	size := max(high[0]-low[0], high[1]-low[1])
	if len(with) == 0 || size <= 0 {
		return nil
	}
	for i := range min(len(with), mapFrames) {
		s := with[i*len(with)/min(len(with), mapFrames)]
		list = append(list, frame(r, s, low, size))
	}
	return list
}

// frame draws one map. Each connected group of machines has its own colour. Operators and base
// machines are drawn as squares.
func frame(r *Report, s Sample, low [2]float64, size float64) template.HTML {
	d := newDrawing(200, 1)
	const edge = 10.0
	for i, p := range s.Places {
		x, y := edge+180*(p[0]-low[0])/size, 190-180*(p[1]-low[1])/size
		class, name := "off", ""
		if i < len(s.Island) && s.Island[i] > 0 {
			class = colorClass(s.Island[i] - 1)
		}
		if i < len(r.Machines) {
			name = r.Machines[i].Name
			if r.Machines[i].Model == "" {
				d.rect(x-4, y-4, 8, 8, "dot "+class, name)
				continue
			}
		}
		d.circle(x, y, 3.5, "dot "+class, name)
	}
	return template.HTML(fmt.Sprintf(`<figure><svg viewBox="0 0 200 200" role="img" aria-label="map at %s">%s</svg><figcaption>%s, partitions: %d</figcaption></figure>`,
		escape(format.Seconds(s.At)), d.b.String(), escape(format.Seconds(s.At)), s.Islands)) // all text has been escaped
}
