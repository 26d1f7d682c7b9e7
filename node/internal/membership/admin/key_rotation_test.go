package admin

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// A generation or roster counter cannot restart if a key that stays valid has signed it, because
// robots would reject the lower value.
func TestExhaustedCounterOfAValidKeyIsAnError(t *testing.T) {
	_, err := nextCounter(math.MaxUint32, math.MaxUint32, false, 2)
	require.ErrorIs(t, err, errCounterExhausted)
	for n, want := range map[uint64]uint64{7: 8, math.MaxUint32 / 2: math.MaxUint32/2 + 1, math.MaxUint32 - 1: 2 * rootStride} {
		got, err := nextCounter(n, math.MaxUint32, true, 2)
		require.NoError(t, err)
		require.Equal(t, want, got, n)
	}
}
