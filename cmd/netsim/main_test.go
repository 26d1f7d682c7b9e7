package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// smallSwarm is a scenario whose rollout takes seconds.
const smallSwarm = `
name: tiny
about: Three carts get a release.
seed: 3
duration: 1m
world: {profile: local}
fleet: [{name: cart, count: 3, device: {boot: 1s}}]
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 64KiB, shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", soak: 2s, waves: [100%], batch: 2}}
faults:
  - {when: canary 1.1, for: 5s, pick: cart-1, delay: {add: 20ms}}
  - {when: done 1.1, pick: cart-2, crash: {restart: 2s}}
expect: {active: "1.1"}
`

// Most tests run scenarios in the test binary itself. These runs are not exact, but they avoid a
// build with the deterministic runtime. With NETSIM_EXACT=1, they use that build, so that a failure
// can be replayed.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == childName {
		main()
		return
	}
	makeEngine = inexactEngine
	if os.Getenv("NETSIM_EXACT") != "" {
		makeEngine = func(_ context.Context, parallel int) (*engine, error) {
			e, err := builtEngine()
			if err != nil {
				return nil, err
			}
			return &engine{program: e.program, inexact: e.inexact, slots: slots(parallel)}, nil
		}
	}
	os.Exit(m.Run())
}

func inexactEngine(_ context.Context, parallel int) (*engine, error) {
	return plainEngine(parallel, errors.New("this is a test"))
}

// withInexactEngine makes the commands of one test run without the deterministic runtime.
func withInexactEngine(t *testing.T) {
	before := makeEngine
	t.Cleanup(func() { makeEngine = before })
	makeEngine = inexactEngine
}

// builtEngine is built once for all tests that need exact replay.
var builtEngine = sync.OnceValues(func() (*engine, error) { return newEngine(context.Background(), 0) })

// exactEngine returns builtEngine, or skips the test if this Go release cannot build it.
func exactEngine(t *testing.T) *engine {
	t.Helper()
	slowtest.Skip(t)
	e, err := builtEngine()
	require.NoError(t, err)
	exact.Need(t, e.inexact)
	return e
}

// A printer is a buffer that calls a function on each write.
type printer struct {
	mu   sync.Mutex
	b    bytes.Buffer // guarded by mu
	told func(text string)
}

func (p *printer) Write(data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.told != nil {
		p.told(string(data))
	}
	return p.b.Write(data)
}

func (p *printer) String() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.b.String()
}

// command runs one command line in its own state directory, which must be empty afterwards.
func command(t *testing.T, ctx context.Context, told func(string), args ...string) (code int, stdout, stderr string) {
	was := ramDisk
	state, remove, err := tempDir() // on the RAM disk, because nodes sync frequently
	require.NoError(t, err)
	ramDisk = filepath.Join(state, "runs")
	require.NoError(t, os.Mkdir(ramDisk, 0o700))
	defer func() {
		ramDisk = was
		remove()
	}()
	out, errs := &printer{}, &printer{told: told}
	code = run(ctx, args, out, errs)
	left, err := os.ReadDir(ramDisk)
	require.NoError(t, err)
	require.Empty(t, left, "state is left behind")
	return code, out.String(), errs.String()
}

// play runs a command line without interrupting it.
func play(t *testing.T, args ...string) (code int, stdout, stderr string) {
	return command(t, t.Context(), nil, args...)
}

// file writes smallSwarm to a file, with the given replacements.
func file(t *testing.T, change ...string) string {
	path := filepath.Join(t.TempDir(), "tiny.yaml")
	require.NoError(t, os.WriteFile(path, []byte(strings.NewReplacer(change...).Replace(smallSwarm)), 0o644))
	return path
}

func TestRun(t *testing.T) {
	withInexactEngine(t)
	path := file(t)
	page := filepath.Join(t.TempDir(), "page.html")
	code, out, errs := play(t, "run", path, "--html", page)
	require.Zero(t, code, errs)
	require.Contains(t, out, "tiny, seed 3: 4 nodes")
	require.Contains(t, out, "all invariants held")
	require.Regexp(t, `1\.1 +3/3`, out)
	require.Contains(t, errs, "runs are not exactly repeatable: this is a test")
	require.Regexp(t, `swarm +order +rollout 1 of 1\.1: completed`, errs)
	data, err := os.ReadFile(page)
	require.NoError(t, err)
	require.Contains(t, string(data), "All invariants held")
}

