package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/cmd/netsim/internal/generate"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// withChild makes the commands run a shell script in place of each simulation.
func withChild(t *testing.T, script string) {
	program := filepath.Join(t.TempDir(), "child")
	require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	before := makeEngine
	t.Cleanup(func() { makeEngine = before })
	makeEngine = func(_ context.Context, parallel int) (*engine, error) {
		return &engine{program: program, slots: slots(parallel)}, nil
	}
}

func TestGeneratedSweepReportsCoverage(t *testing.T) {
	withChild(t, `echo '{"report": {"reached": {"step": ["ship"], "invariant": ["good-slot"]}}}'`)
	code, out, errs := play(t, "sweep", "--generate", "--seeds", "27", "--json")
	require.Zero(t, code, errs)
	var sum sweepSummary
	require.NoError(t, json.Unmarshal([]byte(out), &sum))
	require.Equal(t, 27, sum.Runs)
	reached := slices.DeleteFunc(sum.Coverage, func(g generate.Goal) bool { return g.Runs == 0 })
	require.Equal(t, []generate.Goal{{Kind: "invariant", Name: "good-slot", Runs: 27}, {Kind: "step", Name: "ship", Runs: 27}}, reached)

	_, out, _ = play(t, "sweep", "--generate", "--seeds", "1")
	require.Regexp(t, `step +1 of \d+ +ship \(1\) +publish pause`, out)
}

func TestGeneratedFailureIsSavedAndShrunk(t *testing.T) {
	withChild(t, `echo '{"report": {"violations": [{"invariant": "good-slot"}]}}'`)
	dir := t.TempDir()
	code, out, errs := play(t, "sweep", "--generate", "--seed", "7", "--seeds", "1", "--save", dir, "--parallel", "1")
	require.Equal(t, exitBroken, code, errs)
	path := filepath.Join(dir, "generated-7.yaml")
	require.Contains(t, out, "replay: netsim run "+path+" --seed 7 -v")
	ran, err := generate.Generator{}.Scenario(7)
	require.NoError(t, err)
	saved, err := open(path, io.Discard)
	require.NoError(t, err)
	require.Equal(t, ran, saved.Scenario)
	small, err := open(filepath.Join(dir, "generated-7-small.yaml"), io.Discard)
	require.NoError(t, err)
	require.Empty(t, small.Story)
}

// A failure that depends on the order of simultaneous events can vanish when the faults are expanded.
func TestFailureOfRepeatingFaultIsShrunk(t *testing.T) {
	withChild(t, `if grep -q every:; then echo '{"report": {"violations": [{"invariant": "good-slot"}]}}'; else echo '{"report": {}}'; fi`)
	path := filepath.Join(t.TempDir(), "repeats.yaml")
	require.NoError(t, os.WriteFile(path, []byte(`
name: repeats
about: Robots restart repeatedly.
releases: [{version: "1.0"}]
fleet: [{name: cart, count: 5}]
faults:
  - {at: 20s, pick: cart-1, crash: {restart: 2s}}
  - {from: 15s, every: 25s, times: 3, pick: cart-1, restart: {down: 1s}}
`), 0o644))
	code, out, errs := play(t, "shrink", path, "--seed", "3")
	require.Zero(t, code, errs)
	small, err := scenario.Parse("small", []byte(out))
	require.NoError(t, err)
	require.EqualValues(t, 3, small.Seed)
	require.Len(t, small.Faults, 1)
	require.NotZero(t, small.Faults[0].Every)
}

func TestSweepWithoutExactReplayOmitsWhatItCannotRun(t *testing.T) {
	withChild(t, `if grep -qE 'clock:|disk_full:|bad_write:'; then exit 1; fi; echo '{"report": {}}'`)
	exactEngine := makeEngine
	code, _, errs := play(t, "sweep", "--generate", "--seeds", "30", "--shrink-for", "0", "--save", t.TempDir())
	require.Equal(t, exitBroken, code, "some of these seeds must draw such faults: %s", errs)
	require.NotContains(t, errs, "omits")

	makeEngine = func(ctx context.Context, parallel int) (*engine, error) {
		e, err := exactEngine(ctx, parallel)
		e.inexact = errors.New("this is a test")
		return e, err
	}
	code, out, errs := play(t, "sweep", "--generate", "--seeds", "30", "--json", "--save", t.TempDir())
	require.Zero(t, code, out)
	require.Contains(t, errs, "this sweep omits the faults that need exact replay: clock, disk_full, bad_write")

	code, out, errs = play(t, "sweep", "--seeds", "1")
	require.Zero(t, code, out)
	require.Regexp(t, "this sweep omits the scenarios that need exact replay: .*clock-stepped", errs)
}

func TestGenerateFlagsAreChecked(t *testing.T) {
	for _, args := range [][]string{{"--generate", "demo"}, {"--shrink-for", "1m", "demo"}, {"--generate", "--shrink-for", "-1m"}} {
		code, _, errs := play(t, append([]string{"sweep"}, args...)...)
		require.Equal(t, exitUsage, code, errs)
	}
}

// plantedSeeds is how many generated scenarios may run for one planted bug.
const plantedSeeds = 300

// The scenarios are not steered, and nothing tells the generator which bug is enabled. A bug counts as
// found if a scenario violates an invariant, and passes without the bug.
func TestGeneratedScenariosFindPlantedBugs(t *testing.T) {
	if os.Getenv("NETSIM_PLANTED") == "" {
		t.Skip("runs the simulator for an hour: NETSIM_PLANTED=1 go test -v -timeout 3h -run TestGeneratedScenariosFindPlantedBugs ./cmd/netsim")
	}
	_, _, unfit := exact.Overlay("")
	exact.Need(t, unfit)
	program := filepath.Join(t.TempDir(), "netsim")
	out, err := exec.CommandContext(t.Context(), "go", "-C", "../..", "run", "./.ci/mutants", "-plant", program).CombinedOutput()
	require.NoError(t, err, "%s", out)
	violation := func(t *testing.T, bug string, s *scenario.Scenario) string {
		e := &engine{program: program, slots: slots(1), env: []string{planted.Env + "=" + bug}}
		r, err := e.run(t.Context(), source{Scenario: s}, runOptions{seed: s.Seed, budget: 10 * time.Minute})
		if _, crashed := errors.AsType[*crashError](err); crashed {
			return ""
		}
		require.NoError(t, err)
		return r.Kind()
	}
	found := map[string]bool{}
	for _, bug := range planted.Bugs() {
		if _, tried := found[bug.Name]; tried { // one bug can violate two invariants
			continue
		}
		t.Run(bug.Name, func(t *testing.T) {
			result := "not found"
			found[bug.Name] = false
			for seed := uint64(1); seed <= plantedSeeds && !found[bug.Name]; seed++ {
				s, err := generate.Generator{}.Scenario(seed)
				require.NoError(t, err)
				if kind := violation(t, bug.Name, s); kind != "" && violation(t, "none", s) == "" {
					found[bug.Name], result = true, fmt.Sprintf("seed %d %s", seed, kind)
				}
			}
			t.Log(result)
		})
	}
	count := 0
	for _, is := range found {
		if is {
			count++
		}
	}
	t.Logf("found %d of %d planted bugs", count, len(found))
	require.GreaterOrEqual(t, 5*count, 4*len(found), "the aim is four in five")
}
