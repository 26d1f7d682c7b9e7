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

// childName is the hidden command that the child process of a run executes.
const childName = "one-run"

// The files that the parent creates in the directory of a run. The names are the same for every
// run, because the length of a path affects the memory layout and therefore exact replay.
const (
	stateDir   = "swarm"
	tracesDir  = "traces"
	planFile   = "plan"
	expectFile = "judge" // the scenario including its expectations
)

// A childMessage is one JSON line of a child's output: an event, a progress update, or the final
// report.
type childMessage struct {
	Note   *netsim.Note   `json:"note,omitempty"`
	Beat   *netsim.Beat   `json:"beat,omitempty"`
	Report *netsim.Report `json:"report,omitempty"`
}

// childCommand returns the command that runs one scenario, read from standard input, in a synctest
// bubble. The working directory contains only the files that the parent created. Virtual time
// requires a separate process for each run.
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
				done = newObserver(s, os.NewFile(snapshotFD, "glimpses")).attach(&o, done)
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

// inBubble runs s in a synctest bubble and exits the process. It ignores errors from writing
// progress to out, but fails if it cannot write the final report.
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

// readExpect returns the expectations from the file that the parent process wrote. If that file
// does not exist, it returns the expectations of s.
func readExpect(s *scenario.Scenario) (*scenario.Expect, error) {
	text, err := os.ReadFile(expectFile)
	if err == nil {
		s, err = scenario.Parse(expectFile, text)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return &s.Expect, nil
}

// readPlan reads a plan whose signature the parent has verified. It returns nil if the file does
// not exist.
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
	return exact.NewWriter(f), nil // f is closed when the process exits
}

// logger returns a logger that writes the nodes' logs to path, or nil if path is empty.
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

// profiler starts writing a CPU profile to path. done stops it and writes a heap profile to path +
// ".heap".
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
