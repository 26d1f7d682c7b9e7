package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/netsim/internal/format"
)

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