func TestHelpListsEveryInvariant(t *testing.T) {
	code, out, _ := play(t, "help", "promises")
	require.Zero(t, code)
	for _, i := range scenario.Invariants() {
		require.Regexp(t, i.Name+" +"+regexp.QuoteMeta(i.Means), out)
	}
}

func TestRunJSON(t *testing.T) {
	withInexactEngine(t)
	code, out, errs := play(t, "run", file(t), "--json", "--seed", "4")
	require.Zero(t, code, errs)
	require.Empty(t, errs, "tools read standard output; nobody reads this")
	var r netsim.Report
	dec := json.NewDecoder(strings.NewReader(out))
	dec.DisallowUnknownFields()
	require.NoError(t, dec.Decode(&r))
	require.False(t, dec.More(), "one object")
	require.Equal(t, uint64(4), r.Seed)
	require.NotEmpty(t, r.Digest)
	require.False(t, r.Exact)
	require.Contains(t, r.Completed, "1.1")
	require.Positive(t, r.Wall)
	require.NotEmpty(t, r.Samples)
	require.Len(t, r.Faults, 2)
	require.Contains(t, r.Replay, "--seed 4 -v")
	require.Len(t, r.Rollouts[0].Canaries, 1)
}

// A failed run is reported with the command that replays it.
func TestFailedRunPrintsItsReplayCommand(t *testing.T) {
	slowtest.Skip(t)
	path := file(t, `active: "1.1"`, `active: "1.1", max_out_of_service: 0`)
	code, out, _ := play(t, "run", path)
	require.Equal(t, exitBroken, code)
	require.Regexp(t, `NOT MET max_out_of_service: \d`, out)
	require.Contains(t, out, "replay: netsim run "+path+" --seed 3 -v")

	code, out, _ = play(t, "run", path, "--runs", "2", "--json")
	require.Equal(t, exitBroken, code)
	var s netsim.Series
	require.NoError(t, json.Unmarshal([]byte(out), &s))
	require.Equal(t, 2, s.Failed)
	require.Len(t, s.Runs, 2)
	require.Equal(t, 1.0, s.UpperBound)
}

func TestSweep(t *testing.T) {
	slowtest.Skip(t)
	good, bad, save := file(t), file(t, "tiny", "worse", `active: "1.1"`, `active: "1.1", max_out_of_service: 0`), t.TempDir()
	code, out, errs := play(t, "sweep", good, bad, "--seeds", "1", "--seed", "3", "--save", save)
	require.Equal(t, exitBroken, code, errs)
	require.Contains(t, out, "worse seed 3: expectation not met: max_out_of_service")
	require.Regexp(t, `(?m)^tiny +1 +0 +95\.00% +- +\d+\.\d x$`, out)
	require.Regexp(t, `(?m)^worse +1 +1 +100\.00% +3 +\d+\.\d x$`, out)
	require.Contains(t, out, "  replay: netsim run "+bad+" --seed 3 -v\n")
	require.Regexp(t, `(?m)^\d+s  1 finished, \d failed; latest run: (tiny|worse) seed 3$`, errs)
	require.Regexp(t, `(?m)^total +2 +1$`, out)
	again, err := open(filepath.Join(save, "worse-3.yaml"), io.Discard)
	require.NoError(t, err)
	require.Equal(t, uint64(3), again.Seed)

	for limit := 2 * time.Second; ; limit *= 4 { // a run may take longer on a busy machine
		code, out, errs = play(t, "sweep", good, "--for", limit.String())
		if code == 0 || limit > time.Minute {
			break
		}
		require.Contains(t, errs, "no run finished within the time limit")
	}
	require.Zero(t, code, errs)
	require.Regexp(t, `(?m)^total +\d+ +0$`, out)

	code, out, _ = play(t, "sweep", good, "--seeds", "1", "--json")
	require.Zero(t, code)
	var s sweepSummary
	require.NoError(t, json.Unmarshal([]byte(out), &s))
	require.Equal(t, 1, s.Runs)
	require.Equal(t, "tiny", s.Scenarios[0].Scenario)
	require.Empty(t, s.Failures)
}

// shrinkTo runs shrink until the scenario has at most the given number of faults, and returns the
// scenario and the messages. output names the file to write, or is empty for standard output.
func shrinkTo(t *testing.T, faults int, path, output string) (small *scenario.Scenario, errs string) {
	t.Helper()
	for _, limit := range []string{"20s", "3m"} { // the search takes longer on a busy machine
		args := []string{"shrink", path, "--for", limit}
		if output != "" {
			args = append(args, "-o", output)
		}
		code, out, messages := play(t, args...)
		require.Zero(t, code, messages)
		if output != "" {
			written, err := os.ReadFile(output)
			require.NoError(t, err)
			out = string(written)
		}
		s, err := scenario.Parse("small", []byte(out))
		require.NoError(t, err, out)
		if small, errs = s, messages; len(s.Faults) <= faults {
			break
		}
	}
	return small, errs
}

