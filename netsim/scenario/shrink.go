package scenario

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// A Measure is the size of a scenario. Measures are compared lexicographically by field. All fields
// are non-negative integers, so shrinking terminates.
type Measure struct {
	Faults    int
	Steps     int // number of story steps
	Releases  int
	Machines  int
	Duration  time.Duration
	Magnitude int64 // sum of all sizes, shares, amounts and durations, each in its own unit
	Text      int   // length of the canonical form in bytes
}

// Measure returns the size of s.
func (s *Scenario) Measure() Measure {
	m := Measure{Faults: len(s.Faults), Steps: len(s.Story), Releases: len(s.Releases), Machines: s.Base.Count + len(s.Operators),
		Duration: s.Duration, Text: len(s.Print())}
	for i := range s.Fleet {
		m.Machines += s.Fleet[i].Count
	}
	m.Magnitude = lists.Sum(s.magnitudes(), func(x magnitude) int64 { return x.value })
	return m
}

// Compare returns a negative number if m is smaller than o, zero if they are equal, and a positive
// number otherwise.
func (m Measure) Compare(o Measure) int {
	return cmp.Or(cmp.Compare(m.Faults, o.Faults), cmp.Compare(m.Steps, o.Steps), cmp.Compare(m.Releases, o.Releases),
		cmp.Compare(m.Machines, o.Machines), cmp.Compare(m.Duration, o.Duration), cmp.Compare(m.Magnitude, o.Magnitude), cmp.Compare(m.Text, o.Text))
}

// Smaller yields reduced versions of s, with the largest reductions first. It first removes half of
// the faults, then quarters, and finally single faults (ddmin: Zeller and Hildebrandt, 2002). It
// then reduces steps, releases, robots, time, sizes and optional settings.
//
// s must be valid. Each result is valid and has a smaller Measure than s. A loop that keeps
// choosing the first result that still fails is therefore certain to end.
func (s *Scenario) Smaller() iter.Seq[*Scenario] {
	return s.smaller(s.fewerFaults, s.fewerSteps, s.fewerMachines, s.shorter, s.halvedMagnitudes, s.simpler)
}

// Easier yields those results of Smaller that have fewer faults, fewer robots or smaller sizes.
// Such a scenario should meet its expectations no later than s does. Easier does not reduce the
// story, the duration, the world or the expectations, because removing parts of those would make an
// expectation fail trivially.
func (s *Scenario) Easier() iter.Seq[*Scenario] {
	return s.smaller(s.fewerFaults, s.fewerMachines, s.halvedMagnitudes)
}

// smaller applies the given reductions to s in order. It yields each distinct result that is valid
// and smaller.
func (s *Scenario) smaller(all ...func(func(func(*Scenario)))) iter.Seq[*Scenario] {
	return func(yield func(*Scenario) bool) {
		size, seen, on := s.Measure(), map[string]bool{}, true
		try := func(change func(*Scenario)) {
			if !on {
				return
			}
			c := s.Clone()
			change(c)
			c = c.Clone() // empty lists become nil
			text := string(c.Print())
			if seen[text] || c.Measure().Compare(size) >= 0 || c.Validate() != nil {
				return
			}
			seen[text] = true
			on = yield(c)
		}
		for _, moves := range all {
			if moves(try); !on {
				return
			}
		}
	}
}

// fewerFaults splits the list of faults into ever smaller parts. For each part, it tries a scenario
// with only that part, and a scenario with all faults except that part.
func (s *Scenario) fewerFaults(try func(func(*Scenario))) {
	total := len(s.Faults)
	if total == 0 {
		return
	}
	try(func(c *Scenario) { c.Faults = nil })
	for parts := 2; ; parts = min(2*parts, total) {
		for i := range parts {
			from, to := total*i/parts, total*(i+1)/parts
			if parts <= total/2 || parts == 2 {
				try(func(c *Scenario) { c.Faults = c.Faults[from:to] })
			}
			try(func(c *Scenario) { c.Faults = slices.Delete(c.Faults, from, to) })
		}
		if parts >= total {
			return
		}
	}
}

// fewerSteps tries truncating the story, and removing single steps and releases.
func (s *Scenario) fewerSteps(try func(func(*Scenario))) {
	if n := len(s.Story); n > 1 {
		try(func(c *Scenario) { c.Story = c.Story[:n/2] })
	}
	for i := len(s.Story) - 1; i >= 0; i-- {
		try(func(c *Scenario) {
			if in := c.Story[i].Invite; in != nil { // a late group cannot remain without its invitation
				c.Fleet = slices.DeleteFunc(c.Fleet, func(g Group) bool { return slices.Contains(in.Groups, g.Name) })
			}
			c.Story = slices.Delete(c.Story, i, i+1)
			c.pruneReferences()
		})
	}
	for i := len(s.Releases) - 1; i >= 0; i-- {
		try(func(c *Scenario) { c.Releases = slices.Delete(c.Releases, i, i+1) })
	}
}

