package cluster

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sort"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// A Distance is a member and how long a packet to it and back takes; zero is unknown.
type Distance struct {
	Key       envelope.Key
	RoundTrip time.Duration
}

// farEvery: every so many candidates one is drawn from all, however far, so that
// pieces find their way between groups of robots that are near each other.
const farEvery = 4

// ByRoundTrip orders members by distance, roughly: on a mesh each hop to a source costs
// the air of a hop, but robots that all choose alike would crowd a few. Who is not
// known is taken to be as far as most.
func ByRoundTrip(all []Distance) []envelope.Key {
	known := make([]time.Duration, 0, len(all))
	for _, m := range all {
		if m.RoundTrip > 0 {
			known = append(known, m.RoundTrip)
		}
	}
	middle := time.Millisecond
	if len(known) > 0 {
		slices.Sort(known)
		middle = known[len(known)/2]
	}
	for i := range all {
		trip := float64(cmp.Or(all[i].RoundTrip, middle))
		all[i].RoundTrip = time.Duration(trip * (0.5 + rand.Float64()))
	}
	sort.Slice(all, func(i, j int) bool { return all[i].RoundTrip < all[j].RoundTrip })
	keys := make([]envelope.Key, len(all))
	for i := range all {
		if i%farEvery == farEvery-1 {
			j := i + rand.IntN(len(all)-i)
			all[i], all[j] = all[j], all[i]
		}
		keys[i] = all[i].Key
	}
	return keys
}
