package scenario

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// An Occurrence is one start of a fault, with its random choices already made. Its Fault has At or
// When set, and selects machines by name instead of by percentage.
//
// The exception is a Pick that depends on run-time state, such as "leader". That Pick and the
// fault's Spread or Swizzle are resolved during the run. Fault.Draw is then the random seed for
// Pick.Choose and for the order of the machines.
type Occurrence struct {
	Source int           // index of the original in Scenario.Faults
	At     time.Duration // start time; 0 if the fault waits for a condition
	Fault  Fault
}

// Timeline expands the faults into one occurrence per start. The result is ordered by time,
// followed by the occurrences that wait for a condition. s must be valid.
//
// A fault's random choices depend only on seed, on its text, and on the number of identical faults
// before it. Removing a different fault therefore does not change them.
func (s *Scenario) Timeline(seed uint64) []Occurrence {
	machines := s.Machines()
	twins := map[string]int{}
	var list []Occurrence
	for i := range s.Faults {
		text := string(strict.Encode(&s.Faults[i]))
		x := &expander{s: s, machines: machines, rng: generator(seed, text, twins[text])}
		twins[text]++
		for _, f := range x.starts(s.Faults[i]) {
			o := Occurrence{Source: i, Fault: f}
			if f.At != nil {
				o.At = *f.At
			}
			list = append(list, o)
		}
	}
	slices.SortStableFunc(list, func(a, b Occurrence) int { return cmp.Compare(a.rank(), b.rank()) })
	return list
}

// rank orders occurrences by time. Those that wait for a condition come last.
func (o Occurrence) rank() time.Duration {
	if o.Fault.When != nil {
		return math.MaxInt64
	}
	return o.At
}

// Replay returns a copy of s whose faults are expanded for seed, so that they contain no random
// choices. Expanding the copy again yields the same faults.
func (s *Scenario) Replay(seed uint64) *Scenario {
	r := s.Clone()
	r.Seed, r.Faults = seed, nil
	for _, o := range s.Timeline(seed) {
		r.Faults = append(r.Faults, o.Fault)
	}
	return r
}

// generator returns a deterministic random source for the fault or position that text identifies.
// sameFault distinguishes faults that have identical text.
func generator(seed uint64, text string, sameFault int) *rand.Rand {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %s", seed, sameFault, text))
	return rand.New(rand.NewPCG(binary.BigEndian.Uint64(sum[:8]), binary.BigEndian.Uint64(sum[8:16])))
}

// first returns the time at which a repeating fault first starts, before jitter is added.
func (f *Fault) first() time.Duration {
	if f.From != nil {
		return *f.From
	}
	return f.Every
}

// An expander expands one fault into its occurrences.
type expander struct {
	s        *Scenario
	machines []Machine
	rng      *rand.Rand
}

// starts returns the occurrences of f. A repeating fault starts several times, and the occurrences
// that belong to one start are adjacent in the result.
func (x *expander) starts(f Fault) (list []Fault) {
	if f.When != nil {
		return x.expandStart(f)
	}
	if f.Every == 0 {
		return x.expandStart(x.startingAt(f, *cmp.Or(f.At, f.From)))
	}
	for n, base := 0, f.first(); base < x.s.Duration && (f.Times == 0 || n < f.Times); n, base = n+1, base+f.Every {
		t := base
		if f.Jitter > 0 {
			t += time.Duration(x.rng.Int64N(int64(2*f.Jitter)+1)) - f.Jitter
		}
		t = max(t, 0)
		if t >= x.s.Duration {
			break
		}
		list = append(list, x.expandStart(x.startingAt(f, t))...)
	}
	return list
}

// startingAt returns a copy of f that starts at t. If f is a kind of fault that has a duration and
// f.For is unset, the copy lasts until the run ends.
func (x *expander) startingAt(f Fault, t time.Duration) Fault {
	if a, _ := f.action(); a.does == Lasting && f.For == 0 {
		f.For = x.s.Duration - t
	}
	f.At, f.From, f.Every, f.Jitter, f.Times = &t, nil, 0, 0, 0
	return *strict.Clone(&f)
}

// delayed returns a copy of f that starts d later. The parameter lasts is the duration of the copy.
func delayed(f Fault, d, lasts time.Duration) Fault {
	f = *strict.Clone(&f)
	if f.When != nil {
		f.When.Delay += d
	} else {
		*f.At += d
	}
	f.For = lasts
	return f
}

// expandStart resolves the random choices for one start of f. It leaves unresolved the choices that
// depend on run-time state.
func (x *expander) expandStart(f Fault) []Fault {
	f = *strict.Clone(&f)
	if f.Partition != nil && len(f.Partition.Shares) > 0 {
		f.Partition.Groups, f.Partition.Shares = x.split(f.Partition.Shares), nil
	}
	draw := f.Draw
	if draw == 0 {
		draw = max(1, x.rng.Uint64())
	}
	f.Draw = 0
	if x.resolveOtherPicks(&f, draw); f.Pick == nil {
		return []Fault{f}
	}
	names := f.Pick.Choose(draw, func(t Term) []string { return x.s.machinesOf(x.machines, t) })
	switch {
	case f.Pick.Truth(), len(names) == 0: // no match yet: the story may set the label later
		if f.Pick.Amount != nil || f.Spread > 0 || f.Swizzle != nil {
			f.Draw = draw
		}
	case f.Swizzle != nil:
		return x.swizzle(f, names)
	case f.Shifts != nil:
		return x.shifts(f, names)
	case f.Spread > 0:
		return x.spread(f, names)
	case f.Pick.Amount != nil:
		*f.Pick = Named(names...)
	}
	return []Fault{f}
}