// fewerMachines tries removing a whole group, half of a group, and one machine.
func (s *Scenario) fewerMachines(try func(func(*Scenario))) {
	for i := range s.Fleet {
		try(func(c *Scenario) {
			name := c.Fleet[i].Name
			c.Fleet = slices.Delete(c.Fleet, i, i+1)
			for j := range c.Story {
				if in := c.Story[j].Invite; in != nil {
					in.Groups = slices.DeleteFunc(in.Groups, func(g string) bool { return g == name })
				}
			}
			c.Story = slices.DeleteFunc(c.Story, func(st Step) bool { return st.Invite != nil && len(st.Invite.Groups) == 0 })
			c.pruneReferences()
		})
	}
	for _, less := range []func(int) int{func(n int) int { return n / 2 }, func(n int) int { return n - 1 }} {
		for i := range s.Fleet {
			if n := less(s.Fleet[i].Count); n > 0 {
				try(func(c *Scenario) { c.Fleet[i].Count = n; c.pruneReferences() })
			}
		}
		try(func(c *Scenario) { c.Base.Count = max(0, less(c.Base.Count)); c.pruneReferences() })
	}
	if n := len(s.Operators) - 1; n > 0 {
		try(func(c *Scenario) { c.Operators = c.Operators[:n]; c.pruneReferences() })
	}
}

// shorter tries ending the run earlier. It removes the steps and faults that come after the new
// end.
func (s *Scenario) shorter(try func(func(*Scenario))) {
	for _, d := range []time.Duration{s.Duration / 2, s.Duration * 3 / 4, s.Duration * 9 / 10} {
		if d = d.Round(time.Second); d < time.Second {
			continue
		}
		try(func(c *Scenario) {
			c.Duration = d
			c.Expect.ConvergeWithin = min(c.Expect.ConvergeWithin, d)
			c.Story = slices.DeleteFunc(c.Story, func(st Step) bool { return st.At != nil && *st.At >= d })
			c.Faults = slices.DeleteFunc(c.Faults, func(f Fault) bool {
				return (f.At != nil && *f.At >= d) || (f.From != nil && *f.From >= d) || (f.Every > 0 && f.first() >= d)
			})
		})
	}
}

// simpler tries removing or resetting each optional setting, such as group properties, links and
// expectations.
func (s *Scenario) simpler(try func(func(*Scenario))) {
	for i := range s.Fleet {
		try(func(c *Scenario) { c.Fleet[i].Mobility = Mobility{} })
		try(func(c *Scenario) { c.Fleet[i].Place = Place{} })
		try(func(c *Scenario) { c.Fleet[i].Labels = nil })
		try(func(c *Scenario) { c.Fleet[i].Device = Device{}; strict.Fill(&c.Fleet[i].Device) })
		try(func(c *Scenario) { c.Fleet[i].Radio, c.Fleet[i].Range = "lan", 0 })
		try(func(c *Scenario) { c.Fleet[i].Up, c.Fleet[i].Down = 0, 0 })
		try(func(c *Scenario) { c.Fleet[i].Connection = Connection{} })
	}
	try(func(c *Scenario) { c.ToTheEnd = false })
	try(func(c *Scenario) { c.UntilStable = false })
	for i := range s.Releases {
		try(func(c *Scenario) { c.Releases[i].Installed = false })
	}
	for i := len(s.World.Links) - 1; i >= 0; i-- {
		try(func(c *Scenario) { c.World.Links = slices.Delete(c.World.Links, i, i+1) })
	}
	for i := len(s.World.Sites) - 1; i >= 0; i-- {
		try(func(c *Scenario) { c.World.Sites = slices.Delete(c.World.Sites, i, i+1) })
	}
	try(func(c *Scenario) { c.World = World{}; strict.Fill(&c.World) })
	try(func(c *Scenario) { c.World.Profile = "lan" })
	try(func(c *Scenario) { c.World.Routing, c.World.Hub = "mesh", "" })
	try(func(c *Scenario) { c.World.Area = Point{} })
	try(func(c *Scenario) { c.World.Voters = Voters{}; strict.Fill(&c.World.Voters) })
	try(func(c *Scenario) { c.Base = Base{Count: c.Base.Count}; strict.Fill(&c.Base) })
	for i := range s.Operators {
		try(func(c *Scenario) { c.Operators[i] = Operator{Name: c.Operators[i].Name}; strict.Fill(&c.Operators[i]) })
	}
	if len(s.Operators) == 1 {
		try(func(c *Scenario) { c.Operators[0].Name = Operators; c.pruneReferences() })
	}
	for i := range s.Releases {
		try(func(c *Scenario) { c.Releases[i].Variants = nil })
		try(func(c *Scenario) { c.Releases[i].Behaviour = Behaviour{Kind: OK} })
		try(func(c *Scenario) { c.Releases[i].Changes = nil })
		try(func(c *Scenario) { c.Releases[i].Requires, c.Releases[i].Rejects = nil, nil })
	}
	for i := len(s.Metrics) - 1; i >= 0; i-- {
		try(func(c *Scenario) { c.Metrics = slices.Delete(c.Metrics, i, i+1) })
	}
	for i := range s.Story {
		try(func(c *Scenario) {
			if p := c.Story[i].Ship; p != nil {
				*p = Ship{Version: p.Version}
				strict.Fill(p)
			}
		})
		for _, key := range []string{"first", "together", "only", "replace", "metrics"} {
			try(func(c *Scenario) {
				if p := c.Story[i].Ship; p != nil {
					fieldByKey(p, key).SetZero()
				}
			})
		}
	}
	for _, key := range setKeys(&s.Expect, "safety") {
		try(func(c *Scenario) { fieldByKey(&c.Expect, key).SetZero() })
	}
	for i := range s.Faults {
		try(func(c *Scenario) { c.Faults[i].Jitter, c.Faults[i].Spread = 0, 0 })
	}
}

