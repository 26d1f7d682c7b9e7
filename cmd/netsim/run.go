package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/netsim"
)

func runCommand() *cobra.Command {
	var o runOptions
	var runs, parallel int
	var asJSON, verbose, advise bool
	var html, record string
	cmd := &cobra.Command{
		Use:   "run SCENARIO",
		Short: "Run a scenario and check the result",
		Long: `Run a scenario, and check its expectations and the invariants. SCENARIO is a
file or the name of a built-in scenario (see "netsim ls").

With --runs, the scenario runs once per seed. The report shows the number of
failed runs and an upper bound on the failure rate, at 95% confidence.

--record saves one run for playback in "starling ui". The recording shows the
faults, the operators' steps, and the swarm as seen by the operator's laptop,
or by a voter while the laptop is offline.`,
		Example: `  netsim run demo
  netsim run field.yaml --seed 7 -v
  netsim run field.yaml --advise
  netsim run field.yaml --record field.rec
  netsim run field.yaml --runs 100 --html report.html`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			s, err := open(args[0], cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if runs < 1 {
				return usagef("invalid --runs %d: must be at least 1", runs)
			}
			if runs > 1 && o.trace+o.log+o.profile != "" {
				return usagef("--profile, --trace and --log require a single run: remove --runs, and select the run with --seed")
			}
			if runs > 1 && advise {
				return usagef("--advise requires a single run: remove --runs, and select the run with --seed")
			}
			if runs > 1 && record != "" {
				return usagef("--record requires a single run: remove --runs, and select the run with --seed")
			}
			if err := errors.Join(checkWritable(html, record), checkNotInput(record, args[0])); err != nil {
				return err
			}
			if o.seed, err = startSeed(cmd, o.seed, s.Seed); err != nil {
				return err
			}
			e, err := makeEngine(cmd.Context(), parallel)
			if err != nil {
				return err
			}
			if record != "" {
				if o.record, err = newRecording(record); err != nil {
					return err
				}
				defer func() { err = o.record.end(cmd.ErrOrStderr(), err) }()
			}
			p := newProgress(cmd.ErrOrStderr(), runs, verbose, asJSON)
			reports, err := e.series(cmd.Context(), s, o, runs, p, "netsim run "+human.ShellQuote(s.name))
			if err != nil {
				return err
			}
			var adviseErr error
			if advise {
				if adviseErr = e.advise(cmd.Context(), s, reports[0], cmd.ErrOrStderr()); adviseErr != nil {
					reports[0].Tried = nil // drop the unconfirmed advice, but still report the run
				}
			}
			if html != "" {
				if err := writeHTML(html, s, reports); err != nil {
					return err
				}
			}
			return cmp.Or(adviseErr, show(cmd.OutOrStdout(), reports, asJSON))
		},
	}
	f := cmd.Flags()
	f.Uint64Var(&o.seed, "seed", 0, "random seed of the first run (default from the scenario)")
	f.IntVar(&runs, "runs", 1, "number of runs, with consecutive seeds")
	f.IntVar(&parallel, "parallel", 0, "number of parallel runs (default one per CPU core)")
	f.BoolVar(&asJSON, "json", false, "print the result as JSON (with --runs, one object for all runs)")
	f.BoolVarP(&verbose, "verbose", "v", false, "print every event")
	f.BoolVar(&advise, "advise", false, "simulate changes that could make the last rollout faster or safer, and report which ones help")
	f.StringVar(&html, "html", "", "write an HTML report to this `file`")
	f.StringVar(&record, "record", "", "write a recording for starling ui to this `file`")
	f.StringVar(&o.trace, "trace", "", "write a trace of every event to this `file`")
	f.StringVar(&o.log, "log", "", "write the logs of all nodes to this `file`")
	f.StringVar(&o.profile, "profile", "", "write the simulator's CPU profile to this `file` and its heap profile to FILE.heap, for go tool pprof")
	return cmd
}

// series runs s with consecutive seeds, starting at o.seed. With several runs, a crash counts as a
// failed run. With a single run, a crash is returned as an error. command is the command line that
// replays a run, without the --seed flag.
func (e *engine) series(ctx context.Context, s source, o runOptions, runs int, p *progress, command string) ([]*netsim.Report, error) {
	p.warn(e.inexact)
	defer p.end()
	return e.runAll(runs, func(i int) (*netsim.Report, error) {
		one := o
		one.seed += uint64(i)
		if runs == 1 {
			one.onNote, one.onProgress = p.note, p.beat
		}
		r, err := e.run(ctx, s, one)
		var f *crashError
		if runs > 1 && errors.As(err, &f) {
			r, err = &netsim.Report{Schema: netsim.ReportSchema, Scenario: s.Name, Seed: one.seed, Died: f.Error()}, nil
		}
		if err != nil {
			if ctx.Err() != nil {
				p.stopped()
			}
			return nil, err
		}
		r.Replay = fmt.Sprintf("%s --seed %d -v", command, r.Seed)
		p.done(r)
		return r, nil
	})
}

// runAll performs n runs concurrently, limited by the engine's slots, and returns their reports in
// order.
func (e *engine) runAll(n int, one func(i int) (*netsim.Report, error)) ([]*netsim.Report, error) {
	reports, errs := make([]*netsim.Report, n), make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { reports[i], errs[i] = one(i) })
	}
	wg.Wait()
	for _, err := range errs { // the first error suffices: an interrupt fails all runs alike
		if f, ok := errors.AsType[*crashError](err); ok {
			return nil, fmt.Errorf("%w%s", f, f.stderrExcerpt())
		}
		if err != nil {
			return nil, err
		}
	}
	return reports, nil
}

// show prints the reports. It returns errRunsFailed if any run failed.
func show(out io.Writer, reports []*netsim.Report, asJSON bool) error {
	var err error
	switch {
	case !asJSON:
		err = netsim.Text(out, reports)
	case len(reports) == 1:
		err = json.NewEncoder(out).Encode(reports[0])
	default:
		err = json.NewEncoder(out).Encode(netsim.NewSeries(reports))
	}
	if err == nil && slices.ContainsFunc(reports, func(r *netsim.Report) bool { return !r.OK() }) {
		return errRunsFailed
	}
	return err
}
