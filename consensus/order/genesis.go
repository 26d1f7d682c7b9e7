package order

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// GenesisFormat is the newest genesis format this build reads and writes.
const GenesisFormat = 1

// A Genesis is the document that starts a generation, which is one continuous history of the
// replicated log. It holds the founding voters and a complete order, whose Index is 0. It is signed
// by the keys of the genesis role.
type Genesis struct {
	Format uint  `cbor:"0,keyasint"`
	Order  Order `cbor:"1,keyasint"`
	// After is the previous generation's newest order that the operator knew of. It is zero in the
	// first generation.
	After  Pointer `cbor:"2,keyasint"`
	Reason string  `cbor:"3,keyasint"`
	// Roles are the generation's initial signing keys. Publishing new trust metadata changes them.
	Roles Roles `cbor:"4,keyasint"`
	// Counters are the highest intent counters known, by key.
	Counters []Counter `cbor:"5,keyasint"`
}

// Roles lists the keys for each signing role, as delegated by the trust root.
type Roles struct {
	Plan       envelope.Keys `cbor:"0,keyasint" json:"plan"` // plans, intents, publishing
	Roster     envelope.Keys `cbor:"1,keyasint" json:"roster"`
	Genesis    envelope.Keys `cbor:"2,keyasint" json:"genesis"`
	Report     envelope.Keys `cbor:"3,keyasint" json:"report"`      // sim and hil
	Estop      envelope.Keys `cbor:"4,keyasint" json:"estop"`       // freezes updates
	EstopClear envelope.Keys `cbor:"5,keyasint" json:"estop_clear"` // ends a freeze
}

// Check returns an error, wrapping ErrInvalid, for the first role with an invalid key set.
func (r *Roles) Check() error {
	for _, role := range []struct {
		name string
		envelope.Keys
	}{{"plan", r.Plan}, {"roster", r.Roster}, {"genesis", r.Genesis}, {"report", r.Report}, {"estop", r.Estop}, {"estop_clear", r.EstopClear}} {
		if err := role.Check(); err != nil {
			return fmt.Errorf("%w: role %s: %v", ErrInvalid, role.name, err)
		}
	}
	return nil
}

// A Counter is the sequence number of the last intent (a signed operator command) that a key has
// signed.
type Counter struct {
	_     struct{} `cbor:",toarray"`
	Key   envelope.Key
	Value uint64
}

// MaxCounters bounds the operator keys whose intent counters are tracked.
const MaxCounters = 16

// Seal puts g into an unsigned envelope.
func (g *Genesis) Seal() *envelope.Envelope {
	return envelope.New(envelope.Genesis, GenesisFormat, envelope.SwarmScope(g.Order.Swarm), g)
}

// OpenGenesis parses a genesis, and verifies that it belongs to the given swarm and is signed by
// the given keys.
func OpenGenesis(data []byte, swarm string, keys envelope.Keys) (*Genesis, *envelope.Envelope, error) {
	e, err := envelope.Decode(data, envelope.Genesis)
	if err != nil {
		return nil, nil, err
	}
	if err := e.Verify(envelope.SwarmScope(swarm), keys); err != nil {
		return nil, nil, err
	}
	var g Genesis
	if err := e.Open(GenesisFormat, &g); err != nil {
		return nil, nil, err
	}
	if g.Format != GenesisFormat || g.Order.Swarm != swarm || g.Order.Index != 0 || g.Order.Electorate.Version != 1 || !g.Order.Parent.IsZero() || len(g.Reason) > MaxReasonBytes || len(g.Counters) > MaxCounters {
		return nil, nil, fmt.Errorf("%w: malformed bootstrap document (swarm %q, index %d)", ErrInvalid, g.Order.Swarm, g.Order.Index)
	}
	if err := errors.Join(g.Order.Check(), g.Roles.Check()); err != nil {
		return nil, nil, err
	}
	return &g, e, nil
}
