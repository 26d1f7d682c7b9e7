package main

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"time"
)

// Whatever stops, clears or steers a swarm carries a counter, and the highest wins. It is
// the time, but never the time alone: laptops that share a key have clocks that differ.

// nextCounter is a number above all that this home has used and above known, the highest
// that the swarm is known to have: the time, if that is higher. A file that cannot be read
// says nothing, and must not be what keeps somebody from stopping the swarm.
func (h home) nextCounter(kind string, known uint64) (uint64, error) {
	path := h.path("keys", kind+".counter")
	var last uint64
	if data, err := os.ReadFile(path); err == nil {
		if n, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64); err == nil && n <= math.MaxInt64 { // no clock gives more: it followed a thief's
			last = n
		}
	}
	n := above(last, known)
	return n, writeFile(path, fmt.Appendf(nil, "%d\n", n), 0o600)
}

// above is the time in nanoseconds, or one more than the highest of used.
func above(used ...uint64) uint64 {
	n := uint64(max(time.Now().UnixNano(), 1)) // negative after 2262
	for _, u := range used {
		if u >= n && u+1 > u {
			n = u + 1
		}
	}
	return n
}
