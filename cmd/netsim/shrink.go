package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/netsim/scenario"
)

func shrinkCommand() *cobra.Command {
	var seed uint64
	var parallel int
	budget := 30 * time.Minute
	var out string
	cmd := &cobra.Command{
		Use:   "shrink SCENARIO",
		Short: "Reduce a failing scenario to a minimal one",
		Long: `Remove faults, steps and robots from a failing scenario, and reduce its duration
and sizes, for as long as the same seed violates the same invariant. The
smallest scenario found is printed, also after Ctrl-C.

If the failure is an unmet expectation, only faults, robots and sizes are
reduced, and the story must progress as far as before. Removing steps or time
would make the expectation fail for a different reason.`,
		Example: "  netsim shrink split-brain --seed 41 -o small.yaml",
		Args:    exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := open(args[0], cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if budget <= 0 {
				return usagef("invalid --for %s: must be greater than 0", budget)
			}
			if err := checkWritable(out); err != nil {
				return err
			}
			if seed, err = startSeed(cmd, seed, s.Seed); err != nil {
				return err
			}
			e, err := makeEngine(cmd.Context(), parallel)
			if err != nil {
				return err
			}
			h := &shrinker{e: e, from: s, seed: seed, end: time.Now().Add(budget), logf: func(format string, a ...any) {
				fmt.Fprintf(cmd.ErrOrStderr(), format+"\n", a...)
			}}
			small, stopped := h.shrink(cmd.Context())
			if small == nil {
				return stopped
			}
			text := h.print(small)
			if out != "" {
				err = writeFile(out, text)
			} else {
				_, err = cmd.OutOrStdout().Write(text)
			}
			return errors.Join(err, stopped)
		},
	}
	f := cmd.Flags()
	f.Uint64Var(&seed, "seed", 0, "random seed (default from the scenario)")
	f.Var((*human.Flag)(&budget), "for", "stop after this much real time")
	f.IntVar(&parallel, "parallel", 0, "number of parallel runs (default one per CPU core)")
	f.StringVarP(&out, "out", "o", "", "write the scenario to this `file`")
	return cmd
}

// A shrinker searches for a smaller scenario with the same failure.
type shrinker struct {
	e     *engine
	from  source
	seed  uint64
	end   time.Time
	logf  func(format string, args ...any)
	kind  string        // identifies the failure to preserve
	unmet bool          // the failure is an unmet expectation, not an invariant violation
	once  time.Duration // wall-clock duration of the first run
	tried int
}

// shrink repeatedly replaces the scenario with the first smaller scenario that still fails. If ctx
// ends, shrink returns the smallest failing scenario so far, together with the context's error. If
// no failing scenario is known, the returned scenario is nil.
func (h *shrinker) shrink(ctx context.Context) (*scenario.Scenario, error) {
	s := h.from.Replay(h.seed)
	began := time.Now()
	var err error
	h.kind, h.unmet, err = h.classify(ctx, s)
	if err == nil && h.kind == "" && ctx.Err() == nil {
		// Expanding the faults can change the order of simultaneous events, and thus hide the failure.
		s, began = h.from.Clone(), time.Now()
		s.Seed = h.seed
		h.kind, h.unmet, err = h.classify(ctx, s)
	}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil:
		return nil, err
	case h.kind == "":
		return nil, usagef("%s passes with seed %d: there is no failure to shrink", s.Name, h.seed)
	}
	h.once = time.Since(began)
	h.logf("the scenario fails: %s; %s", h.kind, sizeOf(s))
	inTime, cancel := context.WithDeadline(ctx, h.end)
	defer cancel()
	for {
		smaller := h.step(inTime, s)
		if smaller == nil {
			h.logf("candidates tried: %d", h.tried)
			return s, ctx.Err()
		}
		s = smaller
		h.logf("still fails: %s", sizeOf(s))
	}
}

// step runs smaller variations of s in parallel batches. It returns the first of these candidates,
// in list order, that fails in the same way as the original scenario. It returns nil if no
// candidate does, or if ctx has ended.
func (h *shrinker) step(ctx context.Context, s *scenario.Scenario) *scenario.Scenario {
	var batch []*scenario.Scenario
	try := func() *scenario.Scenario {
		failing := make([]*scenario.Scenario, len(batch))
		var runs sync.WaitGroup
		for i, c := range batch {
			runs.Go(func() {
				if kind, _, err := h.classify(ctx, c); err == nil && kind == h.kind {
					failing[i] = c
				}
			})
		}
		runs.Wait()
		h.tried, batch = h.tried+len(batch), nil
		return cmp.Or(failing...)
	}
	smaller := s.Smaller
	if h.unmet {
		smaller = s.Easier
	}
	for c := range smaller() {
		if ctx.Err() != nil {
			return nil
		}
		if batch = append(batch, c); len(batch) == cap(h.e.slots) {
			if found := try(); found != nil {
				return found
			}
		}
	}
	return try()
}

// classify runs s and returns the kind of its failure, or "" if the run passes. The kind is the
// first violated invariant, or an unmet expectation, or the crash message. For an unmet
// expectation, the kind also includes how the scenario's story ended. The result unmet is true if
// expectations failed but no invariant was violated. err is set if s could not be run at all.
func (h *shrinker) classify(ctx context.Context, s *scenario.Scenario) (kind string, unmet bool, err error) {
	var budget time.Duration // the first run has no limit
	if h.once > 0 {
		budget = max(10*h.once, time.Minute)
	}
	r, err := h.e.run(ctx, h.from.with(s), runOptions{seed: h.seed, budget: budget})
	var died *crashError
	switch {
	case ctx.Err() != nil:
		return "", false, nil
	case errors.Is(err, context.DeadlineExceeded):
		return "times out", false, nil
	case errors.As(err, &died):
		return err.Error(), false, nil
	case err != nil:
		return "", false, err
	}
	return r.End(), len(r.Violations) == 0 && len(r.Unmet) > 0, nil
}

// print returns the file for a shrunk scenario.
func (h *shrinker) print(small *scenario.Scenario) []byte {
	return append(fmt.Appendf(nil, "# %s, with seed %d\n", h.kind, h.seed), small.Print()...)
}

func sizeOf(s *scenario.Scenario) string {
	m := s.Measure()
	return fmt.Sprintf("faults: %d, steps: %d, machines: %d, duration: %v", m.Faults, m.Steps, m.Machines, m.Duration)
}
