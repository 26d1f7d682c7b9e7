package main

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/api"
)

// faultsProblem shows what keeps trees from becoming a release: one fault as any other problem,
// several as a list in which each has its own advice.
func faultsProblem(e *bundle.FaultsError) *api.Problem {
	if len(e.Faults) == 1 {
		f := &e.Faults[0]
		return newProblem(api.Failed, f.Advice, "image %s: %s", f.Image, f.Text())
	}
	var images []string
	for i := range e.Faults {
		images = append(images, human.ShellQuote(e.Faults[i].Image))
	}
	return newProblem(api.Failed, "all names, and whether they are mended: starling release check "+strings.Join(slices.Compact(images), " "), "%v", e)
}
