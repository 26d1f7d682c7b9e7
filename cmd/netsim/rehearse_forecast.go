package main

import (
	"encoding/json"
	"io"
	"math"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
)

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
		var shares []float64
		for _, a := range runs {
			shares = append(shares, a.at(seconds))
		}
		slices.Sort(shares)
		rank := func(tenth int) float64 { return shares[(tenth*len(shares)+9)/10-1] }
		out = append(out, viewmodel.Band{Seconds: seconds, Low: rank(1), Median: rank(5), High: rank(9)})
	}
	return out
}