func TestShrink(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("runs a scenario a few dozen times")
	}
	path, small := file(t, `active: "1.1"`, `active: "1.1", max_out_of_service: 0`), filepath.Join(t.TempDir(), "small.yaml")
	s, errs := shrinkTo(t, 0, path, small)
	require.Contains(t, errs, "fails: does not meet max_out_of_service")
	require.Empty(t, s.Faults, "the faults have nothing to do with the failure")

	code, _, errs := play(t, "shrink", file(t))
	require.Equal(t, exitUsage, code)
	require.Contains(t, errs, "no failure to shrink")
}

// An expectation fails trivially without the story or enough time. Shrinking must keep both, and
// the fault that causes the failure.
func TestShrinkKeepsTheCauseOfAnUnmetExpectation(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("runs a scenario a few dozen times")
	}
	path := file(t, "crash: {restart: 2s}", "crash: {}", "done 1.1, pick: cart-2", "canary 1.1, pick: cart-2")
	small, errs := shrinkTo(t, 1, path, "")
	require.Contains(t, errs, "fails: does not meet active 1.1; 1.1 is ")
	require.Len(t, small.Faults, 1)
	require.NotNil(t, small.Faults[0].Crash)
	require.Len(t, small.Story, 1)
	require.Equal(t, time.Minute, small.Duration)
	require.Equal(t, []scenario.Ref{"1.1"}, small.Expect.Active)
}

// Ctrl-C keeps the smallest scenario found so far.
func TestShrinkIsStopped(t *testing.T) {
	slowtest.Skip(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	told := func(text string) {
		if strings.Contains(text, "still fails") {
			stop()
		}
	}
	code, out, errs := command(t, ctx, told, "shrink", file(t, `active: "1.1"`, `active: "1.1", max_out_of_service: 0`))
	require.Equal(t, exitInterrupted, code, errs)
	small, err := scenario.Parse("small", []byte(out))
	require.NoError(t, err, out)
	require.Empty(t, small.Faults)
}

func TestInterruptedAdviceStillPrintsTheReport(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	told := func(text string) {
		if strings.HasPrefix(text, "simulating changes ") {
			stop()
		}
	}
	code, out, errs := command(t, ctx, told, "run", file(t), "--advise")
	require.Equal(t, exitInterrupted, code, errs)
	require.Contains(t, out, "all invariants held")
}

// Two files with the same scenario name run separately, and a file that is given twice runs once.
func TestSweepOfScenariosWithOneName(t *testing.T) {
	a, b, save := file(t), file(t, `active: "1.1"`, `active: "1.1", max_out_of_service: 0`), t.TempDir()
	code, out, errs := play(t, "sweep", a, b, a, "--seeds", "1", "--seed", "3", "--save", save)
	require.Equal(t, exitBroken, code, errs)
	require.Regexp(t, `(?m)^`+a+` +1 +0 `, out)
	require.Regexp(t, `(?m)^`+b+` +1 +1 `, out)
	require.Regexp(t, `(?m)^total +2 +1$`, out)
	_, err := os.Stat(filepath.Join(save, strings.ReplaceAll(b, "/", "_")+"-3.yaml"))
	require.NoError(t, err)
}

// A sweep without a completed run does not report success.
func TestSweepOfNothing(t *testing.T) {
	code, _, errs := play(t, "sweep", file(t), "--for", "1ms")
	require.Equal(t, exitError, code)
	require.Contains(t, errs, "no run finished")
}

// Ctrl-C stops the child processes and leaves nothing on the RAM disk.
func TestInterrupt(t *testing.T) {
	for name, args := range map[string][]string{
		"run": {"run", "--seed", "3"}, "runs": {"run", "--runs", "50"}, "replay": {"replay", "--times", "50"},
		"sweep": {"sweep", "--seeds", "0"}, "shrink": {"shrink"},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, stop := context.WithTimeout(t.Context(), 500*time.Millisecond) // usually in the middle of a run
			defer stop()
			told := func(text string) {
				if strings.Contains(text, "leader ") {
					stop()
				}
			}
			code, out, errs := command(t, ctx, told, append(args, file(t, `active: "1.1"`, `active: "1.1", max_out_of_service: 0`))...)
			require.Equal(t, exitInterrupted, code, errs)
			require.True(t, strings.HasSuffix(errs, "netsim: interrupted\n"), errs)
			if name == "sweep" {
				ended := strings.Count(out, "expectation not met") // a fast machine completes some runs
				require.Regexp(t, fmt.Sprintf(`(?m)^total +%d +%[1]d$`, ended), out, "only the completed runs are counted")
			}
		})
	}
}

