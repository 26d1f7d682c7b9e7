package swarmdir

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/safefile"
)

// Whatever stops, clears or steers a swarm carries a counter, and the highest wins. It is
// the time, but never the time alone: laptops that share a key have clocks that differ.

// NextCounter returns a counter above known and above all that this directory has used for a kind
// of message, or the current time if that is higher. It ignores an unreadable counter file, which
// must not prevent a freeze. The counter is usable even if the error is not nil.
func (h Dir) NextCounter(kind string, known uint64) (uint64, error) {
	path := h.Path("keys", kind+".counter")
	var last uint64
	if data, err := os.ReadFile(path); err == nil {
		if n, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64); err == nil && n <= math.MaxInt64 { // no clock gives more: it followed a thief's
			last = n
		}
	}
	n := CounterAbove(last, known)
	return n, safefile.Write(path, fmt.Appendf(nil, "%d\n", n), 0o600)
}

// CounterAbove returns the time in Unix nanoseconds, or one more than the highest used counter if
// that is higher.
func CounterAbove(used ...uint64) uint64 {
	n := uint64(max(time.Now().UnixNano(), 1)) // negative after 2262
	for _, u := range used {
		if u >= n && u+1 > u {
			n = u + 1
		}
	}
	return n
}