// resolveOtherPicks resolves the picks inside the action of f, such as the groups of a partition or
// the far ends of links.
func (x *expander) resolveOtherPicks(f *Fault, draw uint64) {
	n := uint64(0)
	strict.Each(f, func(path string, p *Pick) {
		if path == "pick" || p.Amount == nil {
			return
		}
		n++
		names := p.Choose(draw+n, func(t Term) []string { return x.s.machinesOf(x.machines, t) })
		if p.Truth() || len(names) == 0 {
			f.Draw = draw
		} else {
			*p = Named(names...)
		}
	})
}

// split randomly divides all machines into groups with the given shares. The remaining machines
// form the partition's implicit last group.
func (x *expander) split(shares []Share) (groups []Pick) {
	names := lists.Map(x.machines, func(m Machine) string { return m.Name })
	x.rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	var sum int64
	at := 0
	for _, share := range shares {
		sum += int64(share)
		end := int((sum*int64(len(names)) + int64(Whole)/2) / int64(Whole))
		if end > at {
			groups = append(groups, Named(names[at:end]...))
		}
		at = end
	}
	if groups == nil { // all shares round to zero machines, so isolate one
		groups = append(groups, Named(names[0]))
	}
	return groups
}

// spread returns one fault per machine, in random order. f.Spread is the time between the start of
// the first fault and the start of the last.
func (x *expander) spread(f Fault, names []string) (list []Fault) {
	x.rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	over := f.Spread
	f.Spread = 0
	for i, name := range names {
		one := delayed(f, over*time.Duration(i)/time.Duration(max(1, len(names)-1)), f.For)
		*one.Pick = Named(name)
		list = x.keep(list, one)
	}
	return list
}

// swizzle returns one "clog" fault per machine, which suspends that machine's traffic. The clogs
// start one by one and end in a different order.
func (x *expander) swizzle(f Fault, names []string) (list []Fault) {
	gap, release := f.Swizzle.Gap, x.rng.Perm(len(names))
	f.Swizzle, f.Clog = nil, &Clog{Ends{Direction: "both"}}
	x.rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for i, name := range names {
		begin := gap * time.Duration(i)
		end := f.For + gap*time.Duration(release[i])
		one := delayed(f, begin, max(end-begin, time.Millisecond))
		*one.Pick = Named(name)
		list = x.keep(list, one)
	}
	return list
}

// keep appends f if it starts before the end of the run.
func (x *expander) keep(list []Fault, f Fault) []Fault {
	if f.At != nil && *f.At >= x.s.Duration {
		return list
	}
	return append(list, f)
}

// Shifts is a fault that powers the selected machines in turns. They form groups of Size machines,
// in the order of the pick. Each group is on for Length, and the first group follows the last. All
// machines are turned on again after the fault's duration (For).
type Shifts struct {
	Size   int           `yaml:"size" default:"1" min:"1" max:"5000"`
	Length time.Duration `yaml:"length" default:"10m" min:"1s"`
	// Gap is the time between two shifts, in which all groups are off.
	Gap time.Duration `yaml:"gap"`
	// Overlap is the time at the end of a shift in which the next group is already on.
	Overlap time.Duration `yaml:"overlap"`
	// Silent cuts the power at the end of a shift. Otherwise, the machines shut down cleanly.
	Silent bool `yaml:"silent"`
}

// interval returns the time from the start of one shift to the start of the next.
func (s *Shifts) interval() time.Duration { return s.Length + s.Gap - s.Overlap }

// shifts returns one "switch_off" fault for each period in which a group is off.
func (x *expander) shifts(f Fault, names []string) (list []Fault) {
	s := *f.Shifts
	f.Shifts, f.SwitchOff = nil, &SwitchOff{Silent: s.Silent}
	groups := slices.Collect(slices.Chunk(names, s.Size))
	end, round := min(f.For, x.s.Duration), s.interval()*time.Duration(len(groups))
	for i, group := range groups {
		for off, on := time.Duration(0), s.interval()*time.Duration(i); off < end; off, on = on+s.Length, on+round {
			if lasts := min(on, end) - off; lasts > 0 {
				one := delayed(f, off, lasts)
				*one.Pick = Named(group...)
				list = x.keep(list, one)
			}
		}
	}
	return list
}

// shifts checks a fault whose action is Shifts. Its groups must be known before the run.
func (c *checker) shifts(path string, f *Fault) {
	s := f.Shifts
	switch {
	case f.Every > 0 || f.Spread > 0:
		c.fail(path, "shifts repeat by themselves: remove \"every\" and \"spread\"")
	case s.Gap > 0 && s.Overlap > 0:
		c.fail(path+".overlap", "shifts can have a gap or an overlap, but not both")
	case s.Overlap >= s.Length:
		c.fail(path+".overlap", "\"overlap\" must be less than \"length\"")
	case f.Pick == nil || f.Pick.IsZero(): // reported by targets
	case f.Pick.Truth():
		c.fail(path, "the groups of shifts are formed before the run, so \"pick\" cannot be %q: select machines by name, group or label", f.Pick.String())
	default:
		names := f.Pick.Choose(0, func(t Term) []string { return c.s.machinesOf(c.machines, t) })
		if len(names) == 0 || len(names) <= s.Size && s.Gap == 0 {
			c.fail(path, "the shifts have no effect: select more than %d machines, or set \"gap\"", s.Size)
		}
	}
}

// shiftOccurrences returns an upper bound on the number of faults that the shifts of f expand to.
func (c *checker) shiftOccurrences(f *Fault) int {
	lasts := c.s.Duration
	if f.For > 0 {
		lasts = min(lasts, f.For)
	}
	return int(lasts/max(f.Shifts.interval(), time.Millisecond)) + len(c.machines)/max(f.Shifts.Size, 1) + 1
}
