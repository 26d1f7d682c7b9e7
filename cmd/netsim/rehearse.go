package main

import (
	"cmp"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// rehearseOptions holds the flags of the rehearse command.
type rehearseOptions struct {
	plan, release, swarm, out, html, forecast string
	seed                                      uint64
	runs, parallel                            int
	asJSON, verbose                           bool
	keys                                      keyring
}

func rehearseCommand() *cobra.Command {
	o := &rehearseOptions{}
	cmd := &cobra.Command{
		Use:   "rehearse --plan FILE --release FILE --swarm FILE",
		Short: "Simulate a signed rollout plan and sign the result",
		Long: `Simulate a rollout with the plan that "starling rollout plan -o" signed, and
with the release of that plan.

--swarm is a scenario that models your swarm: its robots, models, radios,
positions and typical faults. Its releases stand for the active release and
the new release. The image sizes come from the real release.

If all runs pass, -o writes the result, signed with the operator key. A rollout
whose plan requires a simulation (--sim) waits until you submit this result
with "starling report submit FILE".

A rehearsal tests the plan and the network, not the release's code. To test the
code, run your own simulator, and sign its result with "starling report sign".

--forecast saves how quickly the robots were updated in these runs.
"starling ui --forecast" shows that range behind the progress of the real
rollout of the same plan.`,
		Example: `  starling rollout plan 1.5.0 --sim -o nav.plan
  netsim rehearse --plan nav.plan --release nav-1.5.0.star --swarm orchard.yaml -o sim.report
  starling rollout start --plan nav.plan
  starling report submit sim.report`,
		Args: exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
	}
	f := cmd.Flags()
	f.StringVar(&o.plan, "plan", "", "signed plan `file`")
	f.StringVar(&o.release, "release", "", "signed release `file` (.star)")
	f.StringVar(&o.swarm, "swarm", "", "scenario that models your swarm: a `file` or a built-in name")
	f.StringVarP(&o.out, "out", "o", "", "if all runs pass, write the signed result to this `file`, and the details of the runs to FILE.json")
	f.StringVar(&o.html, "html", "", "write an HTML report to this `file`")
	f.StringVar(&o.forecast, "forecast", "", "write a forecast for starling ui to this `file`")
	f.Uint64Var(&o.seed, "seed", 0, "random seed of the first run (default from the scenario)")
	f.IntVar(&o.runs, "runs", 20, "number of runs, with consecutive seeds")
	f.IntVar(&o.parallel, "parallel", 0, "number of parallel runs (default one per CPU core)")
	f.BoolVar(&o.asJSON, "json", false, "print the result as JSON")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "print every event (only with --runs 1)")
	f.StringVar(&o.keys.file, "key", "", "operator key `file` (default the key in --dir)")
	f.StringVar(&o.keys.home, "dir", "", "swarm `directory` (default $STARLING_HOME, or your only swarm)")
	f.StringVar(&o.keys.passphrase, "passphrase-file", "", "read the key's passphrase from this `file` (default $STARLING_PASSPHRASE, or prompt)")
	return cmd
}

