package main

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/netsim"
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
		Short: "Run an operator's plan on a model of their swarm, and sign what came of it",
		Long: `Run the very plan that starling rollout plan -o has signed, for the very release, on a
scenario that models your swarm: its robots and models, radios and places, and what
usually goes wrong there. Its releases stand for what runs now and for the new one;
image sizes come from the release.

If all runs go well, -o writes the result, signed with the operator's key. A rollout of
this release whose plan asks for a simulation waits for it: starling report submit FILE.
A rehearsal judges the plan and the network, not the release's own code: for that, run
your own simulator, and starling report sign.

--forecast writes how fast robots got the release in these runs. starling ui --forecast
draws that as a band under the real rollout of the same plan.`,
		Example: `  starling rollout plan 1.5.0 --sim -o nav.plan
  netsim rehearse --plan nav.plan --release nav-1.5.0.star --swarm orchard.yaml -o sim.report
  starling rollout start --plan nav.plan
  starling report submit sim.report`,
		Args: exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
	}
	f := cmd.Flags()
	f.StringVar(&o.plan, "plan", "", "the signed plan, a `file`")
	f.StringVar(&o.release, "release", "", "the signed release, a .star `file`")
	f.StringVar(&o.swarm, "swarm", "", "a model of the swarm: a scenario's `file`, or one of the library")
	f.StringVarP(&o.out, "out", "o", "", "if all goes well, sign the result and write it to this `file`, and all runs to FILE.json")
	f.StringVar(&o.html, "html", "", "write a report for a browser to this `file`")
	f.StringVar(&o.forecast, "forecast", "", "write a forecast for starling ui to this `file`")
	f.Uint64Var(&o.seed, "seed", 0, "seed of the first run (default the scenario's)")
	f.IntVar(&o.runs, "runs", 20, "so many runs, with this seed and those after it")
	f.IntVar(&o.parallel, "parallel", 0, "so many at once (default one for each core)")
	f.BoolVar(&o.asJSON, "json", false, "print one JSON object")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "show everything that happens, of a single run")
	f.StringVar(&o.keys.file, "key", "", "the operator's key, a `file` (default that of --dir)")
	f.StringVar(&o.keys.home, "dir", "", "the swarm's `directory` (default $STARLING_HOME, or your only one)")
	f.StringVar(&o.keys.passphrase, "passphrase-file", "", "read the key's passphrase from this `file` (default $STARLING_PASSPHRASE, or ask)")
	return cmd
}

func (o *rehearseOptions) run(cmd *cobra.Command) error {
	if o.plan == "" || o.release == "" || o.swarm == "" || o.runs < 1 {
		return usagef("want --plan FILE, --release FILE and --swarm FILE, and 1 or more --runs")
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
	s, err := open(o.swarm)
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
		plain.Fprintf(out, "rehearsal of %s %s → %s, plan %s: %s\n", sub.Plan.Component, cmp.Or(sub.Plan.From.Version, "nothing"), sub.Release.Version,
			sub.Name(), netsim.RehearsalJudges)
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
		return nil, usagef("this operator's key may not sign results for %s: its trust root gives that role to others", sub.Release.Version)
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
	_, err = plain.Fprintf(cmd.ErrOrStderr(), "%s is the simulation result that a rollout of %s (%s) waits for; all runs are in %s.json\nnext: starling report submit %s\n",
		o.out, sub.Release.Version, sub.Release.Digest().Short(), o.out, human.ShellQuote(o.out))
	return err
}
