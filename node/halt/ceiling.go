package halt

import (
	"math"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

// Counters are timestamps, so an attacker with a stolen key can sign a counter that no later token
// can exceed. When the key is revoked, its token's counter is lowered to the time of revocation.
// The token stays in effect and older tokens cannot override it, but the next token can.

// Keys provides the currently valid keys. *trust.Set implements it.
type Keys interface {
	Roles() order.Roles
	// TakenOut reports when the signatures on e were revoked.
	TakenOut(e *envelope.Envelope) (root uint64, at time.Time)
}

// Ceiling returns the highest counter that a stored token may keep. The parameter sealed is the
// token's signed envelope. If the token's signing key has been revoked, the ceiling is the counter
// for the time of the revocation (see CounterAt). If the token's signatures are still valid, or if
// there is no token, Ceiling returns math.MaxUint64.
func Ceiling(sealed []byte, swarm string, keys Keys) uint64 {
	e, err := envelope.Decode(sealed, envelope.Halt)
	if err != nil {
		return math.MaxUint64
	}
	if _, err := Open(sealed, swarm, keys.Roles()); err == nil {
		return math.MaxUint64
	}
	_, at := keys.TakenOut(e)
	return CounterAt(at.Add(time.Second)) // signing times are truncated to whole seconds
}

// CounterAt returns the counter for a token signed at the given time.
func CounterAt(at time.Time) uint64 {
	return uint64(max(at.Sub(time.Unix(0, 0)), 1)) // Sub saturates in the year 2262
}

// Lower limits the stored token's counter to ceiling, which is a result of Ceiling. If Lower
// reduces the counter, it also discards the token's signed envelope, because peers would reject
// that envelope. If the file cannot be written, the change lasts only until the next Load.
func (f *File) Lower(ceiling uint64) error {
	if f.current.Token.Counter <= ceiling {
		return nil
	}
	f.current.Token.Counter, f.current.Sealed = ceiling, []byte{}
	return durable.WriteVital(f.path, canonical.Encode(f.current), 0o600)
}
