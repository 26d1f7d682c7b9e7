package admin

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// A key rotation continues the swarm's counters. An attacker may have signed values so high that
// they cannot be incremented, and those counters restart. Builds that never accept a lower counter
// still accept all other key rotations.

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
var errCounterExhausted = fmt.Errorf("%w: an operator's key has signed the highest number that there is, as only a thief would; "+
	"who holds that key: starling key rotate operator --stolen", model.ErrRequest)

// nextCounter returns the value after n for a counter whose maximum is limit. void means that the
// signer of n is not valid under the given root version. A void counter above half of limit
// restarts.
func nextCounter(n, limit uint64, void bool, root uint64) (uint64, error) {
	switch {
	case void && n > limit/2:
		return root * rootStride, nil
	case n == limit:
		return 0, errCounterExhausted
	}
	return n + 1, nil
}

// nextHaltCounter returns the counter for signing the freeze token of v again, after its key has
// become invalid.
func nextHaltCounter(v *verified.View, counter uint64, stolen bool) uint64 {
	if counter > math.MaxInt64 || stolen && counter > halt.CounterAt(time.Now().Add(maxHaltAhead)) {
		return max(halt.CounterAt(time.Now()), halt.Ceiling(v.SealedHalt, v.Swarm, v.Trust)+1)
	}
	return counter + 1
}

// resetHostileValues removes values from a genesis that an attacker may have set and that no
// rollout could repair. Those are an unsupported feature level, components that the owners never
// signed, and a security floor above all their releases.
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
