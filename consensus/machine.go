package consensus

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// machine implements raft.FSM for a Replica, on top of rollout.State.
type machine Replica

// Apply implements raft.FSM. It returns the error of a rejected decision, or nil.
func (m *machine) Apply(l *raft.Log) any {
	r := (*Replica)(m)
	async.Signal(r.wakeNotice)
	next := r.State().Clone()
	err := next.ApplyLog(l.Index, l.Data)
	switch {
	case errors.Is(err, rollout.ErrTooNew):
		r.fail(err)
		return err
	case errors.Is(err, rollout.ErrApplied):
		return err
	}
	r.state.Store(next)
	var ask bool
	r.updateTally(func(t *tally) (err error) {
		ask, err = t.apply(next, l.Index)
		return err
	})
	if ask {
		async.Signal(r.wakeSign)
	}
	if err != nil {
		r.log.Info("decision refused", "index", l.Index, "err", err)
	} else if r.cfg.Applied != nil {
		r.cfg.Applied(l.Index, l.Data)
	}
	async.Signal(r.wakeCompact)
	async.Signal(r.changed)
	return err
}

// Snapshot implements raft.FSM.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	r := (*Replica)(m)
	s := r.State()
	r.mu.Lock()
	newest, chain := r.tally.ledger.Newest(), r.tally.ledger.Chain()
	r.mu.Unlock()
	if newest.Certificate == nil || s.Index != s.OrderIndex || s.Statement() != newest.Certificate.Statement {
		return nil, fmt.Errorf("%w: the state is at index %d, but the newest certificate is for %s", ErrNotCertified, s.Index, newest.Order.Pointer())
	}
	return encodedSnapshot(canonical.Encode(snapshot{Format: SnapshotFormat, Proof: newProof(chain, newest), State: s.Encode()})), nil
}

// Restore implements raft.FSM. It leaves the state unchanged if the snapshot is not certified.
func (m *machine) Restore(from io.ReadCloser) error {
	r := (*Replica)(m)
	data, err := io.ReadAll(io.LimitReader(from, int64(MaxSnapshotBytes)+1))
	if err = errors.Join(err, from.Close()); err != nil {
		return err
	}
	s, l, err := openSnapshot(data, r.knownLedger)
	if err != nil {
		return err
	}
	r.updateTally(func(t *tally) error { return t.reset(s, l) })
	r.state.Store(s)
	r.lastSnapshot.Store(s.Index)
	r.restored.Store(s.Index)
	async.Signal(r.wakeSave)
	async.Signal(r.changed)
	return nil
}

// updateTally calls f with the locked tally, then assembles any new certificates.
func (r *Replica) updateTally(f func(*tally) error) {
	r.mu.Lock()
	accused := len(r.tally.evidence)
	before := r.tally.newest()
	err := f(r.tally)
	if err == nil {
		err = r.tally.certify()
	}
	moved := r.tally.newest() != before
	evidence := r.tally.evidence[accused:]
	r.mu.Unlock()
	for _, e := range evidence {
		r.log.Error("a voter signed two different swarm states for the same index", "member", e.Voter.Member, "index", e.A.Statement.Index, "evidence", e.String())
	}
	if err != nil {
		r.fail(err)
	}
	if moved {
		async.Signal(r.wakeSave)
		async.Signal(r.wakeDeliver)
	}
}

// isVoter reports whether k may send Raft RPCs, which requires a seat in the certified electorate. A
// replaced sole voter keeps that right until Raft has removed it. Its log may be longer than that of its
// successor, and it must then win an election. The exception also admits a member that a sole voter is
// adding, whose Raft vote that voter already needs.
func (r *Replica) isVoter(k envelope.Key) bool {
	r.mu.Lock()
	e := r.tally.ledger.Electorate()
	seated, sole := e.Seat(k) >= 0, len(e.Voters) == 1
	r.mu.Unlock()
	return seated || sole && slices.ContainsFunc(r.Unseated(), func(v order.Voter) bool { return v.Key == k })
}

// AddSignature accepts a signature sent by the voter given as from. That voter may be relaying
// another voter's signature. AddSignature returns ErrStranger for a non-voter, order.ErrUncertified
// for a bad signature, and order.ErrInvalid for another swarm or generation. None of these errors
// is worth retrying.
//
// A signature on an older order is not stored. Instead, this replica sends the certificates that
// the sender lacks.
func (r *Replica) AddSignature(from envelope.Key, s SignedStatement) error {
	g := &r.cfg.Genesis.Order
	if s.Statement.Swarm != g.Swarm || s.Statement.Generation != g.Generation || s.Statement.Index == 0 {
		return fmt.Errorf("%w: a signature is for the wrong swarm, generation or index (swarm %q, generation %d, index %d)", order.ErrInvalid, s.Statement.Swarm, s.Statement.Generation, s.Statement.Index)
	}
	if s.Ahead {
		return r.recordObjection(from, s)
	}
	r.mu.Lock()
	_, sender := r.tally.voter(from)
	_, signer := r.tally.voter(s.Signature.Key)
	newest := r.tally.newest()
	if f := r.tally.former(); f != nil && f.Seat(from) >= 0 && s.Statement.Index <= newest {
		sender, signer = true, signer || s.Signature.Key == from // a removed voter may request the certificate of its removal
	}
	r.mu.Unlock()
	if !sender || !signer {
		return fmt.Errorf("%w: a signature by key %s was sent by key %s", ErrStranger, s.Signature.Key.Short(), from.Short())
	}
	if !s.Statement.Verify(s.Signature) {
		return fmt.Errorf("%w: invalid signature by key %s", order.ErrUncertified, s.Signature.Key.Short())
	}
	known := true
	if s.Statement.Index >= newest {
		r.updateTally(func(t *tally) error {
			added, err := t.add(s)
			known = !added
			return err
		})
	}
	if known && s.Signature.Key == from && s.Certified < newest {
		r.mu.Lock()
		r.lackCertificate[from] = s.Certified
		r.mu.Unlock()
		async.Signal(r.wakeDeliver)
	}
	return nil
}

// AddCertified accepts a certified order that the node received outside Raft. The caller must first
// add the orders that changed the voters, oldest first. A voter needs this method if the other
// voters were replaced while it was offline. It would otherwise not know the new voters, and would
// reject all their connections. Errors are those of order.Ledger.Accept, except that ErrOld is
// ignored.
func (r *Replica) AddCertified(p order.Proven) error {
	if p.Order == nil || p.Certificate == nil {
		return fmt.Errorf("%w: no certificate", order.ErrUncertified)
	}
	var result error
	r.updateTally(func(t *tally) error {
		if result = t.countCertificate(p.Certificate); result == nil {
			result = t.learn(p)
		}
		if errors.Is(result, ErrDiverged) || errors.Is(result, order.ErrFork) {
			return result
		}
		return nil
	})
	if nothingNew(result) {
		return nil
	}
	return result
}
