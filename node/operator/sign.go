package operator

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"math"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
)

// A Keystore provides the operator's key and the counters of the messages that it signs.
type Keystore interface {
	// Signer returns the operator's Ed25519 key. It is called only when something must be signed.
	Signer() (crypto.Signer, error)
	// NextCounter returns a number greater than known and greater than any it has returned for this
	// kind of message ("intent", or "halt" for freezes). To prevent replays, the swarm rejects a
	// counter that is not the highest so far. Implementations should return the time in Unix
	// nanoseconds if that is greater, so that machines that share a key rarely conflict.
	NextCounter(kind string, known uint64) (uint64, error)
}

// StaticKey returns a Keystore that signs with key, and keeps its counter in memory.
func StaticKey(key crypto.Signer) Keystore { return &staticKey{key: key} }

type staticKey struct {
	key     crypto.Signer
	counter uint64
}

// Signer implements Keystore.
func (k *staticKey) Signer() (crypto.Signer, error) { return k.key, nil }

// NextCounter implements Keystore.
func (k *staticKey) NextCounter(_ string, known uint64) (uint64, error) {
	k.counter = max(uint64(max(time.Now().UnixNano(), 0)), k.counter+1, known+1)
	return k.counter, nil
}

// signer returns the operator's key.
func (v *Operator) signer() (crypto.Signer, error) {
	if v.Keys == nil {
		return nil, errors.New("operator: cannot sign without a Keystore")
	}
	return v.Keys.Signer()
}

// signEnvelope signs e and returns its encoding.
func signEnvelope(e *envelope.Envelope, key crypto.Signer) ([]byte, error) {
	if err := e.SignWith(key); err != nil {
		return nil, err
	}
	return e.Encode(), nil
}

// signWithCounter builds a message for the next counter value with the function seal, signs the
// message, and passes it to the function send. If another machine has used a higher counter, it
// retries with a counter above that value.
func (v *Operator) signWithCounter(kind string, seal func(counter uint64) *envelope.Envelope, send func(signed []byte) error) error {
	key, err := v.signer()
	if err != nil {
		return err
	}
	var known uint64
	for try := 1; ; try++ {
		n, err := v.Keys.NextCounter(kind, known)
		if err != nil {
			return err
		}
		signed, err := signEnvelope(seal(n), key)
		if err != nil {
			return err
		}
		err = send(signed)
		higher, old := StaleCounter(err, n)
		if !old || try == counterTries {
			return err
		}
		if higher == math.MaxUint64 {
			return ErrCounterExhausted
		}
		if known = higher; known > halt.CounterAt(time.Now().Add(10*node.LongestRest)) {
			v.warn("an earlier command was signed with a date years in the future: either a clock is wrong or an operator key was stolen")
			v.notify("hint: if the key was stolen, run: starling key rotate operator --stolen")
		}
	}
}

// Submit signs an intent, which is an operator's command for a rollout, and returns when the voters
// have accepted it. It fills in the swarm, the format and the counter. Unlike Pause, Resume and
// Rollback, it does not validate the command first.
func (v *Operator) Submit(ctx context.Context, in rollout.Intent) error {
	return v.signIntent(in, func(signed []byte) error { return v.proposeIntent(ctx, signed) })
}

func (v *Operator) proposeIntent(ctx context.Context, signed []byte) error {
	_, err := v.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: signed})
	return err
}

// signIntent signs an intent with the next counter and passes it to send; see signWithCounter.
func (v *Operator) signIntent(in rollout.Intent, send func(signed []byte) error) error {
	if err := checkReason(in.Reason, rollout.MaxIntentReason); err != nil {
		return err
	}
	in.Swarm, in.Format = v.Status.Swarm, cmp.Or(in.Format, rollout.IntentFormat)
	return v.signWithCounter("intent", func(counter uint64) *envelope.Envelope {
		in.Counter = counter
		return in.Seal()
	}, send)
}

// checkReason rejects a reason that members would refuse. Sealing a much longer one would panic.
func checkReason(reason string, limit int) error {
	if len(reason) > limit {
		return problem(api.Usage, "shorten --reason", "nothing was changed: the reason has %d bytes, the limit is %d", len(reason), limit)
	}
	return nil
}

// ErrCounterExhausted means that a message with the highest possible counter has been signed. The
// key must be rotated before it can sign again.
var ErrCounterExhausted = problem(api.Refused, "if the stolen key is yours, run: starling key rotate operator --stolen; otherwise run: starling operator rm NAME --stolen",
	"nothing was changed: an earlier command was signed with the highest possible counter, which indicates a stolen operator key")

// counterTries is the maximum number of attempts to sign a message with a higher counter. It allows
// for several laptops that send commands at the same time.
const counterTries = 4

// StaleCounter reports whether err rejects a message because its counter was not the highest, and
// returns the highest counter that the swarm knows.
func StaleCounter(err error, counter uint64) (uint64, bool) {
	c := cause.Of(err)
	if c.Code != cause.CounterUsed && c.Code != cause.FreezeOutdated {
		return 0, false
	}
	return cmp.Or(c.Counter, counter), true // without a Counter, another machine used the same one concurrently
}
