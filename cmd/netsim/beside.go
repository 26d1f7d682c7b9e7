package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// demoScenario models the swarm of "starling demo", with the same robots, images, plan, profile and
// faults. The demo's robots download at most 2 MiB/s and are as fast as a laptop.
const demoScenario = `
name: beside-demo
about: The good release of starling demo, with the same robots, images, plan and profile.
duration: 10m
world: {profile: local}
fleet:
  - {name: a, count: %d, model: mk1, device: {hash: 1GiB, flash: 200MiB, receive: 2MiB, boot: 500ms}}
  - {name: b, count: %d, model: mk2, device: {hash: 1GiB, flash: 200MiB, receive: 2MiB, boot: 500ms}}
releases:
  - {version: "1.0", size: 3MiB, variants: [{model: mk1}, {model: mk2}]}
  - {version: "1.1", size: 3MiB, variants: [{model: mk1}, {model: mk2}]}
story:
  - after: joined
    ship: {version: "1.1", canary: 5%%, canary_min: 2, waves: [50%%, 100%%], soak: 1s, exposure: 2s, wave_soak: 0s, final_soak: 0s, min_healthy: 1s,
      healthy_deadline: 20s, silence_deadline: 40s, install_deadline: 60s, batch: 50%%, prefetch: next}
faults:
  - {when: wave 1.1, pick: operator, switch_off: {silent: true}}
  - {when: wave 1.1, pick: random 1 of phase=fetching, crash: {restart: 3500ms}}
  - {when: wave 1.1 + 4s, pick: leader, crash: {restart: 2s}}
expect: {active: "1.1"}
`

// whyTheyDiffer is printed after the comparison, because the two sides are not expected to match
// exactly.
const whyTheyDiffer = `
Health checks, soak times and election timeouts are the same in both runs.
Real processes also spend time on startup, disk syncs and probes, and share this machine's CPU.
The simulation models only the time for links, hashing and flash writes.
In both runs, the choice of the leader and the timing of crashes are random.
`

func calibrateCommand() *cobra.Command {
	var seed uint64
	var asJSON bool
	var other string
	cmd := &cobra.Command{
		Use:     "calibrate FILE",
		Aliases: []string{"beside"},
		Short:   "Compare a real rollout with its simulation",
		Long: `Compare the timing of a real rollout with a simulation, to check how accurate
the simulator is.

By default, FILE is the output of "starling demo --json". netsim simulates a
swarm with the same number of robots and the same images, plan and profile, and
prints the real and the simulated times.

With --scenario, FILE contains real measurements of that scenario's last
rollout: the time at which each robot entered each phase, in seconds since the
ship command. netsim compares the start, transfer and switch times, and reports
which of them differ. Each robot needs the phases "fetching", "staging" (the
download is complete) and "committed". The start time varies most, so the
optional "starts" lists extra measurements of it. They affect only that row.

  {"schema": "starling.measured/v1", "starts": [0.38, 0.45], "runs": [[
    {"seconds": 0.4, "robot": "r01", "phase": "fetching"},
    {"seconds": 14.2, "robot": "r01", "phase": "staging"},
    {"seconds": 22.5, "robot": "r01", "phase": "committed"}]]}`,
		Example: `  starling demo --json > demo.json
  netsim calibrate demo.json
  netsim calibrate real.json --scenario hall.yaml`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if other != "" {
				f, err := calibrateScenario(cmd.Context(), other, args[0], seed, cmd.ErrOrStderr())
				if err != nil {
					return err
				}
				if asJSON {
					return json.NewEncoder(cmd.OutOrStdout()).Encode(f)
				}
				return f.text(cmd.OutOrStdout())
			}
			d, err := readDemo(args[0])
			if err != nil {
				return err
			}
			s, err := scenario.Parse("beside-demo", fmt.Appendf(nil, demoScenario, (d.Robots+1)/2, d.Robots/2))
			if err != nil {
				return err
			}
			e, err := makeEngine(cmd.Context(), 1)
			if err != nil {
				return err
			}
			var phases []phase
			r, err := e.run(cmd.Context(), source{Scenario: s, name: s.Name}, runOptions{seed: seed, onNote: func(n netsim.Note) {
				if p, ok := phaseOf(n, "1.1"); ok {
					phases = append(phases, p)
				}
			}})
			if err != nil {
				return err
			}
			if !r.OK() {
				return fmt.Errorf("the simulation of the demo failed: %s", r.Why())
			}
			b := comparison{Robots: d.Robots, Real: measure(d.Phases), Simulated: measure(phases), RealSeconds: d.TotalSeconds, WallSeconds: r.Wall, VirtualSeconds: r.Virtual}
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(b)
			}
			return b.text(cmd.OutOrStdout())
		},
	}
	cmd.Flags().Uint64Var(&seed, "seed", 1, "random seed of the simulation")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	cmd.Flags().StringVar(&other, "scenario", "", "compare FILE with this `scenario` instead of the demo")
	return cmd
}

