package report

import (
	"slices"

	"github.com/starling-swarm/starling/netsim/scenario"
)

// The values of Verdict.Verdict.
const (
	Held      = "held"
	Broken    = "broken"
	Unchecked = "unchecked" // the scenario excludes the invariant
)

// A Verdict is the result of checking one invariant.
type Verdict struct {
	Invariant string `json:"invariant"`
	Means     string `json:"means"`
	// AtLast is true for a liveness invariant, which applies to connected robots after the faults
	// have ended. The other invariants must hold at all times.
	AtLast  bool    `json:"at_last"`
	Verdict string  `json:"verdict"`
	Times   int     `json:"times"` // number of recorded violations
	First   float64 `json:"first"` // time of the first violation
}

// verdicts returns one Verdict per invariant, in the order of scenario.Invariants.
func verdicts(e *scenario.Expect, broken []Breach) []Verdict {
	list, asked := []Verdict{}, e.Checked()
	for _, i := range scenario.Invariants() {
		v := Verdict{Invariant: i.Name, Means: i.Means, AtLast: i.Live, Verdict: Held}
		if !slices.Contains(asked, i.Name) {
			v.Verdict = Unchecked
		}
		for _, b := range broken {
			if b.Invariant != i.Name {
				continue
			}
			if v.Times++; v.Times == 1 {
				v.Verdict, v.First = Broken, b.At
			}
		}
		list = append(list, v)
	}
	return list
}
