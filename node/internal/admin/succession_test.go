package admin

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// A start or a list of members that a key which stays has signed cannot begin again: robots would not take it.
func TestTheLastNumberOfAKeyThatCountsIsSaid(t *testing.T) {
	_, err := following(math.MaxUint32, math.MaxUint32, false, 2)
	require.ErrorIs(t, err, errLastNumber)
	for n, want := range map[uint64]uint64{7: 8, math.MaxUint32 / 2: math.MaxUint32/2 + 1, math.MaxUint32 - 1: 2 * rootStride} {
		got, err := following(n, math.MaxUint32, true, 2)
		require.NoError(t, err)
		require.Equal(t, want, got, n)
	}
}
