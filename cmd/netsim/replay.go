package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/exact"
)

func replayCommand() *cobra.Command {
	var seed uint64
	var times, parallel int
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "replay SCENARIO",
		Short: "Check that runs with the same seed are identical",
		Long: `Run a scenario several times with the same seed, and check that all runs are
identical, packet for packet. If two runs differ, the first differing event is
printed.`,
		Example: "  netsim replay demo --seed 7 --times 10",
		Args:    exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := open(args[0], cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if times < 2 {
				return usagef("invalid --times %d: must be at least 2", times)
			}
			if seed, err = startSeed(cmd, seed, s.Seed); err != nil {
				return err
			}
			e, err := makeEngine(cmd.Context(), parallel)
			if err != nil {
				return err
			}
			return e.replay(cmd, s, seed, times, asJSON)
		},
	}
	cmd.Flags().Uint64Var(&seed, "seed", 0, "random seed (default from the scenario)")
	cmd.Flags().IntVar(&times, "times", 2, "number of runs")
	cmd.Flags().IntVar(&parallel, "parallel", 0, "number of parallel runs (default one per CPU core)")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	return cmd
}

// replayResult is the output of "netsim replay --json".
type replayResult struct {
	Scenario string   `json:"scenario"`
	Seed     uint64   `json:"seed"`
	Runs     int      `json:"runs"`
	Equal    int      `json:"equal"`  // runs equal to the first, including the first
	Digest   string   `json:"digest"` // digest of the first run
	Exact    bool     `json:"exact"`  // the runtime is deterministic and all runs are equal
	Differ   []string `json:"differ"` // where each other run diverges from the first
}

// replay runs s repeatedly with one seed. If the digest of a run differs from that of the first
// run, replay compares the traces of the two runs.
func (e *engine) replay(cmd *cobra.Command, s source, seed uint64, times int, asJSON bool) error {
	dir, remove, err := tempDir()
	if err != nil {
		return err
	}
	defer remove()
	trace := func(i int) string { return filepath.Join(dir, fmt.Sprintf("trace.%04d", i)) }
	reports, err := e.runAll(times, func(i int) (*netsim.Report, error) {
		return e.run(cmd.Context(), s, runOptions{seed: seed, trace: trace(i)})
	})
	if err != nil {
		return err
	}
	out := replayResult{Scenario: s.Name, Seed: seed, Runs: times, Equal: 1, Digest: reports[0].Digest, Exact: reports[0].Exact, Differ: []string{}}
	for i, r := range reports[1:] {
		if r.Digest == reports[0].Digest {
			out.Equal++
			continue
		}
		d, err := difference(trace(0), trace(i+1))
		if err != nil {
			return err
		}
		out.Differ = append(out.Differ, fmt.Sprintf("run %d differs from run 1: %s", i+2, d))
	}
	out.Exact = out.Exact && out.Equal == times
	if err := out.show(cmd.OutOrStdout(), asJSON); err != nil {
		return err
	}
	if out.Equal < times {
		return errRunsFailed
	}
	return nil
}

func (r *replayResult) show(w io.Writer, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(w).Encode(r)
	}
	for _, d := range r.Differ {
		fmt.Fprintln(w, d)
	}
	_, err := fmt.Fprintf(w, "%s seed %d: %d of %d runs are identical, digest %.16s, exact %t\n", r.Scenario, r.Seed, r.Equal, r.Runs, r.Digest, r.Exact)
	return err
}

func difference(a, b string) (string, error) {
	fa, err := os.Open(a)
	if err != nil {
		return "", err
	}
	defer fa.Close()
	fb, err := os.Open(b)
	if err != nil {
		return "", err
	}
	defer fb.Close()
	d, err := exact.Compare(fa, fb, 5)
	if err != nil || d == nil {
		return "the events are identical, but the packets differ", err
	}
	return d.String(), nil
}
