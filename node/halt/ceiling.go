package halt

import (
	"math"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

// Counters are the time, so a thief can sign one that no other follows. When his key is taken out, his token
// counts as one of that moment: what it says stays, tokens from before do not undo it, and the next one does.

// Keys are those that count, as a trust.Set knows them.
type Keys interface {
	Roles() order.Roles
	// TakenOut is since when the signatures on e have not counted.
	TakenOut(e *envelope.Envelope) (root uint64, at time.Time)
}

// Ceiling is the highest counter that a token can have which was verified once. While its signatures count, and
// for no token at all, that is the highest there is.
func Ceiling(sealed []byte, swarm string, keys Keys) uint64 {
	e, err := envelope.Decode(sealed, envelope.Halt)
	if err != nil {
		return math.MaxUint64
	}
	if _, err := Open(sealed, swarm, keys.Roles()); err == nil {
		return math.MaxUint64
	}
	_, at := keys.TakenOut(e)
	return CounterAt(at.Add(time.Second)) // dates are cut to whole seconds
}

// CounterAt is the counter of a token that is signed at this time.
func CounterAt(at time.Time) uint64 {
	return uint64(max(at.Sub(time.Unix(0, 0)), 1)) // Sub stops at the year 2262
}

// Lower brings the counter down to a Ceiling. The token proves nothing to others any more, and is not handed on.
// What could not be written down holds until the next Load.
func (f *File) Lower(ceiling uint64) error {
	if f.now.Token.Counter <= ceiling {
		return nil
	}
	f.now.Token.Counter, f.now.Sealed = ceiling, []byte{}
	return durable.WriteVital(f.path, canonical.Encode(f.now), 0o600)
}