func TestUnusedRowsOfATraceAreNamed(t *testing.T) {
	path := file(t, "count: 3,", "count: 3, mobility: {trace: walk.csv},")
	const rows = "0,cart-1,0,0\n0,cart-2,0,0\n0,cart-3,0,0\n1,Cart-2,5000,0\n"
	require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "walk.csv"), []byte(rows), 0o644))
	var messages strings.Builder
	_, err := open(path, &messages)
	require.NoError(t, err)
	require.Contains(t, messages.String(), "walk.csv: ignoring the rows of Cart-2:")
}

func TestUsageErrors(t *testing.T) {
	path := file(t)
	broken := file(t, "duration: 1m", "duraton: 1m")
	for _, c := range []struct {
		args, says string
	}{
		{"run", "usage: netsim run SCENARIO"},
		{"run nothing-like-it", "run: netsim ls"},
		{"run " + broken, "duraton"},
		{"run " + path + " --runs 0", "must be at least 1"},
		{"run " + path + " --runs 2 --trace x", "require a single run"},
		{"run " + path + " --sed 4", "unknown flag: --sed"},
		{"run " + path + " --seed 0", "--seed 0: must be at least 1"},
		{"run " + path + " --html /nowhere/at/all/x.html", "cannot write /nowhere/at/all/x.html"},
		{"run " + t.TempDir(), "is a directory"},
		{"sweep " + path + " --seeds -1", "--seeds -1: must be 0"},
		{"sweep " + path + " --seed 0", "--seed 0: must be at least 1"},
		{"sweep " + path + " --for -2s", "must be greater than 0"},
		{"shrink " + path + " --for 0s", "must be greater than 0"},
		{"shrink " + path + " -o " + t.TempDir(), "not a regular file"},
		{"replay " + path + " --seed 0", "--seed 0: must be at least 1"},
		{"replay " + path + " --times 1", "must be at least 2"},
		{"rehearse --plan x", "--plan, --release and --swarm are required"},
		{"rehearse --plan x --release nothing.star --swarm demo", "nothing.star"},
		{"simulate", `unknown command "simulate"`},
	} {
		t.Run(c.args, func(t *testing.T) {
			code, out, errs := play(t, strings.Fields(c.args)...)
			require.Equal(t, exitUsage, code, errs)
			require.Contains(t, errs, c.says)
			require.Empty(t, out)
		})
	}
}

func TestList(t *testing.T) {
	code, out, _ := play(t, "ls")
	require.Zero(t, code)
	require.Regexp(t, `(?m)^demo +\S`, out)
	code, out, _ = play(t, "ls", "--json")
	require.Zero(t, code)
	var list []scenarioInfo
	require.NoError(t, json.Unmarshal([]byte(out), &list))
	require.Greater(t, len(list), 20)
	for _, l := range list {
		require.Positive(t, l.Machines, l.Name)
		require.Positive(t, l.Seconds, l.Name)
	}
}

// With the deterministic runtime, the same scenario and seed produce the same run.
func TestReplayIsExact(t *testing.T) {
	if testing.Short() {
		t.Skip("builds this program with a pinned runtime")
	}
	plain, e := makeEngine, exactEngine(t)
	makeEngine = func(context.Context, int) (*engine, error) { return e, nil }
	defer func() { makeEngine = plain }()
	code, out, errs := play(t, "replay", file(t), "--times", "3", "--json")
	var r replayResult
	require.NoError(t, json.Unmarshal([]byte(out), &r), errs)
	require.True(t, r.Exact)
	require.Equal(t, 3, r.Equal, r.Differ)
	require.Zero(t, code, errs)
}

func TestFormerNamesWorkButAreNotInTheHelp(t *testing.T) {
	for former, name := range map[string]string{"beside": "calibrate", "promises": "invariants"} {
		_, want, _ := play(t, "help", name)
		code, out, _ := play(t, "help", former)
		require.Zero(t, code)
		require.Equal(t, want, out)
		require.NotContains(t, out, former)
		_, out, _ = play(t, "--help")
		require.Contains(t, out, name)
		require.NotContains(t, out, former)
	}
}
