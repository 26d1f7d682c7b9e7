package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/netsim/internal/generate"
)

const (
	generatedName = "generated"       // the name of the row that counts all generated scenarios
	failuresDir   = "netsim-failures" // the default of --save with --generate
	// roundSeeds is the number of scenarios that are generated from the same coverage. A round waits for
	// the previous round, so that a sweep does not depend on the order in which parallel runs finish.
	roundSeeds = 25
)

// A generator is the state of a sweep with --generate.
type generator struct {
	generate.Generator
	coverage  *generate.Coverage // guarded by sweep.mu during a round
	shrinkFor time.Duration
	apart     bool // --apart
}

// validateGenerateFlags returns a usage error if the arguments and flags do not fit --generate.
func validateGenerateFlags(generated, apart bool, args []string, shrinks bool, shrinkFor time.Duration) error {
	switch {
	case generated && len(args) > 0:
		return usagef("--generate draws its own scenarios: remove %s", args[0])
	case apart && !generated:
		return usagef("--apart requires --generate")
	case shrinks && !generated:
		return usagef("--shrink-for requires --generate; to shrink another scenario, run: netsim shrink")
	case shrinkFor < 0:
		return usagef("invalid --shrink-for %s: must be 0 or greater", shrinkFor)
	}
	return nil
}

// runGenerated runs the generated scenario of each seed. If seeds is 0, it runs until ctx ends.
func (w *sweep) runGenerated(ctx context.Context, first uint64, seeds int) error {
	for done := 0; seeds == 0 || done < seeds; {
		var round []source
		for ; len(round) < roundSeeds && (seeds == 0 || done < seeds); done++ {
			seed := first + uint64(done)
			features := []string{generate.Apart}
			if !w.generator.apart {
				features = w.generator.coverage.Steer(seed)
			}
			s, err := w.generator.Scenario(seed, features...)
			if err != nil {
				return err
			}
			round = append(round, source{Scenario: s, name: generatedName, generated: true})
		}
		err := w.run(ctx, func(yield func(source, uint64) bool) {
			for _, s := range round {
				if !yield(s, s.Seed) {
					return
				}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// shrinkFailure saves the smallest scenario with the same failure beside the saved original.
func (w *sweep) shrinkFailure(ctx context.Context, s source, seed uint64) {
	if w.generator.shrinkFor == 0 {
		return
	}
	h := &shrinker{e: w.e, from: s, seed: seed, end: time.Now().Add(w.generator.shrinkFor), logf: func(string, ...any) {}}
	small, err := h.shrink(ctx)
	path := failurePath(w.save, s, seed) + "-small.yaml"
	if small != nil {
		err = writeFile(path, h.print(small))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.p.end()
	switch {
	case err == nil:
		plain.Fprintf(w.out, "%s seed %d: shrunk to %s (%s)\n", s.label(), seed, path, sizeOf(small))
	case !errors.Is(err, context.Cause(ctx)):
		plain.Fprintf(w.out, "%s seed %d: cannot shrink the scenario: %v\n", s.label(), seed, err)
	}
}

// describeCoverage returns a table with one line for each kind of goal, or "" if no run has reached any.
func describeCoverage(goals []generate.Goal) string {
	if !slices.ContainsFunc(goals, func(g generate.Goal) bool { return g.Runs > 0 }) {
		return ""
	}
	text := "Coverage: what the runs have exercised. These are not failures; --json lists all counts.\n"
	text += fmt.Sprintf("%-10s %8s  %-36s %s\n", "KIND", "REACHED", "RAREST (RUNS)", "NOT REACHED")
	for rest := goals; len(rest) > 0; {
		var missed []string
		n, rarest, least := 0, "-", 0
		for ; n < len(rest) && rest[n].Kind == rest[0].Kind; n++ {
			if g := rest[n]; g.Runs == 0 {
				missed = append(missed, g.Name)
			} else if least == 0 || g.Runs < least {
				rarest, least = fmt.Sprintf("%s (%d)", g.Name, g.Runs), g.Runs
			}
		}
		text += fmt.Sprintf("%-10s %8s  %-36s %s\n", rest[0].Kind, fmt.Sprintf("%d of %d", n-len(missed), n), rarest, cmp.Or(human.JoinFirst(missed, 3, " "), "-"))
		rest = rest[n:]
	}
	return text + "\n"
}
