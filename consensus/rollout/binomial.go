package rollout

import (
	"math"
	"time"
)

// Bound returns the highest failure rate that is consistent with the given number of failures among
// n robots. The rate is in per mille, rounded up. It is the one-sided 95 % Clopper-Pearson bound: 0
// failures among 5 robots give 451, and n = 0 gives 1000. The result is for display only, so
// floating-point differences between machines do not matter.
func Bound(failed, n int) int {
	if n <= 0 || failed >= n || failed < 0 {
		return 1000
	}
	return min(1000, int(math.Ceil(rate(failed, n)*1000-1e-9)))
}

// rate solves P(X <= failed | n, rate) = 0.05 by bisection. The probability falls as rate rises.
func rate(failed, n int) float64 {
	low, high := 0.0, 1.0
	for range 60 {
		if mid := (low + high) / 2; binomialCDF(failed, n, mid) > 0.05 {
			low = mid
		} else {
			high = mid
		}
	}
	return high
}

// intervals is the number of short intervals into which detectableMTBF divides the total soak time.
// Each interval is treated as one binomial trial, with at most one failure.
const intervals = 1_000_000

// detectableMTBF returns the longest mean time between failures (MTBF) of one robot that a soak
// detects with 95 % probability. The argument failed is the number of failures that are tolerated,
// so detection requires at least one more. The argument watched is the sum of the soak times of all
// robots. If no failure is tolerated, the result is a third of that sum (the statistical rule of
// three).
func detectableMTBF(failed int, watched time.Duration) time.Duration {
	return time.Duration(float64(watched) / (rate(failed, intervals) * intervals))
}

// binomialCDF returns the probability of at most k failures among n robots that each fail with
// probability p, 0 < p < 1.
func binomialCDF(k, n int, p float64) float64 {
	sum := 0.0
	for i := 0; i <= k; i++ {
		sum += math.Exp(logChoose(n, i) + float64(i)*math.Log(p) + float64(n-i)*math.Log1p(-p))
	}
	return sum
}

func logChoose(n, k int) float64 {
	lg := func(x int) float64 { v, _ := math.Lgamma(float64(x) + 1); return v }
	return lg(n) - lg(k) - lg(n-k)
}
