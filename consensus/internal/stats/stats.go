// Package stats implements exact statistical tests for comparing robots. It uses only integers,
// because every voter must compute the same result and floats differ between processors.
package stats

import (
	"math/big"
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// MaxGroup is the maximum number of values in each group of a statistical test. The largest
// binomial coefficient needed is then C(64, 32), which fits into 63 bits.
const MaxGroup = 32

// A Chance is a probability, as the fraction Cases/Of.
type Chance struct{ Cases, Of uint64 }

// AtMost reports whether c <= n/d.
func (c Chance) AtMost(n, d uint64) bool { return product(c.Cases, d).Cmp(product(n, c.Of)) <= 0 }

// OneIn returns 1/c, rounded down. c must not be zero.
func (c Chance) OneIn() uint64 { return c.Of / c.Cases }

func product(a, b uint64) *big.Int {
	n := new(big.Int).SetUint64(a)
	return n.Mul(n, new(big.Int).SetUint64(b))
}

// RankSum returns the p-value of the one-sided exact Mann-Whitney test (1947), with mid-ranks for
// ties. This is the probability that len(x) values, drawn at random from x and y together, have a
// rank sum at least as high as that of x. Each group must have 1 to MaxGroup values.
func RankSum(x, y []int64) Chance {
	all := slices.Concat(x, y)
	for i, v := range all {
		if slices.Contains(all[:i], v) {
			return rankSumTied(x, all)
		}
	}
	u := 0 // pairs in which x is below y
	for _, v := range x {
		for _, w := range y {
			if v < w {
				u++
			}
		}
	}
	// ways[k] counts the arrangements with u = k. These are the coefficients of the product of (1 -
	// q^(n+i)) / (1 - q^i) for i from 1 to m. Intermediate overflows cancel out.
	ways := make([]uint64, u+1)
	ways[0] = 1
	for i := 1; i <= len(x); i++ {
		for k := u; k >= len(y)+i; k-- {
			ways[k] -= ways[k-len(y)-i]
		}
		for k := i; k <= u; k++ {
			ways[k] += ways[k-i]
		}
	}
	c := Chance{Of: Choose(len(all), len(x))}
	for _, n := range ways {
		c.Cases += n
	}
	return c
}

// rankSumTied computes RankSum for values that contain ties. It uses dynamic programming, which is
// about a hundred times slower than the method for distinct values. all holds the values of both
// groups, including x.
func rankSumTied(x, all []int64) Chance {
	doubled := func(v int64) (rank int) { // twice its mid-rank
		for _, w := range all {
			switch {
			case w < v:
				rank += 2
			case w == v:
				rank++
			}
		}
		return rank + 1
	}
	seen := lists.Sum(x, doubled)
	// ways[k][s] counts the subsets of k values so far whose ranks sum to s. All sums of seen or
	// more share the last column.
	ways := make([][]uint64, len(x)+1)
	for k := range ways {
		ways[k] = make([]uint64, seen+1)
	}
	ways[0][0] = 1
	for _, v := range all {
		rank := doubled(v)
		for k := len(x) - 1; k >= 0; k-- {
			for s, n := range ways[k] {
				ways[k+1][min(s+rank, seen)] += n
			}
		}
	}
	return Chance{ways[len(x)][seen], Choose(len(all), len(x))}
}

// Sign returns the probability of k or more heads in n fair coin tosses, for n up to MaxGroup.
func Sign(k, n int) Chance {
	c := Chance{Of: 1 << n}
	for ; k <= n; k++ {
		c.Cases += Choose(n, k)
	}
	return c
}

// Choose is the binomial coefficient, for n up to 2 × MaxGroup.
func Choose(n, k int) uint64 { return new(big.Int).Binomial(int64(n), int64(k)).Uint64() }

// Median returns the median, rounded down. values must not be empty and must span less than 2^63.
func Median(values []int64) int64 {
	nth := func(n int) int64 { // quadratic selection is fine for small groups
		best := slices.Max(values)
		for _, v := range values {
			notAbove := lists.Count(values, func(w int64) bool { return w <= v })
			if notAbove > n {
				best = min(best, v)
			}
		}
		return best
	}
	low, high := nth((len(values)-1)/2), nth(len(values)/2)
	return low + (high-low)/2
}

// MaxPermille is the largest result of Permille. It represents a change of a thousand times the
// base or more, or any change from a base of zero.
const MaxPermille = 1_000_000

// Permille returns change in thousandths of |base|, rounded towards zero and clamped to
// ±MaxPermille.
func Permille(change, base int64) int64 {
	n, most := big.NewInt(change), big.NewInt(MaxPermille)
	if base != 0 {
		n.Quo(n.Mul(n, big.NewInt(1000)), new(big.Int).Abs(big.NewInt(base)))
	}
	if base == 0 || n.CmpAbs(most) > 0 {
		return int64(n.Sign()) * MaxPermille
	}
	return n.Int64()
}
