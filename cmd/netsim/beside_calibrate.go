package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// measured are real runs of one rollout: when each robot came to each phase, in seconds since the command.
type measured struct {
	Schema string    `json:"schema"`
	Runs   [][]phase `json:"runs"`
	// Starts are more times from the command until a robot fetched: that is short, and varies most.
	Starts []float64 `json:"starts,omitempty"`

	unread error // names the first key that means nothing here
}

const measuredSchema = "starling.measured/v1"

// A part is a stretch of a rollout on both sides, in seconds: see typical.
type part struct {
	Name      string  `json:"name"`
	Real      float64 `json:"real"`
	Simulated float64 `json:"simulated"`
	Differs   bool    `json:"differs"`
	// The shortest and the longest real time: no scenario is nearer to real runs than they are to each other.
	least, most float64
}

// A forecast is a scenario held against real runs.
type forecast struct {
	Scenario string `json:"scenario"`
	Runs     int    `json:"runs"`
	Parts    []part `json:"parts"`
	// How many robots have come through, in the first run of each side.
	robots, simulatedRobots int
}

// A part differs by more than tolerance, if that is more than two real runs may: noise seconds.
const tolerance, noise = 0.1, 0.1

// Marks in a rollout.
const (
	atCommand = iota
	atFirstFetch
	atLastImage
	atLastCommit
	marks
)

var stretches = []struct {
	name, about, check string
	from, to           int
}{
	{"start", "the command, until a robot fetches", "the operator's start, and latencies", atCommand, atFirstFetch},
	{"transfer", "until the last robot has the image", "rates, loss, the device's receive and flash, and the waves unless prefetch is all", atFirstFetch, atLastImage},
	{"switch", "until the last robot has committed", "the plan's times, and the device's hash and switch", atLastImage, atLastCommit},
	{"images", "start and transfer", "", atCommand, atLastImage},
	{"all", "all three", "", atCommand, atLastCommit},
}

// marksOf finds the marks in one run; whole is false if a robot has not come through.
func marksOf(run []phase) (at [marks]float64, whole bool) {
	at[atFirstFetch] = math.Inf(1)
	image, committed := map[string]float64{}, map[string]bool{}
	for _, p := range run {
		committed[p.Robot] = committed[p.Robot] || p.Phase == "committed"
		if p.Phase == "fetching" {
			at[atFirstFetch] = min(at[atFirstFetch], p.Seconds)
		} else if had, ok := image[p.Robot]; !ok || p.Seconds < had {
			image[p.Robot] = p.Seconds
		}
		if p.Phase == "committed" {
			at[atLastCommit] = max(at[atLastCommit], p.Seconds)
		}
	}
	whole = !math.IsInf(at[atFirstFetch], 0)
	for robot, done := range committed {
		at[atLastImage], whole = max(at[atLastImage], image[robot]), whole && done
	}
	return at, whole
}

// partsOf compares runs. starts count beside those of the actual ones.
func partsOf(actual, simulated [][marks]float64, starts []float64) (all []part) {
	for _, s := range stretches {
		took := func(runs [][marks]float64, more []float64) (times []float64) {
			if s.to == atFirstFetch {
				times = slices.Clone(more)
			}
			for _, at := range runs {
				times = append(times, at[s.to]-at[s.from])
			}
			return times
		}
		times := took(actual, starts)
		p := part{Name: s.name, Real: typical(times), Simulated: typical(took(simulated, nil)), least: slices.Min(times), most: slices.Max(times)}
		p.Differs = math.Abs(p.Simulated-p.Real) > max(tolerance*p.Real, noise)
		all = append(all, p)
	}
	return all
}

// typical is the mean without the shortest and the longest tenth; of three or four times, their median. Where
// packets are lost, times lie a retransmission apart, and the median of many jumps from one heap to the next.
func typical(times []float64) (mean float64) {
	slices.Sort(times)
	if n := len(times); n > 2 {
		times = times[max(1, n/10) : n-max(1, n/10)]
	}
	for _, t := range times {
		mean += t
	}
	return mean / float64(len(times))
}

// robotsIn counts the robots of a run.
func robotsIn(run []phase) int {
	all := map[string]bool{}
	for _, p := range run {
		all[p.Robot] = true
	}
	return len(all)
}

func readMeasured(path string) (runs [][marks]float64, m *measured, err error) {
	data, err := bounded.ReadFile(path, "measured runs", maxMeasuredBytes)
	if err != nil {
		return nil, nil, usage{err}
	}
	m = new(measured)
	if err = json.Unmarshal(data, m); err == nil {
		strict := json.NewDecoder(bytes.NewReader(data))
		strict.DisallowUnknownFields()
		m.unread = strict.Decode(new(measured))
		runs, err = m.marks()
	}
	if err != nil {
		return nil, nil, usagef("%s: %v; netsim beside --help shows the form of measured runs", path, err)
	}
	return runs, m, nil
}

