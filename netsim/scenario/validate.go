package scenario

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// Limits of a scenario's lists and texts. Hand-written scenarios stay far below them, but an
// expanded timeline may approach maxOccurrences.
const (
	maxGroups      = 100
	maxSites       = 100
	maxReleases    = 100
	maxSteps       = 1000
	maxFaults      = 5000
	maxOccurrences = 5000
	maxReason      = 200
)

// A checker collects the problems of one scenario.
type checker struct {
	s        *Scenario
	doc      *strict.Document // nil for a scenario built in Go
	problems []*strict.Problem
	machines []Machine
	kinds    map[string]string // the kind of each machine, by name
	refs     map[Ref]bool
}

func (c *checker) fail(path, format string, args ...any) {
	c.problems = append(c.problems, c.doc.At(path, fmt.Sprintf(format, args...)))
}

// validate returns all problems in s. If doc is not nil, they include their positions in the file.
func (s *Scenario) validate(doc *strict.Document) error {
	c := &checker{s: s, doc: doc, kinds: map[string]string{}, refs: map[Ref]bool{}}
	strict.Check(s, func(path, message string) { c.fail(path, "%s", message) })
	c.head()
	if !c.sizes() {
		return c.report() // further checks would only add follow-up errors
	}
	c.machines = s.Machines()
	c.fleet()
	c.names()
	c.releases()
	c.metrics()
	c.references()
	c.world()
	c.sites()
	c.story()
	c.faults()
	c.expect()
	return c.report()
}

// report returns all problems, ordered by position, or by path if there is no file.
func (c *checker) report() error {
	slices.SortStableFunc(c.problems, func(a, b *strict.Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column), cmp.Compare(a.Path, b.Path))
	})
	return wrap(strict.Join(c.problems))
}

func (c *checker) head() {
	if c.s.Name == "" {
		c.fail("name", "name is missing: expected 1 to 32 characters from a-z 0-9 . - _")
	} else if !manifest.ValidName(c.s.Name) {
		c.fail("name", "invalid name %q: expected 1 to 32 characters from a-z 0-9 . - _", c.s.Name)
	}
	if strings.TrimSpace(c.s.About) == "" {
		c.fail("about", "\"about\" is missing: describe the scenario in one sentence")
	}
	c.text("about", c.s.About, 300)
}

// text checks that s is one printable line of at most limit bytes.
func (c *checker) text(path, s string, limit int) {
	if len(s) > limit || !utf8.ValidString(s) || strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }) {
		c.fail(path, "expected one line of at most %d bytes", limit)
	}
}

// sizes checks the lengths of the scenario's lists, and reports whether they are acceptable. It
// runs first because other checks run nested loops over those lists.
func (c *checker) sizes() bool {
	before := len(c.problems)
	total := min(max(c.s.Base.Count, 0), maxMachines+1) + len(c.s.Operators)
	for i := range c.s.Fleet {
		total += min(max(c.s.Fleet[i].Count, 0), maxMachines+1)
	}
	if total > maxMachines {
		c.fail("fleet", "too many machines (%d): the limit is %d", total, maxMachines)
	}
	for _, l := range []struct {
		path    string
		n, most int
	}{{"fleet", len(c.s.Fleet), maxGroups}, {"world.sites", len(c.s.World.Sites), maxSites}, {"releases", len(c.s.Releases), maxReleases}, {"story", len(c.s.Story), maxSteps}, {"faults", len(c.s.Faults), maxFaults}} {
		if l.n > l.most {
			c.fail(l.path, "too many entries (%d) under %q: the limit is %d", l.n, l.path, l.most)
		}
	}
	if len(c.s.Fleet) == 0 {
		c.fail("fleet", "\"fleet\" is missing: define at least one group of robots")
	}
	if len(c.s.Releases) == 0 {
		c.fail("releases", "\"releases\" is missing: list at least the release that the robots start with")
	}
	if n := len(c.s.Operators); n < 1 || n > 4 {
		c.fail("operators", "found %d operators: expected 1 to 4", n)
	} else if c.s.Operators[0].CI {
		c.fail("operators[0].ci", "the first operator creates the swarm, so it cannot be a CI job")
	}
	return len(c.problems) == before
}

// names checks that every machine has a unique name that a pick can refer to.
func (c *checker) names() {
	for i, o := range c.s.Operators {
		path := fmt.Sprintf("operators[%d].name", i)
		c.name(path, o.Name)
		if reserved(o.Name) && (o.Name != Operators || len(c.s.Operators) > 1) {
			c.fail(path, "%q is a reserved word in selectors: choose another name", o.Name)
		}
	}
	for _, m := range c.machines {
		if c.kinds[m.Name] != "" {
			path := "operators"
			if m.Kind == Robots {
				path = fmt.Sprintf("fleet[%d].name", m.Group)
			}
			c.fail(path, "duplicate machine name %q", m.Name)
		}
		c.kinds[m.Name] = m.Kind
	}
}

func (c *checker) name(path, name string) {
	if !manifest.ValidName(name) || name[0] < 'a' {
		c.fail(path, "invalid name %q: expected 1 to 32 characters from a-z 0-9 . - _, starting with a letter", name)
	}
}

