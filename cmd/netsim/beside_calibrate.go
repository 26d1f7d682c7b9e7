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
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// measured holds real runs of one rollout. A run lists when each robot entered each phase, in
// seconds since the command.
type measured struct {
	Schema string    `json:"schema"`
	Runs   [][]phase `json:"runs"`
	// Starts holds additional samples of the time from the command to the first download. That
	// interval is short and has the highest variance.
	Starts []float64 `json:"starts,omitempty"`

	unknownKey error // names the first unknown key in the file
}

const measuredSchema = "starling.measured/v1"

// A part holds the typical real and simulated duration of one interval of a rollout, in seconds.
type part struct {
	Name      string  `json:"name"`
	Real      float64 `json:"real"`
	Simulated float64 `json:"simulated"`
	Differs   bool    `json:"differs"`
	// The shortest and longest real durations. A simulation cannot match real runs more closely
	// than they match each other.
	least, most float64
}

// A calibration compares a scenario with real runs.
type calibration struct {
	Scenario string `json:"scenario"`
	Runs     int    `json:"runs"`
	Parts    []part `json:"parts"`
	// The number of robots in the first real run and in the first simulated run.
	robots, simulatedRobots int
}

// A simulated duration counts as different from the real one if the difference exceeds both
// tolerance and noise. tolerance is a fraction of the duration. noise is the usual variation
// between real runs, in seconds.
const tolerance, noise = 0.1, 0.1

// The milestones of a rollout.
const (
	atCommand = iota
	atFirstFetch
	atLastImage
	atLastCommit
	numMilestones
)

var intervals = []struct {
	name, about, check string
	from, to           int
}{
	{"start", "from command to first download", "the operator's \"start\" setting and the link latencies", atCommand, atFirstFetch},
	{"transfer", "until the last robot has the image", "the link rates and loss, device.receive, device.flash, and the waves (unless prefetch is all)", atFirstFetch, atLastImage},
	{"switch", "until the last robot has committed", "the plan's soak and health check times, device.hash and device.switch", atLastImage, atLastCommit},
	{"images", "start and transfer", "", atCommand, atLastImage},
	{"all", "start, transfer and switch", "", atCommand, atLastCommit},
}

// milestonesOf returns the milestones of one run. whole is false if a robot did not commit.
func milestonesOf(run []phase) (at [numMilestones]float64, whole bool) {
	at[atFirstFetch] = math.Inf(1)
	image, committed := map[string]float64{}, map[string]bool{}
	for _, p := range run {
		committed[p.Robot] = committed[p.Robot] || p.Phase == member.Committed.String()
		if p.Phase == member.Fetching.String() {
			at[atFirstFetch] = min(at[atFirstFetch], p.Seconds)
		} else if had, ok := image[p.Robot]; !ok || p.Seconds < had {
			image[p.Robot] = p.Seconds
		}
		if p.Phase == member.Committed.String() {
			at[atLastCommit] = max(at[atLastCommit], p.Seconds)
		}
	}
	whole = !math.IsInf(at[atFirstFetch], 0)
	for robot, done := range committed {
		at[atLastImage], whole = max(at[atLastImage], image[robot]), whole && done
	}
	return at, whole
}

// partsOf compares the real and the simulated runs in each interval between milestones. starts
// holds additional real measurements of the first interval, which ends when the first download
// starts.
func partsOf(actual, simulated [][numMilestones]float64, starts []float64) (all []part) {
	for _, s := range intervals {
		took := func(runs [][numMilestones]float64, more []float64) (times []float64) {
			if s.to == atFirstFetch {
				times = slices.Clone(more)
			}
			for _, at := range runs {
				times = append(times, at[s.to]-at[s.from])
			}
			return times
		}
		times := took(actual, starts)
		p := part{Name: s.name, Real: trimmedMean(times), Simulated: trimmedMean(took(simulated, nil)), least: slices.Min(times), most: slices.Max(times)}
		p.Differs = math.Abs(p.Simulated-p.Real) > max(tolerance*p.Real, noise)
		all = append(all, p)
	}
	return all
}

// trimmedMean returns the mean without the lowest and highest tenth. For three or four values, this
// is the median. The median is unsuitable for larger samples: with packet loss, times form clusters
// one retransmission apart, and the median jumps between them.
func trimmedMean(times []float64) (mean float64) {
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
	return len(lists.SetOf(run, func(p phase) string { return p.Robot }))
}

func readMeasured(path string) (runs [][numMilestones]float64, m *measured, err error) {
	data, err := bounded.ReadFile(path, "measured runs", maxMeasuredBytes)
	if err != nil {
		return nil, nil, usageError{err}
	}
	m = new(measured)
	if err = json.Unmarshal(data, m); err == nil {
		strict := json.NewDecoder(bytes.NewReader(data))
		strict.DisallowUnknownFields()
		m.unknownKey = strict.Decode(new(measured))
		runs, err = m.milestones()
	}
	if err != nil {
		return nil, nil, usagef("%s: %v; for the file format, run: netsim calibrate --help", path, err)
	}
	return runs, m, nil
}