// pruneReferences removes deleted machines from every pick. It also removes the faults, steps and
// links that referred only to those machines.
func (s *Scenario) pruneReferences() {
	here := lists.SetOf(s.Machines(), func(m Machine) string { return m.Name })
	for i := range s.Fleet {
		here[keyModel+"="+s.Fleet[i].Model], here[keyGroup+"="+s.Fleet[i].Name] = true, true
	}
	gone := func(t Term) bool {
		if t.Value == "" {
			return !here[t.Key] && !slices.Contains(staticWords, t.Key) && !t.Truth()
		}
		return (t.Key == keyModel || t.Key == keyGroup) && !here[t.String()]
	}
	emptied := func(v any) (empty bool) {
		strict.Each(v, func(_ string, p *Pick) {
			if p.IsZero() {
				return
			}
			p.Of, p.But = slices.DeleteFunc(p.Of, gone), slices.DeleteFunc(p.But, gone)
			empty = empty || len(p.Of) == 0
		})
		return empty
	}
	for i := range s.Story {
		if p := s.Story[i].Ship; p != nil {
			for _, who := range []**Pick{&p.First, &p.Together, &p.Only} {
				if *who != nil && emptied(*who) {
					*who = nil
				}
			}
		}
	}
	s.Faults = slices.DeleteFunc(s.Faults, func(f Fault) bool { return emptied(&f) })
	s.Story = slices.DeleteFunc(s.Story, func(st Step) bool { return emptied(&st) || !s.operates(st.By) })
	s.World.Links = slices.DeleteFunc(s.World.Links, func(l Link) bool { return emptied(&l) })
	if emptied(&s.World.Voters) {
		s.World.Voters.Prefer = nil
	}
	if emptied(&s.Expect) {
		s.Expect.Untouched = nil
	}
}

func (s *Scenario) operates(name string) bool {
	return name == "" || slices.ContainsFunc(s.Operators, func(o Operator) bool { return o.Name == name })
}

// A magnitude is a number in a scenario that shrinking may reduce.
type magnitude struct {
	value int64
	set   func(int64)
	least int64 // the smallest value to try
}

// magnitudes returns each size, share, amount, duration and count in the releases, the story and the
// faults. Start times are excluded. Durations are in milliseconds.
func (s *Scenario) magnitudes() (all []magnitude) {
	share := func(_ string, v *Share) {
		all = append(all, magnitude{int64(*v), func(n int64) { *v = Share(n) / 1000 * 1000 }, int64(Percent)})
	}
	amount := func(_ string, v *Amount) {
		all = append(all, magnitude{int64(v.Count), func(n int64) { v.Count = int(n) }, 1})
		share("", &v.Share)
	}
	bytes := func(_ string, v *Bytes) {
		all = append(all, magnitude{int64(*v), func(n int64) { *v = Bytes(n) }, 64 << 10})
	}
	span := func(v *time.Duration) {
		all = append(all, magnitude{int64(*v / time.Millisecond), func(n int64) { *v = (time.Duration(n) * time.Millisecond).Truncate(time.Second) }, 1000})
	}
	for i := range s.Releases {
		strict.Each(&s.Releases[i], bytes)
		strict.Each(&s.Releases[i], share)
	}
	for i := range s.Story {
		if p := s.Story[i].Ship; p != nil {
			for _, d := range []*time.Duration{&p.Soak, p.WaveSoak, p.FinalSoak, &p.Exposure} {
				if d != nil {
					span(d)
				}
			}
		}
	}
	for i := range s.Faults {
		f := &s.Faults[i]
		span(&f.For)
		span(&f.Spread)
		if p := f.Pick; p != nil && p.Amount != nil {
			amount("", p.Amount)
		}
		strict.Each(f, share)
		strict.Each(f, bytes)
		if f.Every > 0 && f.Times != 1 {
			all = append(all, magnitude{int64(f.Times), func(n int64) { f.Times = int(n) }, 1})
		}
	}
	return all
}

// halvedMagnitudes tries halving each magnitude.
func (s *Scenario) halvedMagnitudes(try func(func(*Scenario))) {
	for i, m := range s.magnitudes() {
		if m.value/2 >= m.least {
			try(func(c *Scenario) { c.magnitudes()[i].set(m.value / 2) })
		}
	}
}
