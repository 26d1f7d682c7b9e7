package scenario

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

func (c *checker) faults() {
	total := 0
	for i := range c.s.Faults {
		f, path := &c.s.Faults[i], fmt.Sprintf("faults[%d]", i)
		a, ok := f.action()
		if !ok {
			keys := lists.Map(faultActions, func(a action) string { return a.key })
			set := slices.DeleteFunc(setKeys(f), func(k string) bool { return !slices.Contains(keys, k) })
			c.failActionCount(path, "fault", set, strings.Join(keys, ", "))
			continue
		}
		before := len(c.problems)
		c.timing(path, f, a)
		c.targets(path, f, a)
		c.faultNet(path+"."+a.key, f)
		c.faultNode(path+"."+a.key, f)
		if len(c.problems) == before {
			total += c.occurrences(f)
		}
	}
	if total > maxOccurrences {
		c.fail("faults", "too many faults (%d, including repetitions): the limit is %d", total, maxOccurrences)
	}
}

// timing checks the start and the duration of f.
func (c *checker) timing(path string, f *Fault, a action) {
	starts := lists.Filter(setKeys(f), func(k string) bool { return k == "at" || k == "from" || k == "every" || k == "when" })
	switch {
	case len(starts) == 0:
		c.fail(path, "the fault has no start: set \"at\", \"from\", \"every\" or \"when\"")
		return
	case len(starts) > 1 && !slices.Equal(starts, []string{"from", "every"}):
		c.fail(path+"."+starts[1], "%s: a fault can have only one start", strings.Join(starts, " and "))
		return
	}
	for key, t := range map[string]*time.Duration{"at": f.At, "from": f.From} {
		if t != nil {
			c.inTime(path+"."+key, *t)
		}
	}
	if f.Timeout > 0 && f.When == nil {
		c.fail(path+".timeout", "\"timeout\" requires \"when\"")
	}
	if f.Every > 0 {
		c.repeats(path, f)
	} else if f.Jitter > 0 || f.Times > 0 {
		c.fail(path, "\"jitter\" and \"times\" require \"every\"")
	}
	switch {
	case a.does == Moment && f.For > 0:
		c.fail(path+".for", "%s is instantaneous: remove \"for\"", a.key)
	case a.does == Moment && f.From != nil && f.Every == 0:
		c.fail(path+".from", "%s is instantaneous: use \"at\" instead of \"from\"", a.key)
	case a.does == Lasting && f.For == 0 && (f.From == nil || f.Every > 0):
		c.fail(path, "%s needs a duration: set \"for\"", a.key)
	}
}

func (c *checker) repeats(path string, f *Fault) {
	switch first := f.first(); {
	case first >= c.s.Duration:
		c.fail(path+".every", "the first occurrence would be at %s, but the run ends at %s", strict.FormatDuration(first), strict.FormatDuration(c.s.Duration))
	case f.Jitter >= f.Every:
		c.fail(path+".jitter", "\"jitter\" (%s) must be less than \"every\" (%s), to keep the occurrences in order", strict.FormatDuration(f.Jitter), strict.FormatDuration(f.Every))
	case f.For > f.Every:
		c.fail(path+".for", "\"for\" (%s) exceeds \"every\" (%s): the fault would start again before it ends", strict.FormatDuration(f.For), strict.FormatDuration(f.Every))
	case (c.s.Duration-first)/f.Every >= maxOccurrences && f.Times == 0:
		c.fail(path+".every", "repeating the fault every %s is too frequent for a run of %s", strict.FormatDuration(f.Every), strict.FormatDuration(c.s.Duration))
	}
}

// targets checks which machines f applies to.
func (c *checker) targets(path string, f *Fault, a action) {
	none := a.pick == "none" || (f.Lie != nil && f.Lie.How == LieStranger)
	switch {
	case none && f.Pick != nil:
		c.fail(path+".pick", "%s applies to the whole swarm: remove \"pick\"", a.key)
	case none && f.Spread > 0:
		c.fail(path+".spread", "%s applies to the whole swarm: remove \"spread\"", a.key)
	case !none && (f.Pick == nil || f.Pick.IsZero()):
		c.fail(path, "%s needs \"pick\" to select the machines", a.key)
	case f.Spread > 0 && f.Swizzle != nil:
		c.fail(path+".spread", "\"swizzle\" does not support \"spread\": use its \"gap\" setting")
	}
}

// occurrences returns an upper bound on the number of occurrences that f expands to.
func (c *checker) occurrences(f *Fault) int {
	if f.Shifts != nil {
		return c.shiftOccurrences(f)
	}
	n := 1
	if f.Every > 0 {
		n = int((c.s.Duration-f.first())/f.Every) + 1
		if f.Times > 0 {
			n = min(n, f.Times)
		}
	}
	if f.Spread > 0 || f.Swizzle != nil {
		n *= len(c.machines)
	}
	return n
}