func (c *checker) fleet() {
	seen, here := map[string]bool{}, 0
	for i := range c.s.Fleet {
		g, path := &c.s.Fleet[i], fmt.Sprintf("fleet[%d]", i)
		c.name(path+".name", g.Name)
		if seen[g.Name] {
			c.fail(path+".name", "duplicate group %q", g.Name)
		}
		seen[g.Name] = true
		if reserved(g.Name) {
			c.fail(path+".name", "%q is a reserved word in selectors: choose another name", g.Name)
		} else if len(g.Robot(g.Count-1)) > 32 {
			c.fail(path+".name", "group name %q is too long: the robot name %q exceeds 32 characters", g.Name, g.Robot(g.Count-1))
		}
		if !manifest.ValidName(g.Model) {
			c.fail(path+".model", "invalid model %q: expected 1 to 32 characters from a-z 0-9 . - _", g.Model)
		}
		c.labels(path+".labels", g.Labels, false)
		c.place(path+".place", &g.Place)
		c.mobility(path+".mobility", &g.Mobility)
		if !g.Late {
			here += g.Count
		}
	}
	if here == 0 && !slices.ContainsFunc(c.s.Fleet, func(g Group) bool { return g.Count < 1 }) { // an invalid count is already reported
		c.fail("fleet", "every group has \"late: true\": at least one group must be present at the start")
	}
	c.place("base.place", &c.s.Base.Place)
}

// labels checks label keys and values. If remove is true, an empty value is allowed and removes the
// label.
func (c *checker) labels(path string, labels map[string]string, remove bool) {
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		switch value := labels[key]; {
		case slices.Contains([]string{keyModel, keyGroup, keyPhase, keyRunning}, key):
			c.fail(path+"."+key, "label %q is reserved", key)
		case !manifest.ValidName(key):
			c.fail(path+"."+key, "invalid label %q: expected 1 to 32 characters from a-z 0-9 . - _", key)
		case len(value) > 64 || value == "" && !remove:
			c.fail(path+"."+key, "invalid label %s=%q: expected a value of 1 to 64 bytes", key, value)
		}
	}
}

func (c *checker) place(path string, p *Place) {
	if keys := setKeys(p); len(keys) > 1 {
		c.fail(path, "%s: a group can have only one kind of placement", strings.Join(keys, " and "))
	}
}

func (c *checker) mobility(path string, m *Mobility) {
	if keys := setKeys(m); len(keys) > 1 {
		c.fail(path, "%s: a group can have only one kind of mobility", strings.Join(keys, " and "))
	}
	for i := 1; i < len(m.Waypoints); i++ {
		if m.Waypoints[i].At <= m.Waypoints[i-1].At {
			c.fail(fmt.Sprintf("%s.waypoints[%d].at", path, i), "waypoint times must increase: %s is not after %s", strict.FormatDuration(m.Waypoints[i].At), strict.FormatDuration(m.Waypoints[i-1].At))
		}
	}
	if a := c.s.World.Area; m.RandomWaypoint != nil && (a.X <= 0 || a.Y <= 0) {
		c.fail(path+".random_waypoint", "random_waypoint requires world.area, the size of the area as [x, y] in metres")
	}
	if p := m.Patrol; p != nil && (len(p.Points) < 2 || len(slices.Compact(slices.Clone(p.Points))) < 2) {
		c.fail(path+".patrol", "a patrol needs at least 2 different points")
	}
	if m.Trace != "" && !fs.ValidPath(m.Trace) {
		c.fail(path+".trace", "invalid trace %q: expected a path inside the scenario's directory, such as walk.csv", m.Trace)
	}
}

func (c *checker) world() {
	w := &c.s.World
	if w.Area.X < 0 || w.Area.Y < 0 || w.Area.Z != 0 {
		c.fail("world.area", "expected [x, y] in metres, not negative: the area is the rectangle from [0, 0] to that point")
	}
	switch {
	case w.Routing == "star" && w.Hub == "":
		c.fail("world.hub", "\"routing: star\" requires \"hub\", the name of the central machine")
	case w.Routing == "star" && c.kinds[w.Hub] == "":
		c.fail("world.hub", "unknown machine %q", w.Hub)
	case w.Routing != "star" && w.Hub != "":
		c.fail("world.hub", "\"hub\" requires \"routing: star\", but routing is %s", w.Routing)
	}
	c.voters()
	for i := range w.Links {
		l, path := &w.Links[i], fmt.Sprintf("world.links[%d]", i)
		c.requirePick(path+".from", l.From)
		c.requirePick(path+".to", l.To)
		if len(setKeys(l, "from", "to", "one_way")) == 0 {
			c.fail(path, "this link has no effect: set latency, jitter, rate, queue, loss or mtu")
		}
		if l.MTU != nil && *l.MTU >= 64 && *l.MTU < 68 {
			c.fail(path+".mtu", "IP requires an MTU of at least 68B")
		}
		for _, p := range []Pick{l.From, l.To} {
			if p.Truth() || p.Amount != nil {
				c.fail(path, "the endpoints of a link must be fixed: select them by name, kind or label instead of %q", p.String())
			}
		}
	}
}

func (c *checker) voters() {
	v := c.s.World.Voters
	if v.Prefer == nil || !c.requireStatic("world.voters.prefer", *v.Prefer) {
		return
	}
	preferred := v.Prefer.Choose(0, func(t Term) []string { return c.s.machinesOf(c.machines, t) })
	for _, m := range c.machines {
		if slices.Contains(preferred, m.Name) && (m.Kind == Operators || m.Kind == Robots && c.s.Fleet[m.Group].Late) {
			c.fail("world.voters.prefer", "%s cannot be a preferred voter: expected a robot or base station that is present at the start", m.Name)
			return
		}
	}
}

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
