package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/netsim/internal/generate"
	"github.com/starling-swarm/starling/netsim"
)

func sweepCommand() *cobra.Command {
	var first uint64
	var seeds, parallel int
	var lasts time.Duration
	var save string
	var asJSON, generated, apart bool
	shrinkFor := 5 * time.Minute
	cmd := &cobra.Command{
		Use:   "sweep [SCENARIO...]",
		Short: "Run many scenarios with many seeds",
		Long: `Run the named scenarios with consecutive seeds. Without arguments, run all
built-in scenarios that have at most 60 machines.

The sweep stops after --seeds runs of each scenario, or after the time limit of
--for. If only --for is set, the number of seeds is unlimited.

Each failure is printed immediately, with the command that replays it. --save
also writes the failed scenario to a file. A table of the finished runs is
printed at the end, also after Ctrl-C.

With --generate, each seed draws a small scenario of its own: the fleet, the
network, the voters, the operators' steps and the faults. The sweep reports
which invariants, steps, faults and guards the runs have reached, and steers
later seeds towards the rare ones. A failed scenario is shrunk, and saved in
--save or in the directory netsim-failures. The same --seed gives the same
sweep. To run a sweep in parts, give each part its own range of seeds.

Faults of clocks and disks need exact replay, and thus Go and netsim's sources.
Without them, the sweep names what it omits.`,
		Example: `  netsim sweep --seeds 20
  netsim sweep split-brain demo --for 2h --save failures
  netsim sweep --for 8h --seed 1000 --json > night.json
  netsim sweep --generate --seed 501 --seeds 500`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := validateSweepFlags(seeds, lasts, first); err != nil {
				return err
			}
			if err := validateGenerateFlags(generated, apart, args, cmd.Flags().Changed("shrink-for"), shrinkFor); err != nil {
				return err
			}
			list, err := selectScenarios(args, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if save != "" { // fail before hours of runs
				if err := os.MkdirAll(save, 0o755); err != nil {
					return usagef("--save: %w", err)
				}
			}
			e, err := makeEngine(cmd.Context(), parallel)
			if err != nil {
				return err
			}
			ctx := cmd.Context()
			if lasts > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeoutCause(ctx, lasts, errTimeOver)
				defer cancel()
				if !cmd.Flags().Changed("seeds") {
					seeds = 0
				}
			}
			w := &sweep{
				e: e, out: cmd.OutOrStdout(), p: newProgress(cmd.ErrOrStderr(), 0, false, asJSON), save: save, json: asJSON,
				rows: map[string]*row{}, failures: []failedRun{},
			}
			if asJSON {
				w.out = io.Discard
			}
			w.p.warn(e.inexact)
			if generated {
				g := generate.Generator{Inexact: e.inexact != nil}
				if g.Inexact && !apart {
					fmt.Fprintf(cmd.ErrOrStderr(), "this sweep omits the faults that need exact replay: %s\n", strings.Join(generate.ExactFaults, ", "))
				}
				w.generator, w.save = &generator{Generator: g, coverage: g.NewCoverage(), shrinkFor: shrinkFor, apart: apart}, cmp.Or(save, failuresDir)
				list = []source{{name: generatedName}}
				err = w.runGenerated(ctx, first, seeds)
			} else {
				if e.inexact != nil && len(args) == 0 {
					list = withoutExactFaults(list, cmd.ErrOrStderr())
				}
				err = w.run(ctx, seriesOf(list, first, seeds))
			}
			if errors.Is(err, errTimeOver) {
				err = nil
			}
			if err := w.end(cmd.OutOrStdout(), list); err != nil {
				return err
			}
			if err != nil {
				return err
			}
			return w.verdict()
		},
	}
	f := cmd.Flags()
	f.Uint64Var(&first, "seed", 1, "first random seed")
	f.IntVar(&seeds, "seeds", 10, "number of seeds per scenario; unlimited if 0, or if only --for is set")
	f.Var((*human.Flag)(&lasts), "for", "stop after this much real time; 0 means no time limit")
	f.IntVar(&parallel, "parallel", 0, "number of parallel runs (default one per CPU core)")
	f.BoolVar(&asJSON, "json", false, "print the result as JSON at the end")
	f.StringVar(&save, "save", "", "save failed scenarios in this `directory`")
	f.BoolVar(&generated, "generate", false, "run a random scenario for each seed")
	f.BoolVar(&apart, "apart", false, "with --generate: draw only scenarios in which two or three operators work apart")
	f.Var((*human.Flag)(&shrinkFor), "shrink-for", "with --generate: shrink each failure for at most this much real time; 0 disables shrinking")
	return cmd
}