// faultNet checks the parameters of network faults.
func (c *checker) faultNet(path string, f *Fault) {
	if f.Partition != nil {
		c.partition(path, f.Partition)
	}
	positive := func(key string, s Share) {
		if s == 0 {
			c.fail(path+"."+key, "%s is 0%%, so the fault has no effect", key)
		}
	}
	switch {
	case f.Loss != nil:
		positive("rate", f.Loss.Rate)
		if f.Loss.Burst > 1 && f.Loss.Rate == Whole {
			c.fail(path+".burst", "\"burst\" cannot be used with 100%% loss")
		}
	case f.Duplicate != nil:
		positive("rate", f.Duplicate.Rate)
	case f.Reorder != nil:
		positive("rate", f.Reorder.Rate)
	case f.Garble != nil:
		positive("rate", f.Garble.Rate)
	case f.Bandwidth != nil:
		positive("factor", f.Bandwidth.Factor)
		if f.Bandwidth.Factor == Whole {
			c.fail(path+".factor", "a factor of 100%% has no effect")
		}
	case f.Delay != nil && f.Delay.Add == 0 && f.Delay.Jitter == 0:
		c.fail(path, "the delay has no effect: set \"add\" or \"jitter\"")
	case f.Lie != nil:
		positive("rate", f.Lie.Rate)
	case f.BadWrite != nil:
		positive("rate", f.BadWrite.Rate)
	}
}

func (c *checker) partition(path string, p *Partition) {
	keys := setKeys(p, "one_way")
	if len(keys) != 1 {
		c.fail(path, "a partition needs exactly one of the keys shares, groups, x, y, circle")
		return
	}
	var sum int64
	for i, s := range p.Shares {
		if sum += int64(s); s == 0 || sum > int64(Whole) || s == Whole {
			c.fail(fmt.Sprintf("%s.shares[%d]", path, i), "each share must be above 0%% and below 100%%, and their sum at most 100%%")
			return
		}
	}
	for i, g := range p.Groups {
		c.requirePick(fmt.Sprintf("%s.groups[%d]", path, i), g)
	}
	for key, cuts := range map[string][]float64{"x": p.X, "y": p.Y} {
		if !slices.IsSorted(cuts) {
			c.fail(path+"."+key, "the coordinates must be in ascending order")
		}
	}
	if p.Circle != nil && p.Circle.Radius == 0 {
		c.fail(path+".circle", "the radius must be greater than 0")
	}
}

// faultNode checks the parameters of machine and swarm faults.
func (c *checker) faultNode(path string, f *Fault) {
	switch {
	case f.Shifts != nil:
		c.shifts(path, f)
	case f.Crash != nil:
		c.failPoint(path+".step", f.Crash.Step, f.Pick)
	case f.PowerCut != nil:
		c.failPoint(path+".step", f.PowerCut.Step, f.Pick)
	case f.Clock != nil && f.Clock.Jump == 0 && f.Clock.DriftPPM == 0:
		c.fail(path, "the clock fault has no effect: set \"jump\" or \"drift_ppm\"")
	case f.Clock != nil && f.Clock.DriftPPM == 0 && f.For > 0:
		c.fail(path, "\"for\" requires drift_ppm: a clock jump is permanent")
	case f.Move != nil && (f.Move.To == nil) == (f.Move.By == nil):
		c.fail(path, "\"move\" needs exactly one of \"to\" and \"by\"")
	case f.Behave != nil && f.Behave.As.Model != "" && !c.hasModel(f.Behave.As.Model):
		c.fail(path+".as", "no group has model %q", f.Behave.As.Model)
	case f.HoldLock != nil && f.From != nil && f.For == 0, f.HoldLock != nil && f.For > 24*time.Hour:
		c.fail(path, "\"hold_lock\" needs \"for\" with a duration of at most 24h")
	case (f.Behave != nil || f.OutOfMemory != nil || f.StopProgram != nil || f.HoldLock != nil) && c.noRobot(f.Pick):
		c.fail(path, "this fault applies only to robots, but %q is not a robot", f.Pick.String())
	case len(f.Race) > len(c.s.Operators):
		c.fail(path, "%d commands for %s: a race has at most one command per operator", len(f.Race), human.Count(len(c.s.Operators), "operator"))
	}
}

// noRobot reports whether p selects only machines that are not robots. Such machines run no
// programs, so a fault that targets programs would have no effect.
func (c *checker) noRobot(p *Pick) bool {
	if p == nil || p.IsZero() || p.Truth() || c.labelled(p) {
		return false
	}
	all := Pick{Of: p.Of, But: p.But}.Choose(0, func(t Term) []string { return c.s.machinesOf(c.machines, t) })
	return len(all) > 0 && !slices.ContainsFunc(all, func(name string) bool { return c.kinds[name] == Robots })
}

// failPoint checks the update step at which a crash or a power cut is injected.
func (c *checker) failPoint(path, step string, whom *Pick) {
	switch {
	case step == "":
		return
	case c.noRobot(whom):
		c.fail(path, "\"step\" applies only to robots, but %q is not a robot", whom.String())
		return
	}
	component, phase, _ := strings.Cut(step, "/")
	known := slices.ContainsFunc(c.s.Releases, func(r Release) bool { return r.Component == component })
	if !known || (phase != "activated" && !slices.Contains(robotPhases, phase)) {
		c.fail(path, "invalid step %q: expected COMPONENT/PHASE, where PHASE is one of activated, %s", step, strings.Join(robotPhases, ", "))
	}
}
