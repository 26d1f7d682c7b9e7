package scenario

import (
	"slices"
	"time"
)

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
