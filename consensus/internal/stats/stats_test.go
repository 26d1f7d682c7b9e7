package stats

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func (c Chance) float() float64 { return float64(c.Cases) / float64(c.Of) }

// withU returns two groups without ties in which x is above y in all but u pairs.
func withU(m, n, u int) (x, y []int64) {
	for i := range n {
		y = append(y, int64(100*i+100))
	}
	for i := range m {
		below := min(u, n)
		x, u = append(x, int64(100*(n-below)+i+1)), u-below
	}
	return x, y
}

// The values are those of table I in Mann and Whitney, Ann. Math. Statist. 18 (1947), as textbooks
// reprint it: P(U ≤ u) to three places.
func TestRankSumMatchesThePublishedTable(t *testing.T) {
	for _, c := range []struct {
		m, n, u int
		p       float64
	}{
		{3, 3, 0, .050}, {3, 3, 1, .100}, {3, 3, 2, .200}, {3, 5, 0, .018}, {4, 4, 0, .014}, {4, 4, 1, .029}, {4, 4, 3, .100},
		{5, 5, 0, .004}, {5, 5, 2, .016}, {5, 5, 4, .048}, {6, 6, 7, .047}, {7, 7, 11, .049}, {8, 8, 15, .041},
	} {
		require.InDelta(t, c.p, RankSum(withU(c.m, c.n, c.u)).float(), .00051, "%+v", c)
	}
	x, y := withU(32, 32, 400)
	require.Equal(t, rankSumTied(x, slices.Concat(x, y)), RankSum(x, y))
	require.Equal(t, Chance{1, 1832624140942590534}, RankSum(withU(32, 32, 0)))
	require.Equal(t, Chance{1832624140942590534, 1832624140942590534}, RankSum(withU(32, 32, 32*32)))
}

// The reference implementation enumerates every choice of x and counts pairs instead of ranks.
func TestRankSumMatchesTheReferenceImplementation(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for round := range 600 {
		all := make([]int64, 2+r.IntN(9))
		for i := range all {
			all[i] = r.Int64N(5+1000*int64(round%2)) - 2 // with ties, and without
		}
		m := 1 + r.IntN(len(all)-1)
		wins := func(drawn uint) (n int) {
			for i, v := range all {
				for k, w := range all {
					if drawn>>i&1 == 1 && drawn>>k&1 == 0 {
						n += 1 + int(max(-1, min(1, v-w)))
					}
				}
			}
			return n
		}
		var want Chance
		for drawn := range uint(1) << len(all) {
			if bits.OnesCount(drawn) == m {
				if want.Of++; wins(drawn) >= wins(1<<m-1) {
					want.Cases++
				}
			}
		}
		require.Equal(t, want, RankSum(all[:m], all[m:]), "%v against %v", all[:m], all[m:])
	}
}

func TestSign(t *testing.T) {
	require.Equal(t, Chance{1, 32}, Sign(5, 5))
	require.Equal(t, Chance{56, 1024}, Sign(8, 10))
	require.Equal(t, Chance{1 << 32, 1 << 32}, Sign(0, 32))
	require.True(t, Sign(5, 5).AtMost(1, 32))
	require.False(t, Sign(5, 5).AtMost(1, 33))
}

func TestMedian(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		values := make([]int64, 1+r.IntN(9))
		for i := range values {
			values[i] = 2 * (r.Int64N(7) - 3)
		}
		sorted := slices.Sorted(slices.Values(values))
		require.Equal(t, (sorted[(len(values)-1)/2]+sorted[len(values)/2])/2, Median(values), "%v", values)
	}
	require.Zero(t, Median([]int64{-1 << 61, 1 << 61}))
}

func TestPermille(t *testing.T) {
	for _, c := range [][3]int64{{9, 12, 750}, {-9, -12, -750}, {1, 3, 333}, {0, 0, 0}, {1, 0, MaxPermille}, {-1, 0, -MaxPermille}, {math.MaxInt64, 1, MaxPermille}} {
		require.Equal(t, c[2], Permille(c[0], c[1]), "%v", c)
	}
}
