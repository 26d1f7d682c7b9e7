package scenario

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

func (c *checker) expect() {
	e := &c.s.Expect
	known := func(name string) bool {
		return slices.ContainsFunc(Invariants(), func(i Invariant) bool { return i.Name == name })
	}
	for i, name := range e.Safety {
		path := fmt.Sprintf("expect.safety[%d]", i)
		switch {
		case (name == "all" || name == "none") && len(e.Safety) > 1:
			c.fail(path, "%s cannot be combined with other values", name)
		case name != "all" && name != "none" && !known(name):
			c.fail(path, "unknown invariant %q: expected one of all, none%s", name, invariantNames())
		}
	}
	for i, name := range e.Except {
		path := fmt.Sprintf("expect.except[%d]", i)
		if !known(name) {
			c.fail(path, "unknown invariant %q: expected one of all, none%s", name, invariantNames())
		} else if !slices.Equal(e.Safety, []string{"all"}) {
			c.fail(path, "\"except\" requires \"safety: all\"")
		}
	}
	if e.ConvergeWithin > c.s.Duration {
		c.fail("expect.converge_within", "%s is after the end of the run (%s)", strict.FormatDuration(e.ConvergeWithin), strict.FormatDuration(c.s.Duration))
	}
	seen := map[string]bool{}
	for i, r := range e.Active {
		path := fmt.Sprintf("expect.active[%d]", i)
		component, _ := r.Split()
		if r == "" || seen[component] {
			c.fail(path, "\"active\" needs exactly one release for each component that it lists")
		}
		if slices.Contains(e.Reverted, r) {
			c.fail(path, "release %s cannot be under both \"active\" and \"reverted\"", r)
		}
		seen[component] = true
	}
	for i, r := range e.Reverted {
		path := fmt.Sprintf("expect.reverted[%d]", i)
		if c.first(r) || r == "" {
			c.fail(path, "%q cannot be rolled back: name a release that has an earlier release of the same component", string(r))
		}
	}
	if p := e.Untouched; p != nil {
		c.requireStatic("expect.untouched", *p)
	}
	c.measurable()
	c.text("expect.holds", e.Holds, maxReason)
	c.text("expect.says", e.Says, maxReason)
}

// minIdleRun is the duration that a run must exceed for its idle traffic to be measured.
const minIdleRun = 20 * time.Minute

// measurable checks that the run measures what the expectations limit.
func (c *checker) measurable() {
	s, e := c.s, &c.s.Expect
	if e.LinkCopies > 0 && len(s.World.Sites) == 0 {
		c.fail("expect.link_copies", "\"link_copies\" limits the uplinks of sites: define world.sites")
	}
	if e.AirtimeRatio > 0 && !slices.ContainsFunc(s.Fleet, func(g Group) bool { return isSharedRadio(g.Radio) }) {
		c.fail("expect.airtime_ratio", "\"airtime_ratio\" needs robots with a shared radio, such as wifi or wifi-mesh")
	}
	if e.MeteredPerMonth > 0 && !slices.ContainsFunc(c.machines, func(m Machine) bool { return s.ConnectionOf(m).Metered }) {
		c.fail("expect.metered_per_month", "\"metered_per_month\" needs a machine with \"metered: true\"")
	} else if e.MeteredPerMonth > 0 && (!s.ToTheEnd || s.Duration <= minIdleRun) {
		c.fail("expect.metered_per_month", "\"metered_per_month\" needs \"to_the_end: true\" and a duration of more than %s", strict.FormatDuration(minIdleRun))
	}
	if e.FreezeWithin > 0 && !slices.ContainsFunc(s.Story, func(st Step) bool { return st.Halt != nil }) {
		c.fail("expect.freeze_within", "\"freeze_within\" needs a story step that freezes updates")
	}
	if len(e.Warnings) > 0 && !s.World.RecordWarnings {
		c.fail("expect.warnings", "\"warnings\" needs \"record_warnings: true\" under \"world\"")
	} else if len(e.Warnings) > 1 && slices.Contains(e.Warnings, "none") {
		c.fail("expect.warnings", "none cannot be combined with other values")
	}
}

// invariantNames returns the list of invariant names for an error message.
func invariantNames() (list string) {
	for _, i := range Invariants() {
		list += ", " + i.Name
	}
	return list
}
