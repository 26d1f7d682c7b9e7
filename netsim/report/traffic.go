package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/format"
)

// An Uplink is the traffic between a site and the rest of the network.
type Uplink struct {
	Site string `json:"site"`
	// In and Out are the bytes of the whole run, including headers, by traffic class.
	In  map[string]uint64 `json:"in"`
	Out map[string]uint64 `json:"out"`
	// Copies is the payload of the bulk traffic in both directions since the story first published a
	// release, divided by the size of the new data in all published images.
	Copies float64 `json:"image_copies"`
}

// AirtimeUse is the duration of all transmissions on shared radio channels, in seconds. A packet that
// is relayed counts once for each hop.
type AirtimeUse struct {
	Total float64 `json:"total"` // all traffic of the whole run
	// Images is the part that bulk traffic has used since the story first published a release. Ratio
	// divides it by the airtime of one single-hop copy for each robot that downloaded a release. Both
	// are zero if no robot with a shared radio did.
	Images float64 `json:"images"`
	Ratio  float64 `json:"ratio"`
}

func (a *AirtimeUse) summary() string {
	text := format.Seconds(a.Total) + " in total"
	if a.Ratio > 0 {
		text += fmt.Sprintf("; the shipped images used %s, %.2f times one single-hop copy per robot", format.Seconds(a.Images), a.Ratio)
	}
	return text
}

// total sums bytes over all traffic classes.
func total(byClass map[string]uint64) (sum uint64) {
	for _, n := range byClass {
		sum += n
	}
	return sum
}

func (r *Report) textAirtime(b *strings.Builder) {
	if r.AirtimeUse != nil {
		fmt.Fprintf(b, "  airtime: %s\n", r.AirtimeUse.summary())
	}
}

func (r *Report) textUplinks(b *strings.Builder) {
	if len(r.Uplinks) == 0 {
		return
	}
	fmt.Fprintf(b, "\n  %-14s %12s %12s %13s\n", "UPLINK OF SITE", "IN", "OUT", "IMAGE COPIES")
	for _, u := range r.Uplinks {
		fmt.Fprintf(b, "  %-14s %8.1f MiB %8.1f MiB %13.2f\n", u.Site, float64(total(u.In))/(1<<20), float64(total(u.Out))/(1<<20), u.Copies)
	}
}

// saturated is the utilization from which a radio cell counts as full. The remaining gaps are too
// short to use.
const saturated = 0.9

// airtime tracks the utilization of radio cells.
type airtime struct {
	last map[cell]time.Duration // total busy time at the last update
	at   time.Duration
	peak map[cell]float64       // highest utilization between two updates
	full map[cell]time.Duration // total time spent saturated
	now  float64                // highest utilization of any cell since the last sample
}

// A cell is an area in which radios of one kind share a channel.
type cell struct {
	radio string
	x, y  int
}

func newAirtime() airtime {
	return airtime{last: map[cell]time.Duration{}, peak: map[cell]float64{}, full: map[cell]time.Duration{}}
}

// update records the total busy time of each cell.
func (a *airtime) update(now time.Duration, cells []fabric.CellTraffic) {
	window := now - a.at
	for _, c := range cells {
		k := cell{c.Radio, c.X, c.Y}
		if window > 0 {
			share := min(float64(c.Busy-a.last[k])/float64(window), 1)
			a.peak[k], a.now = max(a.peak[k], share), max(a.now, share)
			if share >= saturated {
				a.full[k] += window
			}
		}
		a.last[k] = c.Busy
	}
	a.at = now
}

// lastStretch is the period at the end of a run over which Report.Rest is measured.
const lastStretch = 10 * time.Minute

// A Stretch is the traffic of the machines in one role near the end of a run. If nothing happened
// in that period, it is the idle traffic of the swarm.
type Stretch struct {
	Role     string  `json:"role"` // "member", "voter", "leader"
	Machines int     `json:"machines"`
	Seconds  float64 `json:"seconds"`
	// Median is the median send rate in bits per second, including headers.
	Median float64 `json:"median_bits_per_second"`
	// Classes is the mean send rate of each traffic class.
	Classes map[string]float64 `json:"average_by_class"`
	// Connections is the median number of open connections at the start of the period.
	Connections int `json:"median_connections"`
}

