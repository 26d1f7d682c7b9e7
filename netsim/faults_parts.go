package netsim

import (
	"math/rand/v2"
	"time"

	"github.com/starling-swarm/starling/netsim/scenario"
)

// A faultPart is one application of a fault, either to all selected machines or to one of them.
type faultPart struct {
	after time.Duration // delay from the start of the fault
	fault scenario.Fault
	names []string
}

// faultParts splits a fault into the parts that are injected separately. It handles faults whose
// targets are known only at run time. Scenario.Timeline expands all other faults in the same way
// before the run.
func faultParts(f *scenario.Fault, names []string) []faultPart {
	r := rand.New(rand.NewPCG(f.Draw, uint64(len(names))))
	switch {
	case f.Swizzle != nil:
		return swizzle(f, names, r)
	case f.Spread > 0:
		return spread(f, names, r)
	}
	return []faultPart{{0, *f, names}}
}

// spread applies f to the machines one at a time in random order, evenly over f.Spread.
func spread(f *scenario.Fault, names []string, r *rand.Rand) (list []faultPart) {
	for i, k := range r.Perm(len(names)) {
		list = append(list, faultPart{f.Spread * time.Duration(i) / time.Duration(max(1, len(names)-1)), *f, names[k : k+1]})
	}
	return list
}

// swizzle expands f into "clog" faults, which suspend a machine's traffic. The clogs start one
// machine at a time, and end in a different order.
func swizzle(f *scenario.Fault, names []string, r *rand.Rand) (list []faultPart) {
	gap, release := f.Swizzle.Gap, r.Perm(len(names))
	for i, k := range r.Perm(len(names)) {
		one, begin := *f, gap*time.Duration(i)
		one.Swizzle, one.Clog = nil, &scenario.Clog{Ends: scenario.Ends{Direction: "both"}}
		one.For = max(f.For+gap*time.Duration(release[i])-begin, time.Millisecond)
		list = append(list, faultPart{begin, one, names[k : k+1]})
	}
	return list
}
