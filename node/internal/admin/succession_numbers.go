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

// A succession counts on from what the swarm goes by, and a thief may have signed that with numbers which
// cannot be followed. Those begin again. Builds that never go back follow all other successions.

const (
	// rootStride is where numbers begin again, times the version of the root: above what a swarm counts to by
	// itself, so that robots which never heard the thief go on as ever, and another place after each theft.
	rootStride = 1_000_000
	// haltLead is how far a halt's counter may be ahead of the clock and pass for honest. A stick's is a year.
	haltLead = 10 * verified.MaxIdleTime
)

// errLastNumber is for a number that cannot rise, and whose key counts.
var errLastNumber = fmt.Errorf("%w: an operator's key has signed the highest number that there is, as only a thief would; "+
	"who holds that key: starling key rotate operator --stolen", model.ErrRequest)

// following is the number after n, of which most is the highest. void says that who signed n counts no more under root.
func following(n, most uint64, void bool, root uint64) (uint64, error) {
	switch {
	case void && n > most/2:
		return root * rootStride, nil
	case n == most:
		return 0, errLastNumber
	}
	return n + 1, nil
}

// followingHalt is the counter with which the token of v is said again, when its key counts no more.
func followingHalt(v *verified.View, counter uint64, stolen bool) uint64 {
	if counter > math.MaxInt64 || stolen && counter > halt.CounterAt(time.Now().Add(haltLead)) {
		return max(halt.CounterAt(time.Now()), halt.Ceiling(v.SealedHalt, v.Swarm, v.Trust)+1)
	}
	return counter + 1
}

// disarm takes out of a new start what a thief's may have handed on, and no rollout could mend: a feature level that
// nobody reads, components that the owners never signed, and a security floor above all their releases.
func disarm(o *order.Order, v *verified.View) {
	o.Level, o.Halt = min(o.Level, order.Level), v.HaltCounter
	newest := map[string]uint64{}
	for _, l := range v.Trust.Releases() { // by component, then counter
		newest[l.Component] = l.Ref.Counter
	}
	o.Components = slices.DeleteFunc(slices.Clone(o.Components), func(c order.Component) bool { return newest[c.Name] == 0 })
	for i := range o.Components {
		c := &o.Components[i]
		c.Floor = min(c.Floor, newest[c.Name])
	}
}