// marks finds those of each run, or says why these cannot be times of a rollout.
func (m *measured) marks() (runs [][marks]float64, err error) {
	const year = 365 * 24 * 3600
	odd := func(seconds float64) bool { return seconds <= 0 || seconds > year }
	switch i := slices.IndexFunc(m.Starts, odd); {
	case m.Schema != measuredSchema:
		return nil, fmt.Errorf("its schema is %q, not %q", m.Schema, measuredSchema)
	case len(m.Runs) == 0:
		return nil, errors.New("it has no runs")
	case i >= 0:
		return nil, fmt.Errorf("start %d, %g, is no number of seconds after the command", i+1, m.Starts[i])
	}
	for i, run := range m.Runs {
		for _, p := range run {
			if p.Seconds != 0 && odd(p.Seconds) { // a log in whole seconds says 0
				return nil, fmt.Errorf("in run %d, %g is no number of seconds after the command", i+1, p.Seconds)
			}
			if !isPhase(p.Phase) {
				return nil, fmt.Errorf("in run %d, %q is no phase", i+1, p.Phase)
			}
		}
		at, whole := marksOf(run)
		if !whole || !slices.IsSorted(at[:]) {
			return nil, fmt.Errorf("in run %d not every robot goes from fetching to committed", i+1)
		}
		runs = append(runs, at)
	}
	return runs, nil
}

func isPhase(name string) bool {
	for p := range member.Phases {
		if member.Phase(p).String() == name {
			return true
		}
	}
	return false
}

// moreRuns bounds the runs that are played for further starts.
const moreRuns = 24

// besideScenario plays a scenario as often as the file has runs and starts of its last rollout: where packets
// are lost, whether a start waits for one is chance on both sides.
func besideScenario(ctx context.Context, name, path string, seed uint64, news io.Writer) (*forecast, error) {
	actual, m, err := readMeasured(path)
	if err != nil {
		return nil, err
	}
	if m.unread != nil {
		fmt.Fprintf(news, "warning: %s: %s does not count; netsim beside --help shows the keys that do\n", path, strings.TrimPrefix(m.unread.Error(), "json: "))
	}
	s, err := open(name)
	if err != nil {
		return nil, err
	}
	e, err := makeEngine(ctx, 0)
	if err != nil {
		return nil, err
	}
	f := &forecast{Scenario: s.Name, Runs: len(actual), robots: robotsIn(m.Runs[0])}
	simulated := make([][marks]float64, len(actual)+min(len(m.Starts), moreRuns))
	_, err = e.many(len(simulated), func(i int) (*netsim.Report, error) {
		var notes []netsim.Note
		r, err := e.run(ctx, s, runOptions{seed: seed + uint64(i), said: func(n netsim.Note) { notes = append(notes, n) }})
		if err != nil {
			return nil, err
		}
		run, whole := lastRollout(r, notes), false
		if i == 0 {
			f.simulatedRobots = robotsIn(run)
		}
		if simulated[i], whole = marksOf(run); !whole {
			return nil, usagef("no rollout of %s comes to its end: netsim run %s --seed %d says why", s.Name, human.ShellQuote(name), r.Seed)
		}
		return r, nil
	})
	f.Parts = partsOf(actual, simulated, m.Starts)
	return f, err
}

// lastRollout are the phases of robots in it, from its command on.
func lastRollout(r *netsim.Report, notes []netsim.Note) (run []phase) {
	if len(r.Rollouts) == 0 {
		return nil
	}
	x := r.Rollouts[len(r.Rollouts)-1]
	_, version := scenario.Ref(x.Release).Split()
	for _, n := range notes {
		if p, ok := phaseOf(n, version); ok && p.Seconds >= x.Asked {
			p.Seconds -= x.Asked
			run = append(run, p)
		}
	}
	return run
}

func (f *forecast) text(out io.Writer) error {
	fmt.Fprintf(out, "%-46s %8s %10s\n", fmt.Sprintf("%s, typical of %d", f.Scenario, f.Runs), "real", "simulated")
	verdict := ""
	if f.robots != f.simulatedRobots {
		verdict = fmt.Sprintf("these are different swarms: the real runs have %d robots, the scenario has %d\n", f.robots, f.simulatedRobots)
	}
	for i, p := range f.Parts {
		s := stretches[i]
		fmt.Fprintf(out, "%-9s %-36s %7.2fs %9.2fs %+5.0f %%\n", s.name, s.about, p.Real, p.Simulated, 100*(p.Simulated-p.Real)/max(p.Real, 0.001))
		if p.Differs && s.check != "" {
			spread := ""
			if p.most-p.least > noise {
				spread = fmt.Sprintf(" (real ones took %.1f to %.1f s)", p.least, p.most)
			}
			verdict += fmt.Sprintf("the %s differs, by %.1f s%s: look at %s\n", s.name, math.Abs(p.Simulated-p.Real), spread, s.check)
		}
	}
	_, err := io.WriteString(out, cmp.Or(verdict, fmt.Sprintf("every part is within %.0f %%, or %.1f s\n", 100*tolerance, noise)))
	return err
}
