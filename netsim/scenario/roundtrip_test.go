package scenario

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

func TestAnyScenarioReadsBack(t *testing.T) {
	fragments := []string{"a", "010", "1.10", "true", "null", " ", ": ", " #", "-", ",", "'", `"`, `\`, "]", "“", "\u3000"}
	all := everything(t)
	for seed := range uint64(100) {
		r, want := rand.New(rand.NewPCG(seed, 0)), all.Clone()
		text := func() (s string) {
			for range r.IntN(4) {
				s += fragments[r.IntN(len(fragments))]
			}
			return s
		}
		number := func() int64 { return 1 + r.Int64N(1000)<<r.IntN(30) }
		strict.Each(want, func(_ string, v *string) { *v = text() })
		strict.Each(want, func(_ string, v *map[string]string) { *v = map[string]string{text(): text()} })
		strict.Each(want, func(_ string, v *bool) { *v = r.IntN(2) == 0 })
		strict.Each(want, func(_ string, v *int) { *v = r.IntN(1000) })
		strict.Each(want, func(_ string, v *float64) { *v = r.NormFloat64() })
		strict.Each(want, func(_ string, v *time.Duration) { *v = time.Duration(number()) })
		strict.Each(want, func(_ string, v *Bytes) { *v = Bytes(number()) })
		strict.Each(want, func(_ string, v *Rate) { *v = Rate(number()) })
		got := new(Scenario)
		_, err := strict.Decode("a.yaml", strict.Encode(want), got)
		require.NoError(t, err, "seed %d", seed)
		require.Equal(t, want, got, "seed %d", seed)
	}
}
