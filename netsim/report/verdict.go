package report

import (
	"fmt"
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

// exceededLimits lists the unmet expectations about traffic, freezes and warnings. An expectation
// whose subject was not measured is not met.
func (r *Report) exceededLimits(e *scenario.Expect) (list []string) {
	fail := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	if limit := e.LinkCopies; limit > 0 {
		if !slices.ContainsFunc(r.Uplinks, func(u Uplink) bool { return u.Copies > 0 }) {
			fail("link_copies %g: no shipped image crossed an uplink", limit)
		}
		for _, u := range r.Uplinks {
			if u.Copies > limit {
				fail("link_copies %g: the uplink of %s carried %.2f copies", limit, u.Site, u.Copies)
			}
		}
	}
	switch limit, use := e.AirtimeRatio, r.AirtimeUse; {
	case limit == 0:
	case use == nil || use.Ratio == 0:
		fail("airtime_ratio %g: no robot downloaded a shipped image over a shared radio", limit)
	case use.Ratio > limit:
		fail("airtime_ratio %g: the images used %.2f times the airtime of one single-hop copy per robot", limit, use.Ratio)
	}
	for _, m := range r.Machines {
		switch limit := uint64(e.MeteredPerMonth); {
		case limit == 0 || !m.Metered:
		case m.PerMonth == 0:
			fail("metered_per_month %s: %s had no traffic at the end of the run", formatMB(limit), m.Name)
		case m.PerMonth > limit:
			fail("metered_per_month %s: %s would use %s", formatMB(limit), m.Name, formatMB(m.PerMonth))
		}
	}
	if limit := e.FreezeWithin; limit > 0 {
		if len(r.Freezes) == 0 {
			fail("freeze_within %s: no operator froze updates", limit)
		}
		for _, x := range r.Freezes {
			if len(x.Missed) > 0 || x.Took > limit.Seconds() {
				fail("freeze_within %s: %s", limit, x.summary())
			}
		}
	}
	for _, g := range r.warningGroups() {
		if len(e.Warnings) > 0 && !slices.Contains(e.Warnings, g.Code) {
			fail("warnings: %s", g.summary())
		}
	}
	return list
}
