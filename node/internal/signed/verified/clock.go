package verified

import (
	"errors"
	"fmt"
	"time"
)

// ErrClock is returned when an operator's node refuses to sign because its clock is implausible.
// Set the clock, or confirm the date by renewing the trust metadata.
var ErrClock = errors.New("node: this machine's clock appears to be wrong")

// MaxIdleTime is the longest time that a swarm is assumed to be idle. A clock that is further ahead
// of the last signed time needs a user's confirmation.
const MaxIdleTime = 366 * 24 * time.Hour

// CheckClock returns an error if the local clock is more than MaxIdleTime ahead of the newest time
// in the swarm's signed documents. If this node signed a document with such a wrong time, robots
// without a reliable clock would adopt that time.
func (v *View) CheckClock() error {
	now, known := time.Now(), v.TimeFloor()
	if known.IsZero() || now.Sub(known) <= MaxIdleTime {
		return nil
	}
	return fmt.Errorf("%w: the clock shows %s, but the swarm's newest signed document is dated %s", ErrClock, now.Format(time.DateOnly), known.Format(time.DateOnly))
}
