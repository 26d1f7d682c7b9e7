package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/netsim/internal/format"
)

// SeriesSchema identifies the JSON format of a Series.
const SeriesSchema = "starling.netsim.runs/v1"

// A Series summarizes runs of one scenario with different seeds.
type Series struct {
	Schema   string `json:"schema"`
	Scenario string `json:"scenario"`
	Failed   int    `json:"failed"`
	// UpperBound is the upper bound, at 95 % confidence, of the share of all seeds that fail.
	UpperBound float64   `json:"upper_bound_95"`
	Runs       []*Report `json:"runs"`
}

// NewSeries summarizes reports of one scenario. There must be at least one report.
func NewSeries(reports []*Report) *Series {
	s := &Series{Schema: SeriesSchema, Scenario: reports[0].Scenario, Runs: reports}
	s.Failed = lists.Count(reports, func(r *Report) bool { return !r.OK() })
	s.UpperBound = UpperBound(len(reports), s.Failed)
	return s
}

func (s *Series) text(b *strings.Builder) {
	fmt.Fprintf(b, "%d runs, %d failed: the failure rate is at most %.2f%% (95%% confidence)\n", len(s.Runs), s.Failed, 100*s.UpperBound)
	for _, f := range s.Spread() {
		fmt.Fprintf(b, "  %-14s reached all robots in %d of %d runs; time to the last robot: p50 %s, p90 %s, max %s\n", f.Release, f.Runs, len(s.Runs), format.Seconds(f.P50), format.Seconds(f.P90), format.Seconds(f.Worst))
	}
	s.textRanges(b)
	for _, m := range s.missed() {
		fmt.Fprintf(b, "  did not happen in %d of %d runs: %s\n", m.runs, len(s.Runs), m.what)
	}
	worst := 0
	for _, r := range s.Runs {
		worst = max(worst, r.OutOfService)
	}
	fmt.Fprintf(b, "  at most %s out of service at once in any run\n", human.Count(worst, "robot"))
}

// textRanges writes, for each release, how long it took until the operator could safely leave. Each
// time is written as a range from the fastest run to the slowest. If a release did not reach all
// robots, it also writes how long the other robots took to commit it.
func (s *Series) textRanges(b *strings.Builder) {
	took := map[string][]float64{}
	for _, r := range s.Runs {
		for _, x := range r.Seeding {
			note := func(what string, at float64) {
				line := fmt.Sprintf("  %-14s %s", x.Release, what)
				took[line] = append(took[line], at-x.Shipped)
			}
			if c, rolled := r.completionOf(x.Release), r.rolloutOf(x.Release); c.Last == nil && c.Robots > 0 && rolled != nil {
				note(fmt.Sprintf("on %d of %d robots", c.Robots, c.For), r.lastCommit(rolled))
			}
			if x.SafeToLeave != nil {
				note("safe to leave", *x.SafeToLeave)
			}
		}
	}
	for _, line := range slices.Sorted(maps.Keys(took)) {
		t := took[line]
		fmt.Fprintf(b, "%s in %d of %d runs, after %s to %s\n", line, len(t), len(s.Runs), format.Seconds(slices.Min(t)), format.Seconds(slices.Max(t)))
	}
}

// A miss is a story step or fault that did not take effect in some runs.
type miss struct {
	what string
	runs int
}

// missed returns the story steps and faults that did not take effect in some runs, the most
// frequent first.
func (s *Series) missed() (list []miss) {
	for _, r := range s.Runs {
		for _, what := range slices.Concat(r.Untold, r.Idle) {
			i := slices.IndexFunc(list, func(m miss) bool { return m.what == what })
			if i < 0 {
				i, list = len(list), append(list, miss{what: what})
			}
			list[i].runs++
		}
	}
	slices.SortStableFunc(list, func(a, b miss) int { return b.runs - a.runs })
	return list
}

// A Finish gives percentiles of the seconds from the start of a rollout until the last robot
// committed the release. It covers only the runs in which all robots did.
type Finish struct {
	Release         string
	Runs            int
	P50, P90, Worst float64
}

// Spread returns percentiles of the rollout duration for each release that reached all robots in at
// least one run.
func (s *Series) Spread() (list []Finish) {
	took := map[string][]float64{}
	for _, r := range s.Runs {
		for _, c := range r.Completion {
			if c.Last == nil || c.Shipped == nil {
				continue
			}
			took[c.Release] = append(took[c.Release], *c.Last-*c.Shipped)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(took)) {
		t := took[name]
		slices.Sort(t)
		at := func(share int) float64 { return t[(share*len(t)+99)/100-1] }
		list = append(list, Finish{name, len(t), at(50), at(90), t[len(t)-1]})
	}
	return list
}

// UpperBound returns the one-sided 95 % upper bound of the failure probability, given the number of
// failed runs (Clopper and Pearson 1934). With no failure it is about 3/runs.
func UpperBound(runs, failed int) float64 {
	if runs == 0 || failed >= runs {
		return 1
	}
	const alpha = 0.05
	low, high := 0.0, 1.0
	for range 60 { // bisection; P(X <= failed | p) decreases with p
		p := (low + high) / 2
		if binomialCDF(failed, runs, p) > alpha {
			low = p
		} else {
			high = p
		}
	}
	return high
}

// binomialCDF returns the probability of at most k failures in n runs that each fail with
// probability p, which is above 0 and below 1.
func binomialCDF(k, n int, p float64) float64 {
	sum := 0.0
	for i := 0; i <= k; i++ { // use logarithms, because (1-p)^n can underflow
		choose, _ := math.Lgamma(float64(n + 1))
		a, _ := math.Lgamma(float64(i + 1))
		c, _ := math.Lgamma(float64(n - i + 1))
		sum += math.Exp(choose - a - c + float64(i)*math.Log(p) + float64(n-i)*math.Log1p(-p))
	}
	return sum
}