// errTimeOver is the cancellation cause when the time given by --for has passed.
var errTimeOver = errors.New("the time limit of --for was reached")

// validateSweepFlags returns a usage error if a flag is out of range.
func validateSweepFlags(seeds int, lasts time.Duration, first uint64) error {
	switch {
	case seeds < 0:
		return usagef("invalid --seeds %d: must be 0 (unlimited) or greater", seeds)
	case lasts < 0:
		return usagef("invalid --for %s: must be greater than 0", lasts)
	case first == 0:
		return usagef("invalid --seed 0: must be at least 1")
	}
	return nil
}

// A sweep runs scenarios with many seeds.
type sweep struct {
	e         *engine
	out       io.Writer
	p         *progress
	save      string
	json      bool
	generator *generator // nil without --generate

	mu       sync.Mutex
	rows     map[string]*row // by source name; mu guards the fields from here on
	failures []failedRun     // in order of completion
	runs     int
}

// seriesOf yields every scenario with each seed in turn. If seeds is 0, the series is endless.
func seriesOf(list []source, first uint64, seeds int) iter.Seq2[source, uint64] {
	return func(yield func(source, uint64) bool) {
		for n := 0; seeds == 0 || n < seeds; n++ {
			for _, s := range list {
				if !yield(s, first+uint64(n)) {
					return
				}
			}
		}
	}
}

