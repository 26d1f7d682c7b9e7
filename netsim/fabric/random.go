package fabric

import (
	"math"
	"time"
)

// A key identifies a source of random numbers, such as the n-th packet on a directed link. Draws
// are hashes of the key and a purpose, not elements of a sequence, so unrelated events do not
// affect them.
type key uint64

// The purposes of random draws.
const (
	forLoss = iota + 1
	forBurst
	forBurstLoss
	forRetry
	forJitter     // this and the following values, one per hop
	forFault  = 0 // each fault has its own key
)

// mix is the output function of splitmix64 (Steele, Lea and Flood, OOPSLA 2014).
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// with derives a new key from k and x.
func (k key) with(x uint64) key { return key(mix(uint64(k) ^ mix(x))) }

// float returns a uniformly distributed number in [0, 1).
func (k key) float(purpose uint64) float64 { return float64(k.with(purpose)>>11) / (1 << 53) }

// hit returns true with probability p.
func (k key) hit(purpose uint64, p float64) bool { return p > 0 && k.float(purpose) < p }

// exponential returns an exponentially distributed duration with the given mean.
func (k key) exponential(purpose uint64, mean time.Duration) time.Duration {
	if mean == 0 {
		return 0
	}
	return time.Duration(-math.Log(1-k.float(purpose)) * float64(mean))
}
