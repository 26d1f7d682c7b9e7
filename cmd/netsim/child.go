package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"runtime/pprof"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// childName is the hidden command that a run's own process executes.
const childName = "one-run"

// What the parent puts into the directory of a run: names of the same length for every
// run, since the length of a path moves memory.
const (
	stateDir  = "swarm"
	tracesDir = "traces"
	planFile  = "plan"
	wholeFile = "judge" // the scenario with what it expects
)

// A childMessage is what a child prints, as JSON: what happened, how far it is, and in
// the end the report.
type childMessage struct {
	Note   *netsim.Note   `json:"note,omitempty"`
	Beat   *netsim.Beat   `json:"beat,omitempty"`
	Report *netsim.Report `json:"report,omitempty"`
}

// childCommand runs one scenario, read from standard input, in a bubble, in the
// working directory, which holds no more than what the parent put there. Virtual time
// needs a process of its own.
func childCommand() *cobra.Command {
	var seed uint64
	var trace, log, profile string
	var record bool
	cmd := &cobra.Command{
		Use: childName, Hidden: true, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := io.ReadAll(cmd.InOrStdin())
			if err != nil {
				return err
			}
			s, err := scenario.Parse("standard input", text)
			if err != nil {
				return err
			}
			o := netsim.Options{Seed: seed, Dir: stateDir, Files: os.DirFS(tracesDir)}
			o.Expect = func() (*scenario.Expect, error) { return readExpect(s) }
			if o.Plan, err = readPlan(planFile); err != nil {
				return err
			}
			if o.Trace, err = tracer(trace); err != nil {
				return err
			}
			if o.Log, err = logger(log); err != nil {
				return err
			}
			done, err := profiler(profile)
			if err != nil {
				return err
			}
			out := json.NewEncoder(cmd.OutOrStdout())
			o.Said = func(n netsim.Note) { _ = out.Encode(childMessage{Note: &n}) }
			if record {
				done = newOnlooker(s, os.NewFile(glimpseFile, "glimpses")).attach(&o, done)
			}
			inBubble(s, o, out, done)
			return nil
		},
	}
	cmd.Flags().Uint64Var(&seed, "seed", 1, "")
	cmd.Flags().StringVar(&trace, "trace", "", "")
	cmd.Flags().StringVar(&log, "log", "", "")
	cmd.Flags().StringVar(&profile, "profile", "", "")
	cmd.Flags().BoolVar(&record, "record", false, "")
	return cmd
}

// inBubble runs s and ends the process. Whether anybody listens shows when the report
// is printed; lines before it may be lost.
func inBubble(s *scenario.Scenario, o netsim.Options, out *json.Encoder, done func() error) {
	o.Beat = func(b netsim.Beat) { _ = out.Encode(childMessage{Beat: &b}) }
	exact.InBubble(exact.Bubble{Seed: o.Seed, Start: netsim.Start}, func(ctx context.Context) int {
		r, err := netsim.Run(ctx, s, o)
		if err = errors.Join(err, done()); err == nil {
			r.Exact, r.Loose = exact.Pinned(), exact.Loose()
			err = out.Encode(childMessage{Report: r})
		}
		if o.Trace != nil {
			err = errors.Join(err, o.Trace.Flush())
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "netsim: %v\n", err)
			return exitError
		}
		return 0
	})
}

// readExpect is what the parent expects of s, or else s itself.
func readExpect(s *scenario.Scenario) (*scenario.Expect, error) {
	text, err := os.ReadFile(wholeFile)
	if err == nil {
		s, err = scenario.Parse(wholeFile, text)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return &s.Expect, nil
}

// readPlan reads a plan whose signature the parent has checked; nil if there is none.
func readPlan(path string) (*rollout.Plan, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return netsim.DecodePlan(data)
}

func tracer(path string) (*exact.Writer, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return exact.NewWriter(f), nil // closed by the end of the process
}

// logger writes what the nodes log; an empty path discards it.
func logger(path string) (*slog.Logger, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: slog.LevelDebug})), nil
}

// profiler writes where processor time goes to path until done is called, and then what was allocated beside it.
func profiler(path string) (done func() error, err error) {
	if path == "" {
		return func() error { return nil }, nil
	}
	cpu, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return func() error {
		pprof.StopCPUProfile()
		heap, err := os.Create(path + ".heap")
		if err != nil {
			return err
		}
		return errors.Join(pprof.WriteHeapProfile(heap), heap.Close(), cpu.Close())
	}, pprof.StartCPUProfile(cpu)
}
