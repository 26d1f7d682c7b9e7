package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"

	"github.com/starling-swarm/starling/netsim"
)

// A row holds the results of one scenario.
type row struct {
	Scenario   string  `json:"scenario"`
	Runs       int     `json:"runs"`
	Failed     int     `json:"failed"`
	FirstSeed  uint64  `json:"first_failing_seed,omitempty"` // the lowest failing seed
	Virtual    float64 `json:"virtual_seconds"`
	Wall       float64 `json:"wall_seconds"`
	UpperBound float64 `json:"upper_bound_95"` // upper confidence bound of the failure rate
}

// A failedRun identifies a failed run by scenario and seed.
type failedRun struct {
	Scenario string `json:"scenario"`
	Seed     uint64 `json:"seed"`
	Why      string `json:"why"`
	Replay   string `json:"replay"`
}

// sweepSummary is the output of "netsim sweep --json".
type sweepSummary struct {
	Runs      int         `json:"runs"`
	Failed    int         `json:"failed"`
	Scenarios []*row      `json:"scenarios"`
	Failures  []failedRun `json:"failures"`
}

// add counts a run. r is nil if the run crashed.
func (x *row) add(r *netsim.Report, seed uint64, failed bool) {
	x.Runs++
	if r != nil {
		x.Virtual, x.Wall = x.Virtual+r.Virtual, x.Wall+r.Wall
	}
	if failed {
		x.Failed++
		if x.FirstSeed == 0 || seed < x.FirstSeed {
			x.FirstSeed = seed
		}
	}
}

// end prints the results of each scenario.
func (w *sweep) end(out io.Writer, list []source) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	sum := sweepSummary{Scenarios: []*row{}, Failures: w.failures}
	for _, s := range list {
		if x := w.rows[s.name]; x != nil {
			x.UpperBound = netsim.UpperBound(x.Runs, x.Failed)
			sum.Scenarios, sum.Runs, sum.Failed = append(sum.Scenarios, x), sum.Runs+x.Runs, sum.Failed+x.Failed
		}
	}
	if w.json {
		return json.NewEncoder(out).Encode(sum)
	}
	return sum.table(out)
}

// table prints the summary as a text table. For each scenario it shows an upper bound on the
// probability that a run fails (Clopper-Pearson, 95 %). If none of n runs failed, the bound is
// about 3/n.
func (s *sweepSummary) table(out io.Writer) error {
	if _, err := fmt.Fprintf(out, "%-22s %6s %6s %16s %11s %8s\n", "SCENARIO", "RUNS", "FAILED", "MAX FAILURE RATE", "FAILED SEED", "SPEED"); err != nil {
		return err
	}
	for _, x := range s.Scenarios {
		first := "-"
		if x.Failed > 0 {
			first = strconv.FormatUint(x.FirstSeed, 10)
		}
		fmt.Fprintf(out, "%-22s %6d %6d %15.2f%% %11s %6.1f x\n", x.Scenario, x.Runs, x.Failed, 100*x.UpperBound, first, x.Virtual/max(x.Wall, 0.001))
	}
	_, err := fmt.Fprintf(out, "%-22s %6d %6d\n(MAX FAILURE RATE is an upper bound at 95%% confidence. SPEED is virtual time per real time.)\n", "total", s.Runs, s.Failed)
	return err
}
