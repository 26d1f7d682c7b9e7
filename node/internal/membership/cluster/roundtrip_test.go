package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// With sources at one hop and at five hops, most but not all of the first candidates are near, and
// every source is listed.
func TestNearFirst(t *testing.T) {
	const each, asked, rounds = 10, 8, 200
	oneHop := 0
	for range rounds {
		var all []Distance
		for i := range 3 * each {
			trip := []time.Duration{8 * time.Millisecond, 40 * time.Millisecond, 0}[i%3]
			all = append(all, Distance{envelope.Key{byte(i)}, trip})
		}
		keys := ByRoundTrip(all)
		seen := map[envelope.Key]bool{}
		for i, k := range keys {
			seen[k] = true
			if i < asked && k[0]%3 == 0 {
				oneHop++
			}
		}
		require.Len(t, seen, 3*each)
	}
	share := float64(oneHop) / (asked * rounds)
	require.Greater(t, share, 0.7)
	require.Less(t, share, 0.95, "some are far")
	require.Empty(t, ByRoundTrip(nil))
}

// Without round-trip times the order is random.
func TestNearFirstWithoutKnowledge(t *testing.T) {
	first := map[byte]int{}
	for range 400 {
		var all []Distance
		for i := range 4 {
			all = append(all, Distance{Key: envelope.Key{byte(i)}})
		}
		first[ByRoundTrip(all)[0][0]]++
	}
	for i := range byte(4) {
		require.Greater(t, first[i], 40, "%v", first)
	}
}
