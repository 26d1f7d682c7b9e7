package report

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/netsim/scenario"
)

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