// run runs scenarios, each with its seed. If ctx ends, run returns the context's cause. If a problem
// on this host, such as a full disk, prevents a run, the sweep stops and returns that error.
func (w *sweep) run(ctx context.Context, series iter.Seq2[source, uint64]) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	defer w.p.end()
	var wg sync.WaitGroup
	defer wg.Wait()
	slots := make(chan struct{}, cap(w.e.slots))
	for s, seed := range series {
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		wg.Go(func() {
			defer func() { <-slots }()
			r, err := w.e.run(ctx, s, runOptions{seed: seed})
			var died *crashError
			switch {
			case ctx.Err() != nil: // interrupted, so the run does not count
			case err != nil && !errors.As(err, &died): // a host problem, such as disk space or memory
				stop(fmt.Errorf("%s seed %d: %w", s.label(), seed, err))
			default:
				if failed := w.record(s, seed, r, err); failed && w.generator != nil {
					w.shrinkFailure(ctx, s, seed)
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// record counts a completed run, and reports whether it has failed.
func (w *sweep) record(s source, seed uint64, r *netsim.Report, err error) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	x := w.rows[s.name]
	if x == nil {
		x = &row{Scenario: s.label()}
		w.rows[s.name] = x
	}
	what := ""
	switch {
	case err != nil:
		what = err.Error()
	case !r.OK():
		what = r.Why()
	}
	x.add(r, seed, what != "")
	w.runs++
	if w.generator != nil && r != nil {
		w.generator.coverage.Add(r.Reached)
	}
	if what != "" {
		w.reportFailure(s, seed, what, err)
	}
	w.p.sweepStatus(fmt.Sprintf("%d finished, %d failed; latest run: %s seed %d", w.runs, len(w.failures), s.label(), seed))
	return what != ""
}

// reportFailure prints a failed run, and saves it if --save is set. The caller must hold w.mu.
func (w *sweep) reportFailure(s source, seed uint64, what string, err error) {
	name := s.name
	if w.generator != nil {
		name = failurePath(w.save, s, seed) + ".yaml"
	}
	f := failedRun{s.label(), seed, what, fmt.Sprintf("netsim run %s --seed %d -v", human.ShellQuote(name), seed)}
	w.failures = append(w.failures, f)
	w.p.end()
	plain.Fprintf(w.out, "%s seed %d: %s\n  replay: %s\n", s.label(), seed, plain.Lines(what), f.Replay)
	if w.save != "" {
		if err := saveFailure(w.save, s, seed, what, err); err != nil {
			plain.Fprintf(w.out, "  cannot save the scenario: %v\n", err)
		}
	}
}

// verdict returns the overall result of the sweep. A sweep without any completed run is an error.
func (w *sweep) verdict() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case len(w.failures) > 0:
		return errRunsFailed
	case w.runs == 0:
		return errors.New("no run finished within the time limit: increase --for")
	}
	return nil
}

// failurePath returns the path of the files of a failed run, without an extension.
func failurePath(dir string, s source, seed uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%s-%d", strings.ReplaceAll(s.label(), "/", "_"), seed))
}

// saveFailure writes the scenario of a failed run to dir, with its faults expanded for seed. A
// generated scenario is written exactly as it ran, because the file is the only way to replay it.
func saveFailure(dir string, s source, seed uint64, what string, err error) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	base := failurePath(dir, s, seed)
	if f, ok := errors.AsType[*crashError](err); ok {
		if err := writeFile(base+".stderr", []byte(f.stderr)); err != nil {
			return err
		}
	}
	if err := s.copyTraces(dir); err != nil { // the saved scenario refers to them by relative path
		return err
	}
	saved := s.Scenario
	if !s.generated {
		saved = s.Replay(seed)
	}
	return writeFile(base+".yaml", append([]byte("# "+what+"\n"), saved.Print()...))
}

// A row holds the results of one scenario.
type row struct {
	Scenario   string  `json:"scenario"`
	Runs       int     `json:"runs"`
	Failed     int     `json:"failed"`
	FirstSeed  uint64  `json:"first_failing_seed,omitempty"` // the lowest failing seed
	Virtual    float64 `json:"virtual_seconds"`
	Wall       float64 `json:"wall_seconds"`
	UpperBound float64 `json:"upper_bound_95"` // upper confidence bound of the failure rate
}

// A failedRun identifies a failed run by scenario and seed.
type failedRun struct {
	Scenario string `json:"scenario"`
	Seed     uint64 `json:"seed"`
	Why      string `json:"why"`
	Replay   string `json:"replay"`
}

// sweepSummary is the output of "netsim sweep --json".
type sweepSummary struct {
	Runs      int             `json:"runs"`
	Failed    int             `json:"failed"`
	Scenarios []*row          `json:"scenarios"`
	Failures  []failedRun     `json:"failures"`
	Coverage  []generate.Goal `json:"coverage,omitempty"` // only with --generate
}

// add counts a run. r is nil if the run crashed.
func (x *row) add(r *netsim.Report, seed uint64, failed bool) {
	x.Runs++
	if r != nil {
		x.Virtual, x.Wall = x.Virtual+r.Virtual, x.Wall+r.Wall
	}
	if failed {
		x.Failed++
		if x.FirstSeed == 0 || seed < x.FirstSeed {
			x.FirstSeed = seed
		}
	}
}

// end prints the results of each scenario.
func (w *sweep) end(out io.Writer, list []source) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	sum := sweepSummary{Scenarios: []*row{}, Failures: w.failures}
	for _, s := range list {
		if x := w.rows[s.name]; x != nil {
			x.UpperBound = netsim.UpperBound(x.Runs, x.Failed)
			sum.Scenarios, sum.Runs, sum.Failed = append(sum.Scenarios, x), sum.Runs+x.Runs, sum.Failed+x.Failed
		}
	}
	if w.generator != nil {
		sum.Coverage = w.generator.coverage.Goals
	}
	if w.json {
		return json.NewEncoder(out).Encode(sum)
	}
	if _, err := io.WriteString(out, describeCoverage(sum.Coverage)); err != nil {
		return err
	}
	return sum.table(out)
}

// table prints the summary as a text table. For each scenario it shows an upper bound on the
// probability that a run fails (Clopper-Pearson, 95 %). If none of n runs failed, the bound is
// about 3/n.
func (s *sweepSummary) table(out io.Writer) error {
	if _, err := fmt.Fprintf(out, "%-22s %6s %6s %16s %11s %8s\n", "SCENARIO", "RUNS", "FAILED", "MAX FAILURE RATE", "FAILED SEED", "SPEED"); err != nil {
		return err
	}
	for _, x := range s.Scenarios {
		first := "-"
		if x.Failed > 0 {
			first = strconv.FormatUint(x.FirstSeed, 10)
		}
		fmt.Fprintf(out, "%-22s %6d %6d %15.2f%% %11s %6.1f x\n", x.Scenario, x.Runs, x.Failed, 100*x.UpperBound, first, x.Virtual/max(x.Wall, 0.001))
	}
	_, err := fmt.Fprintf(out, "%-22s %6d %6d\n(MAX FAILURE RATE is an upper bound at 95%% confidence. SPEED is virtual time per real time.)\n", "total", s.Runs, s.Failed)
	return err
}