// A phase records when a robot entered an update phase.
type phase struct {
	Seconds float64 `json:"seconds"`
	Robot   string  `json:"robot"`
	Phase   string  `json:"phase"`
}

// demo holds the required fields of the output of "starling demo --json".
type demo struct {
	Schema       string  `json:"schema"`
	Robots       int     `json:"robots"`
	TotalSeconds float64 `json:"total_seconds"`
	Phases       []phase `json:"phases"`
}

// maxMeasuredBytes limits the size of the demo's output and of a file of measured runs.
const maxMeasuredBytes = 16 << 20

func readDemo(path string) (*demo, error) {
	data, err := bounded.ReadFile(path, "measured runs", maxMeasuredBytes)
	if err != nil {
		return nil, usageError{err}
	}
	var d demo
	if err := json.Unmarshal(data, &d); err != nil || d.Schema != "starling.demo/v1" || d.Robots < 6 || len(d.Phases) == 0 {
		return nil, usagef("%s is not the output of \"starling demo --json\"", path)
	}
	return &d, nil
}

// phaseOf returns the phase change in a note. It reports false for other notes and other versions.
func phaseOf(n netsim.Note, version string) (phase, bool) {
	if n.Kind != "phase" || n.About.Release != version {
		return phase{}, false
	}
	return phase{n.At.Seconds(), n.Machine, n.About.Phase}, true
}

// times holds the milestones of a rollout, in seconds since the first robot began to download. Zero
// means never reached.
type times struct {
	Fetched    float64 `json:"all_fetched"`      // the last robot had the image
	Canaries   float64 `json:"canaries_done"`    // the first two robots had committed
	WaveBegins float64 `json:"first_wave_opens"` // the third robot switched
	Committed  float64 `json:"all_committed"`
}

// demoCanaries is the number of canaries in the demo's plan.
const demoCanaries = 2

// measure computes the times of a rollout's milestones from the robots' phase changes, in seconds
// since the first download started.
func measure(all []phase) (t times) {
	slices.SortStableFunc(all, func(a, b phase) int { return cmp.Compare(a.Seconds, b.Seconds) })
	entered := map[string]map[string]bool{} // the robots that have entered each phase
	began := -1.0
	for _, p := range all {
		if began < 0 && p.Phase == member.Fetching.String() {
			began = p.Seconds
		}
		if entered[p.Phase] == nil {
			entered[p.Phase] = map[string]bool{}
		} else if entered[p.Phase][p.Robot] {
			continue
		}
		entered[p.Phase][p.Robot] = true
		switch at, n := p.Seconds-began, len(entered[p.Phase]); {
		case p.Phase == member.Staging.String():
			t.Fetched = at
		case p.Phase == member.Trial.String() && n == demoCanaries+1:
			t.WaveBegins = at
		case p.Phase == member.Committed.String():
			if t.Committed = at; n == demoCanaries {
				t.Canaries = at
			}
		}
	}
	return t
}

// A comparison holds the milestones of the real demo and of its simulation.
type comparison struct {
	Robots         int     `json:"robots"`
	Real           times   `json:"real"`
	Simulated      times   `json:"simulated"`
	RealSeconds    float64 `json:"real_seconds"`    // duration of the whole real demo
	WallSeconds    float64 `json:"wall_seconds"`    // wall-clock duration of the simulation
	VirtualSeconds float64 `json:"virtual_seconds"` // virtual duration of the simulation
}

func (b *comparison) text(out io.Writer) error {
	fmt.Fprintf(out, "%d robots, 3 MiB each, profile local. Times are seconds since the first download started.\n\n%-34s %8s %10s\n", b.Robots, "", "real", "simulated")
	for _, l := range []struct {
		what      string
		real, sim float64
	}{
		{"both canaries committed", b.Real.Canaries, b.Simulated.Canaries},
		{"first wave started updating", b.Real.WaveBegins, b.Simulated.WaveBegins},
		{"last robot finished downloading", b.Real.Fetched, b.Simulated.Fetched},
		{"last robot committed", b.Real.Committed, b.Simulated.Committed},
	} {
		fmt.Fprintf(out, "%-34s %7.1fs %9.1fs\n", l.what, l.real, l.sim)
	}
	_, err := fmt.Fprintf(out, "\nThe real demo took %.0f s. Simulating %s of virtual time took %.1f s.\n%s", b.RealSeconds, time.Duration(b.VirtualSeconds*1e9).Round(time.Second), b.WallSeconds, whyTheyDiffer)
	return err
}
