package order

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// MaxChain bounds the voter changes that a Ledger follows at once. A robot that is further behind
// catches up in several steps.
const MaxChain = 64

// A Ledger holds the orders that one robot has verified. It only moves forward. It does no I/O and
// is not safe for concurrent use. Its owner must save Newest and Chain before acting on them, and
// restores them with NewLedger and Accept.
type Ledger struct {
	genesis *Genesis
	digest  manifest.Digest // of the genesis envelope
	newest  Proven
	chain   []Proven // orders that changed the electorate, oldest first
}

// NewLedger starts at a verified genesis; e is its envelope.
func NewLedger(g *Genesis, e *envelope.Envelope) *Ledger {
	return &Ledger{genesis: g, digest: e.Digest(), newest: Proven{Order: &g.Order}}
}

// WithChain returns a new ledger of the same generation that has followed the given voter changes,
// oldest first. It checks that they are consecutive, but verifies no signatures: a Ledger must have
// accepted them before.
func (l *Ledger) WithChain(chain []Proven) (*Ledger, error) {
	next := &Ledger{genesis: l.genesis, digest: l.digest, newest: Proven{Order: &l.genesis.Order}, chain: slices.Clip(chain)}
	for i, p := range chain {
		if p.Certificate == nil || p.Order.Electorate.Version != next.newest.Order.Electorate.Version+1 || i == 0 && p.Order.Parent != l.digest {
			return nil, fmt.Errorf("%w: %s is not the next change of voters", ErrUncertified, p.Order.Pointer())
		}
		next.newest = p
	}
	return next, nil
}

// ChangesAfter returns the part of a Ledger's chain that follows the given version of the
// electorate.
func ChangesAfter(chain []Proven, version uint32) []Proven {
	return chain[min(uint64(max(version, 1)-1), uint64(len(chain))):] // the first change creates version 2
}

// Newest returns the newest verified order.
func (l *Ledger) Newest() Proven { return l.newest }

// Chain returns this generation's orders that changed the electorate, oldest first. Another robot
// needs them to verify Newest from the genesis.
func (l *Ledger) Chain() []Proven { return l.chain }

// Genesis returns the start of the ledger's generation.
func (l *Ledger) Genesis() *Genesis { return l.genesis }

// GenesisDigest returns the digest of the genesis envelope. Orders of the generation's first voter
// set have this digest as their Parent.
func (l *Ledger) GenesisDigest() manifest.Digest { return l.digest }

// electorateAfter returns the voters after the first n changes, and the Parent that their orders
// must have.
func (l *Ledger) electorateAfter(n int) (*Electorate, manifest.Digest) {
	if n == 0 {
		return &l.genesis.Order.Electorate, l.digest
	}
	o := l.chain[n-1].Order
	return &o.Electorate, o.Digest()
}

// Electorate returns the current voters.
func (l *Ledger) Electorate() *Electorate {
	e, _ := l.electorateAfter(len(l.chain))
	return e
}

// Accept verifies and stores a newer order. An order that changes the electorate needs quorums of
// both the old and the new voters. Accepting the newest order again returns nil.
//
// It returns ErrOld for an older order, and ErrFork if one index has two certified orders. ErrFork
// is returned only if a quorum has signed the conflicting order. ErrUncertified means that the
// signatures are insufficient; the caller should then request the Chain from a peer.
func (l *Ledger) Accept(p Proven) error {
	o := p.Order
	if o.Swarm != l.newest.Order.Swarm || o.Generation != l.newest.Order.Generation {
		return fmt.Errorf("%w: the state belongs to swarm %s (at %s), but this node is in swarm %s (at %s)", ErrInvalid, o.Swarm, o.Pointer(), l.newest.Order.Swarm, l.newest.Order.Pointer())
	}
	if p.Certificate == nil {
		return fmt.Errorf("%w: no certificate", ErrUncertified)
	}
	if err := p.checkMatch(); err != nil {
		return err
	}
	change, err := l.follows(p)
	if err != nil {
		return err
	}
	return l.advance(p, change)
}

// follows verifies that the required voters certified p, and reports whether p changes the
// electorate.
func (l *Ledger) follows(p Proven) (change bool, err error) {
	o := p.Order
	e, parent := l.electorateAfter(len(l.chain))
	switch {
	case o.Electorate.Version < e.Version:
		return false, fmt.Errorf("%w: %s has voter list version %d, but the current version is %d", ErrOld, o.Pointer(), o.Electorate.Version, e.Version)
	case o.Electorate.Version > e.Version+1:
		return false, fmt.Errorf("%w: %s has voter list version %d, but this node has only version %d", ErrUncertified, o.Pointer(), o.Electorate.Version, e.Version)
	case !p.Certificate.By(e):
		return false, l.uncertified(p)
	case o.Electorate.Version == e.Version+1:
		if !p.Certificate.By(&o.Electorate) {
			return false, fmt.Errorf("%w: %s is not signed by a quorum of its new voters", ErrUncertified, o.Pointer())
		}
		if o.Parent != parent { // a later order, signed by quorums of both electorates
			return false, fmt.Errorf("%w: %s follows a change of voters that this node has not received", ErrUncertified, o.Pointer())
		}
		return true, nil
	case !slices.Equal(o.Electorate.Voters, e.Voters):
		return false, fmt.Errorf("%w: %s names different voters for voter list %d", ErrFork, o.Pointer(), e.Version)
	case o.Parent != parent && o.Digest() != parent:
		return false, fmt.Errorf("%w: %s follows a different history of voters", ErrFork, o.Pointer())
	}
	return false, nil
}

// uncertified returns the error for an order that the current voters did not certify. If the
// previous voters certified the order, the error is ErrFork, because those voters have then
// certified two different voter changes.
func (l *Ledger) uncertified(p Proven) error {
	o, n := p.Order, len(l.chain)
	if e, _ := l.electorateAfter(n); n > 0 && o.Electorate.Version == e.Version {
		old, parent := l.electorateAfter(n - 1)
		if o.Parent == parent && p.Certificate.By(old) {
			return fmt.Errorf("%w: %s conflicts with a known change of voters", ErrFork, o.Pointer())
		}
	}
	return fmt.Errorf("%w: %s", ErrUncertified, o.Pointer())
}

func (l *Ledger) advance(p Proven, change bool) error {
	now := l.newest.Order.Pointer()
	switch at := p.Order.Pointer(); {
	case at == now:
		if p.Order.Digest() != l.newest.Order.Digest() {
			return fmt.Errorf("%w: %s", ErrFork, at)
		}
		return nil
	case at.Before(now):
		return fmt.Errorf("%w: %s (the newest is %s)", ErrOld, at, now)
	}
	l.newest = p
	if change {
		l.chain = append(l.chain, p)
	}
	return nil
}
