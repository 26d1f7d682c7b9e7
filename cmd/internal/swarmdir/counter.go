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

// Freezes, unfreezes and rollout commands carry a counter, and the highest counter wins. The
// counter is based on the time, but also on the counters already used, because the clocks of
// laptops that share a key may differ.

// NextCounter returns and saves the counter for the next message of the given kind. The counter is
// the current time in Unix nanoseconds. If necessary, it is raised above the parameter known and
// above the last counter that this directory saved for that kind. An unreadable counter file is
// ignored, because it must not prevent the user from freezing updates. The counter is usable even
// if the error is not nil.
func (h Dir) NextCounter(kind string, known uint64) (uint64, error) {
	path := h.Path("keys", kind+".counter")
	var last uint64
	if data, err := os.ReadFile(path); err == nil {
		if n, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64); err == nil && n <= math.MaxInt64 { // a larger value is no timestamp; it followed a counter signed with a stolen key
			last = n
		}
	}
	n := CounterAbove(last, known)
	return n, safefile.Write(path, fmt.Appendf(nil, "%d\n", n), 0o600)
}

// CounterAbove returns a counter that is higher than all used counters. This is the current time in
// Unix nanoseconds or the highest used counter plus one, whichever is larger.
func CounterAbove(used ...uint64) uint64 {
	n := uint64(max(time.Now().UnixNano(), 1)) // negative after 2262
	for _, u := range used {
		if u >= n && u+1 > u {
			n = u + 1
		}
	}
	return n
}
