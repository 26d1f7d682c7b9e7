package cluster

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sort"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// A Distance is a member and the round-trip time to it. A round-trip time of zero means unknown.
type Distance struct {
	Key       envelope.Key
	RoundTrip time.Duration
}

// randomCandidateInterval is how often ByRoundTrip picks a member at random instead of by distance:
// once in this many picks. The random picks let image pieces also travel between distant groups of
// robots.
const randomCandidateInterval = 4

// ByRoundTrip returns the members' keys, sorted roughly by round-trip time. Near sources are
// preferred because each hop in a mesh costs airtime. Random jitter keeps all robots from choosing
// the same few sources. An unknown round-trip time counts as the median. ByRoundTrip modifies the
// slice that it is given.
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
		if i%randomCandidateInterval == randomCandidateInterval-1 {
			j := i + rand.IntN(len(all)-i)
			all[i], all[j] = all[j], all[i]
		}
		keys[i] = all[i].Key
	}
	return keys
}
