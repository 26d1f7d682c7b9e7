package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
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

// raced reports whether a counter is more than ten years ahead of the clock.
func raced(counter uint64) bool { return counter > halt.CounterAt(time.Now().Add(10*longestRest)) }

func errLastCounter() error {
	return problem(api.Refused, "if that key is yours: starling key rotate operator --stolen; else: starling operator rm NAME --stolen",
		"nothing has changed: somebody has signed the highest number that there is, as only a thief would")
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

// counterTries is how often a word is signed again with a higher counter: once for each of
// several laptops that say something at the same moment.
const counterTries = 4

// signWithCounter has say sign a word with a counter and bring it to the swarm. What is refused
// because another laptop has used a higher one is said again above that. A disk that keeps no
// counter keeps nobody from stopping the swarm.
func (c *cli) signWithCounter(h home, kind string, say func(counter uint64) error) error {
	var known uint64
	for try := 1; ; try++ {
		n, err := h.nextCounter(kind, known)
		if err != nil {
			c.note("warning: the counter of what this laptop signs is not kept: %v", err)
		}
		err = say(n)
		higher, old := higherCounter(err, n)
		if !old || try == counterTries {
			return err
		}
		if higher == math.MaxUint64 {
			return errLastCounter()
		}
		if known = higher; raced(known) {
			c.note("warning: somebody has signed with a date that is years ahead: a clock is wrong, or a key is stolen")
			c.note("→ after a theft, replace the key here as well: starling key rotate operator --stolen")
		}
	}
}

// highest is the counter that a refusal names. The refusals come from voters and nodes of any
// version, in words.
var highest = regexp.MustCompile(`(?:has used|known is) ([0-9]+)`)

// higherCounter reports whether err says that the counter was not above all that the swarm
// knows, and the highest of those.
func higherCounter(err error, counter uint64) (uint64, bool) {
	var p *api.Problem
	if !errors.As(err, &p) || !(strings.Contains(p.Reason, rollout.ErrReplay.Error()) || strings.Contains(p.Reason, halt.ErrOld.Error())) {
		return 0, false
	}
	if m := highest.FindStringSubmatch(p.Reason); m != nil {
		if n, err := strconv.ParseUint(m[1], 10, 64); err == nil {
			return n, true
		}
	}
	return counter, true // used by somebody else at the same moment
}