// A stretch holds the counters at the start of the last period of a run. It is zero for short runs.
type stretch struct {
	at   time.Duration // 0 until the counters are saved
	sent []Machine
	// streams is the number of open streams, by machine name.
	streams map[string]int
}

// stretches computes the traffic in the last period of a run. s holds the counters at the start of
// that period. The traffic is grouped by each machine's role at the end of the run: member, voter
// or leader.
func (r *Report) stretches(s stretch) []Stretch {
	list := []Stretch{}
	if s.at == 0 {
		return list
	}
	took := r.Virtual - s.at.Seconds()
	leader, voters := "", []string{}
	if n := len(r.Leaders); n > 0 {
		leader = r.Leaders[n-1].Leader
	}
	if n := len(r.Voters); n > 0 {
		voters = r.Voters[n-1].Voters
	}
	before := map[string]map[string]uint64{}
	for _, m := range s.sent {
		before[m.Name] = m.Sent
	}
	rates, open, classes := map[string][]float64{}, map[string][]int{}, map[string]map[string]float64{}
	for _, m := range r.Machines {
		role := "member"
		switch {
		case m.Name == leader:
			role = "leader"
		case slices.Contains(voters, m.Name):
			role = "voter"
		}
		if classes[role] == nil {
			classes[role] = map[string]float64{}
		}
		sum := 0.0
		for class, n := range m.Sent {
			bits := 8 * float64(n-before[m.Name][class]) / took
			classes[role][class] += bits
			sum += bits
		}
		rates[role], open[role] = append(rates[role], sum), append(open[role], s.streams[m.Name])
	}
	for _, role := range []string{"member", "voter", "leader"} {
		all := rates[role]
		if len(all) == 0 {
			continue
		}
		slices.Sort(all)
		slices.Sort(open[role])
		for c := range classes[role] {
			classes[role][c] /= float64(len(all))
		}
		list = append(list, Stretch{role, len(all), took, all[len(all)/2], classes[role], open[role][len(all)/2]})
	}
	return list
}

// month is the period of Machine.PerMonth.
const month = 30 * 24 * time.Hour

// extrapolate computes Machine.PerMonth. s holds the counters at the start of the last period.
func (r *Report) extrapolate(s stretch) {
	took := r.Virtual - s.at.Seconds()
	if s.at == 0 || took <= 0 {
		return
	}
	before := map[string]uint64{}
	for _, m := range s.sent {
		before[m.Name] = total(m.Sent) + total(m.Received)
	}
	for i := range r.Machines {
		m := &r.Machines[i]
		m.PerMonth = uint64(float64(total(m.Sent)+total(m.Received)-before[m.Name]) * month.Seconds() / took)
	}
}

// textMetered writes the monthly traffic of the metered machine that has the most.
func (r *Report) textMetered(b *strings.Builder) {
	var most Machine
	for _, m := range r.Machines {
		if m.Metered && m.PerMonth > most.PerMonth {
			most = m
		}
	}
	if most.PerMonth > 0 {
		fmt.Fprintf(b, "  metered: at its rate in that period, %s sends and receives %s per month, the most of any metered machine\n", most.Name, formatMB(most.PerMonth))
	}
}

// formatMB formats a volume in the unit of data plans.
func formatMB(bytes uint64) string { return fmt.Sprintf("%.0f MB", float64(bytes)/1e6) }

func (r *Report) textStretches(b *strings.Builder) {
	if len(r.Rest) == 0 {
		return
	}
	fmt.Fprintf(b, "  median send rate in the last %s, in kbit/s:", format.Seconds(r.Rest[0].Seconds))
	for _, s := range r.Rest {
		fmt.Fprintf(b, " %s %.1f", s.Role, s.Median/1000)
	}
	b.WriteString("; connections:")
	for _, s := range r.Rest {
		fmt.Fprintf(b, " %s %d", s.Role, s.Connections)
	}
	b.WriteString("\n")
}
