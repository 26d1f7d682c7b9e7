package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/netsim"
)

// moreSeeds is the number of additional seeds with which an alternative scenario is rerun, to
// confirm that its effect on the result is not due to chance.
const moreSeeds = 2

// advise simulates alternative versions of the scenario s, and adds their results to the report r.
func (e *engine) advise(ctx context.Context, s source, r *netsim.Report, messages io.Writer) error {
	all := netsim.Alternatives(s.Scenario, r)
	if len(all) == 0 {
		fmt.Fprintln(messages, "no advice: no rollout started, or no change could improve the last rollout")
		return nil
	}
	takes := func(runs int) time.Duration {
		return time.Duration(math.Ceil(float64(runs)/float64(cap(e.slots)))*math.Ceil(r.Wall)) * time.Second
	}
	fmt.Fprintf(messages, "simulating changes (%d in total, %d in parallel): about %s, plus up to %s to confirm the results with other seeds\n",
		len(all), cap(e.slots), takes(len(all)), moreSeeds*takes(len(all)+1))
	tried := make([]netsim.Tried, len(all))
	var mu sync.Mutex
	_, err := e.runAll(len(all), func(i int) (*netsim.Report, error) {
		other, err := e.run(ctx, s.with(all[i].Scenario), runOptions{seed: r.Seed})
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			tried[i] = all[i].Compare(r, other)
			fmt.Fprintf(messages, "  seed %d: %s → %s\n", r.Seed, tried[i].Change, tried[i].Findings())
		}
		return other, err
	})
	if err != nil {
		return err
	}
	r.Tried = tried
	for more := range uint64(moreSeeds) {
		if err := e.confirm(ctx, s, r, all, r.Seed+1+more, messages); err != nil {
			return err
		}
	}
	return nil
}

// confirm checks whether the differences in the report r are due to chance. It uses another seed to
// rerun the scenario s and each alternative that changed the result.
func (e *engine) confirm(ctx context.Context, s source, r *netsim.Report, all []netsim.Alternative, seed uint64, messages io.Writer) error {
	var differ []int
	runs := []source{s}
	for i, t := range r.Tried {
		if len(t.Better)+len(t.Worse) > 0 {
			differ, runs = append(differ, i), append(runs, s.with(all[i].Scenario))
		}
	}
	if len(differ) == 0 {
		return nil
	}
	fmt.Fprintf(messages, "changes with an effect so far: %d; rerunning them with seed %d to rule out chance\n", len(differ), seed)
	again, err := e.runAll(len(runs), func(i int) (*netsim.Report, error) { return e.run(ctx, runs[i], runOptions{seed: seed}) })
	if err != nil {
		return err
	}
	base, release := again[0], r.Rollouts[len(r.Rollouts)-1].Release
	base.Rollouts = slices.DeleteFunc(base.Rollouts, func(x netsim.RolloutResult) bool { return x.Release != release })
	for k, i := range differ {
		var other netsim.Tried
		if len(base.Rollouts) > 0 { // the rollout may not start with this seed
			other = all[i].Compare(base, again[k+1])
		}
		r.Tried[i].Confirm(other)
	}
	return nil
}