func (o *rehearseOptions) run(cmd *cobra.Command) error {
	if o.plan == "" || o.release == "" || o.swarm == "" || o.runs < 1 {
		return usagef("--plan, --release and --swarm are required, and --runs must be at least 1")
	}
	sub, err := netsim.OpenSubject(o.plan, o.release)
	if err != nil {
		return asUsageError(err)
	}
	var key ed25519.PrivateKey
	if o.out != "" { // fail before hours of simulation
		if key, err = o.signer(sub); err != nil {
			return err
		}
	}
	s, err := open(o.swarm, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	c, err := netsim.Rehearsal(s.Scenario, sub.Plan, sub.Release)
	if err != nil {
		return asUsageError(err)
	}
	if err := errors.Join(checkWritable(o.out, o.html, o.forecast), checkNotInput(o.forecast, o.plan, o.release, o.swarm)); err != nil {
		return err
	}
	if o.seed, err = startSeed(cmd, o.seed, c.Seed); err != nil {
		return err
	}
	e, err := makeEngine(cmd.Context(), o.parallel)
	if err != nil {
		return err
	}
	p := newProgress(cmd.ErrOrStderr(), o.runs, o.verbose, o.asJSON)
	reports, err := e.series(cmd.Context(), s.with(c), runOptions{seed: o.seed, plan: sub.Sealed}, o.runs, p, o.replayCommand())
	if err != nil {
		return err
	}
	if o.html != "" {
		if err := writeHTML(o.html, s.with(c), reports); err != nil {
			return err
		}
	}
	broken := o.show(cmd.OutOrStdout(), sub, reports)
	if o.forecast != "" {
		if err := writeForecast(cmd.ErrOrStderr(), o.forecast, sub, reports); err != nil {
			return err
		}
	}
	if broken != nil || o.out == "" {
		return broken
	}
	return o.sign(cmd, sub, key, netsim.NewSeries(reports))
}

// asUsageError converts an error about invalid rehearsal inputs to a usageError.
func asUsageError(err error) error {
	if errors.Is(err, netsim.ErrRehearsal) || errors.Is(err, fs.ErrNotExist) {
		return usageError{err}
	}
	return err
}

// replayCommand returns the command line that repeats one run, without the --seed flag.
func (o *rehearseOptions) replayCommand() string {
	return fmt.Sprintf("netsim rehearse --plan %s --release %s --swarm %s --runs 1", human.ShellQuote(o.plan), human.ShellQuote(o.release), human.ShellQuote(o.swarm))
}

func (o *rehearseOptions) show(out io.Writer, sub *netsim.Subject, reports []*netsim.Report) error {
	if !o.asJSON {
		plain.Fprintf(out, "rehearsal of %s %s → %s, plan %s: tests the plan and the network, not the release's code\n", sub.Plan.Component, cmp.Or(sub.Plan.From.Version, "nothing"), sub.Release.Version,
			sub.Name())
	}
	return show(out, reports, o.asJSON)
}

// signer decrypts the operator's key and checks that it is authorised to sign reports.
func (o *rehearseOptions) signer(sub *netsim.Subject) (ed25519.PrivateKey, error) {
	key, err := o.keys.open()
	if err != nil {
		return nil, err
	}
	if !sub.MaySign(key) {
		return nil, usagef("this operator key is not authorized to sign results for %s: the release's trust metadata lists other keys for that role", sub.Release.Version)
	}
	return key, nil
}

// sign writes the signed report that satisfies the plan's sim stage, and a JSON file with all runs.
func (o *rehearseOptions) sign(cmd *cobra.Command, sub *netsim.Subject, key ed25519.PrivateKey, s *netsim.Series) error {
	report, details, err := sub.Sign(s, key)
	if err != nil {
		return err
	}
	if err := writeFile(o.out+".json", details); err != nil {
		return err
	}
	if err := writeFile(o.out, report); err != nil {
		return err
	}
	_, err = plain.Fprintf(cmd.ErrOrStderr(), "Wrote %s, the signed simulation result for %s (%s). Details of all runs are in %s.json\nhint: starling report submit %s\n",
		o.out, sub.Release.Version, sub.Release.Digest().Short(), o.out, human.ShellQuote(o.out))
	return err
}

// writeForecast writes a forecast from all runs of a rehearsal, including the failed ones.
func writeForecast(messages io.Writer, path string, sub *netsim.Subject, reports []*netsim.Report) error {
	sealed, err := envelope.Decode(sub.Sealed, envelope.Plan)
	if err != nil {
		return err
	}
	release := scenario.Release{Component: sub.Plan.Component, Version: sub.Release.Version}
	var runs []adoptionCurve
	for _, r := range reports {
		if a, ok := adoptionCurveOf(r, string(release.Ref()), sub.Plan.Sim || sub.Plan.HIL); ok {
			runs = append(runs, a)
		}
	}
	if len(runs) == 0 {
		_, err := plain.Fprintf(messages, "%s was not written: the rollout did not start in any run\n", path)
		return err
	}
	// Rollouts identify a plan by the digest of its signed content, without the signatures.
	data, err := json.Marshal(viewmodel.Forecast{Schema: viewmodel.ForecastSchema, Plan: sealed.Digest().String(), Runs: len(runs), Points: bands(runs)})
	if err != nil {
		return err
	}
	if err := writeFile(path, append(data, '\n')); err != nil {
		return err
	}
	_, err = plain.Fprintf(messages, "to compare the real rollout with these runs: starling ui --forecast %s\n", human.ShellQuote(path))
	return err
}

// An adoptionCurve is a step function of the fraction of robots that run a release during one run.
type adoptionCurve []curvePoint

type curvePoint struct{ seconds, share float64 }

// adoptionCurveOf returns the share of robots that run a release over time. Time is normally
// measured from the start of the rollout. If waits is true, the rollout waits for signed test
// reports, and time is measured from their arrival, because a rehearsal does not model how long
// people take to submit them. ok is false if the rollout never reached that starting point.
func adoptionCurveOf(r *netsim.Report, release string, waits bool) (a adoptionCurve, ok bool) {
	i := slices.IndexFunc(r.Rollouts, func(x netsim.RolloutResult) bool { return x.Release == release })
	if i < 0 {
		return nil, false
	}
	steps := r.Rollouts[i].Steps
	first := slices.IndexFunc(steps, func(s netsim.Step) bool {
		return !waits || !slices.Contains([]string{order.Verify.String(), order.Sim.String(), order.HIL.String()}, s.Stage)
	})
	if first < 0 {
		return nil, false
	}
	robots := 1
	for _, c := range r.Completion { // like a rollout, count the robots without a variant too
		robots = max(robots, c.For)
	}
	for _, p := range r.Curve {
		if p.Release == release {
			a = append(a, curvePoint{max(0, p.At-steps[first].At), float64(p.Robots) / float64(robots)})
		}
	}
	return a, true
}

func (a adoptionCurve) at(seconds float64) (share float64) {
	for _, f := range a {
		if f.seconds <= seconds {
			share = f.share
		}
	}
	return share
}

// bands returns the 10th, 50th and 90th percentiles of the curves, up to the last change in any
// run. The points are evenly spaced at a multiple of 0.1 s.
func bands(runs []adoptionCurve) (out []viewmodel.Band) {
	last := 1.0
	for _, a := range runs {
		if len(a) > 0 {
			last = max(last, a[len(a)-1].seconds)
		}
	}
	tenths := math.Floor(10*last/(viewmodel.MaxForecastPoints-1)) + 1
	for len(out) == 0 || out[len(out)-1].Seconds < last {
		seconds := float64(len(out)) * tenths / 10
		shares := lists.Map(runs, func(a adoptionCurve) float64 { return a.at(seconds) })
		slices.Sort(shares)
		rank := func(tenth int) float64 { return shares[(tenth*len(shares)+9)/10-1] }
		out = append(out, viewmodel.Band{Seconds: seconds, Low: rank(1), Median: rank(5), High: rank(9)})
	}
	return out
}
