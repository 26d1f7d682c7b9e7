package admin

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// A key rotation normally increments the swarm's counters. However, an attacker with a stolen key
// may have signed a value so high that it cannot be incremented. Such a counter is reset to a lower
// value. Builds that never accept a lower counter reject such a rotation, but still accept all
// other key rotations.

const (
	// rootStride, multiplied by the root version, is the value at which a counter restarts. It is
	// higher than a swarm reaches in normal use, so robots that never saw the attacker's values
	// continue normally. It also differs after each rotation.
	rootStride = 1_000_000
	// maxHaltAhead is how far a freeze token's counter may be ahead of the clock and still be
	// plausible. A token on a USB stick is a year ahead.
	maxHaltAhead = 10 * verified.MaxIdleTime
)

// errCounterExhausted means that a key that is still valid has signed a counter's maximum value.
var errCounterExhausted = fmt.Errorf("%w: an operator key has set a sequence number to its maximum value, so the key was probably stolen; "+
	"the key's holder must run: starling key rotate operator --stolen", model.ErrRequest)

// nextCounter returns the next value of a counter whose current value is n and whose maximum is
// limit. The next value is normally n+1. The parameter root is the version of the trust root. The
// parameter void is true if the key that signed n is not valid under that trust root. If void is
// true and n is above half of limit, an attacker may have chosen n, so the counter is reset to
// root*rootStride.
func nextCounter(n, limit uint64, void bool, root uint64) (uint64, error) {
	switch {
	case void && n > limit/2:
		return root * rootStride, nil
	case n == limit:
		return 0, errCounterExhausted
	}
	return n + 1, nil
}

// nextHaltCounter returns the counter for a re-signed freeze token. The token in v must be signed
// again when its signing key has become invalid. The result is normally counter+1. If counter is
// implausibly high, the result is based on the current time instead.
func nextHaltCounter(v *verified.View, counter uint64, stolen bool) uint64 {
	if counter > math.MaxInt64 || stolen && counter > halt.CounterAt(time.Now().Add(maxHaltAhead)) {
		return max(halt.CounterAt(time.Now()), halt.Ceiling(v.SealedHalt, v.Swarm, v.Trust)+1)
	}
	return counter + 1
}

// resetHostileValues corrects values in a new generation's initial state that an attacker may have
// set and that no rollout could repair. It lowers an unsupported feature level and removes
// components that the owners never signed. It also lowers a security floor (the lowest release
// counter that may run) that is above the counter of every signed release.
func resetHostileValues(o *order.Order, v *verified.View) {
	o.Level, o.Halt = min(o.Level, order.Level), v.HaltCounter
	newest := map[string]uint64{}
	for _, l := range v.Trust.Releases() { // sorted by component, then counter
		newest[l.Component] = l.Ref.Counter
	}
	o.Components = slices.DeleteFunc(slices.Clone(o.Components), func(c order.Component) bool { return newest[c.Name] == 0 })
	for i := range o.Components {
		c := &o.Components[i]
		c.Floor = min(c.Floor, newest[c.Name])
	}
}