// milestones returns the milestones of each run, or an error if the times are implausible for a
// rollout.
func (m *measured) milestones() (runs [][numMilestones]float64, err error) {
	const year = 365 * 24 * 3600
	odd := func(seconds float64) bool { return seconds <= 0 || seconds > year }
	switch i := slices.IndexFunc(m.Starts, odd); {
	case m.Schema != measuredSchema:
		return nil, fmt.Errorf("invalid schema %q: expected %q", m.Schema, measuredSchema)
	case len(m.Runs) == 0:
		return nil, errors.New("the file contains no runs")
	case i >= 0:
		return nil, fmt.Errorf("entry %d of \"starts\": invalid time %g: expected seconds since the ship command", i+1, m.Starts[i])
	}
	for i, run := range m.Runs {
		for _, p := range run {
			if p.Seconds != 0 && odd(p.Seconds) { // 0 occurs in logs with whole seconds
				return nil, fmt.Errorf("run %d: invalid time %g: expected seconds since the ship command", i+1, p.Seconds)
			}
			if int(terms.Parse[member.Phase](p.Phase)) >= member.Phases {
				return nil, fmt.Errorf("run %d: unknown phase %q", i+1, p.Phase)
			}
		}
		at, whole := milestonesOf(run)
		if !whole || !slices.IsSorted(at[:]) {
			return nil, fmt.Errorf("run %d: every robot must go from phase \"fetching\" to phase \"committed\"", i+1)
		}
		runs = append(runs, at)
	}
	return runs, nil
}

// moreRuns limits the additional simulations that are run to match measured.Starts.
const moreRuns = 24

// calibrateScenario compares the last rollout of a scenario with the real runs in the file at path.
// It runs one simulation for each real run. It also runs one for each start delay in
// measured.Starts, but at most moreRuns of these. Many runs are needed because packet loss randomly
// delays the start of both real and simulated rollouts.
func calibrateScenario(ctx context.Context, name, path string, seed uint64, messages io.Writer) (*calibration, error) {
	actual, m, err := readMeasured(path)
	if err != nil {
		return nil, err
	}
	if m.unknownKey != nil {
		fmt.Fprintf(messages, "warning: %s: ignoring %s; for the valid keys, run: netsim calibrate --help\n", path, strings.TrimPrefix(m.unknownKey.Error(), "json: ")) // external text: encoding/json
	}
	s, err := open(name, messages)
	if err != nil {
		return nil, err
	}
	e, err := makeEngine(ctx, 0)
	if err != nil {
		return nil, err
	}
	f := &calibration{Scenario: s.Name, Runs: len(actual), robots: robotsIn(m.Runs[0])}
	simulated := make([][numMilestones]float64, len(actual)+min(len(m.Starts), moreRuns))
	_, err = e.runAll(len(simulated), func(i int) (*netsim.Report, error) {
		var notes []netsim.Note
		r, err := e.run(ctx, s, runOptions{seed: seed + uint64(i), onNote: func(n netsim.Note) { notes = append(notes, n) }})
		if err != nil {
			return nil, err
		}
		run, whole := lastRollout(r, notes), false
		if i == 0 {
			f.simulatedRobots = robotsIn(run)
		}
		if simulated[i], whole = milestonesOf(run); !whole {
			return nil, usagef("no rollout of %s completes; to see why, run: netsim run %s --seed %d", s.Name, human.ShellQuote(name), r.Seed)
		}
		return r, nil
	})
	f.Parts = partsOf(actual, simulated, m.Starts)
	return f, err
}

// lastRollout returns the phase changes of the last rollout. Times are relative to the command that
// started the rollout.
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

func (f *calibration) text(out io.Writer) error {
	fmt.Fprintf(out, "%-46s %8s %10s\n", fmt.Sprintf("%s, typical times (runs: %d)", f.Scenario, f.Runs), "real", "simulated")
	verdict := ""
	if f.robots != f.simulatedRobots {
		verdict = fmt.Sprintf("the swarms differ in size: the real runs have %d robots, the scenario has %d\n", f.robots, f.simulatedRobots)
	}
	for i, p := range f.Parts {
		s := intervals[i]
		fmt.Fprintf(out, "%-9s %-36s %7.2fs %9.2fs %+5.0f%%\n", s.name, s.about, p.Real, p.Simulated, 100*(p.Simulated-p.Real)/max(p.Real, 0.001))
		if p.Differs && s.check != "" {
			spread := ""
			if p.most-p.least > noise {
				spread = fmt.Sprintf(" (real runs took %.1f to %.1f s)", p.least, p.most)
			}
			verdict += fmt.Sprintf("the %s time differs by %.1f s%s: check %s\n", s.name, math.Abs(p.Simulated-p.Real), spread, s.check)
		}
	}
	_, err := io.WriteString(out, cmp.Or(verdict, fmt.Sprintf("all times match within %.0f%% or %.1f s\n", 100*tolerance, noise)))
	return err
}
