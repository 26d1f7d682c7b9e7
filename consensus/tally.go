package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

const (
	// maxCandidates bounds the applied orders that are not certified. At the bound the oldest one
	// that does not change the electorate is dropped; a newer order supersedes it.
	maxCandidates = 64
	// maxPerVoter bounds the stored signatures per voter. At the bound the lowest index is dropped.
	// A flooding voter displaces only its own signatures, and voters resend those still needed.
	maxPerVoter = 16
	// maxEvidence bounds the stored equivocations. Later ones are dropped.
	maxEvidence = 8
)

// A candidate is an order that this replica applied and that has no certificate.
type candidate struct {
	state     *rollout.State // right after the decision; immutable
	order     *order.Order
	statement order.Statement
	change    bool // it changes the electorate
}

// A tally counts voters' signatures on orders and turns a quorum of them into a certificate. It
// does no I/O, reads no clock and is not safe for concurrent use.
//
// A signature may arrive before its order, and a newer order may supersede an older one. An order
// that changes the electorate is kept until it is certified, because no later order can be
// certified before it.
type tally struct {
	ledger     *order.Ledger
	applied    uint64                             // index of the last decision applied
	forgotten  uint64                             // candidates up to this index may have been dropped
	accepted   *rollout.State                     // newest state that is certified or that this voter signed
	certified  *rollout.State                     // newest state that is certified; nil until this replica has applied one
	candidates []candidate                        // by ascending index
	pool       map[envelope.Key][]SignedStatement // by ascending index
	evidence   []Evidence
}

func newTally(l *order.Ledger, start *rollout.State) *tally {
	return &tally{ledger: l, accepted: start, applied: start.Index, forgotten: start.Index, pool: map[envelope.Key][]SignedStatement{}}
}

// newest returns the index of the newest certified order.
func (t *tally) newest() uint64 { return t.ledger.Newest().Order.Index }

// voter looks up key k in the certified voter set, and in the voter sets that are not certified
// yet.
func (t *tally) voter(k envelope.Key) (order.Voter, bool) {
	for _, e := range t.electorates() {
		if i := e.Seat(k); i >= 0 {
			return e.Voters[i], true
		}
	}
	return order.Voter{}, false
}

// electorates returns the certified voter set, followed by the voter sets that are not certified
// yet.
func (t *tally) electorates() []*order.Electorate {
	out := []*order.Electorate{t.ledger.Electorate()}
	for i := range t.candidates {
		if t.candidates[i].change {
			out = append(out, &t.candidates[i].order.Electorate)
		}
	}
	return out
}

// former returns the electorate before the last certified change, or nil.
func (t *tally) former() *order.Electorate {
	switch chain := t.ledger.Chain(); len(chain) {
	case 0:
		return nil
	case 1:
		return &t.ledger.Genesis().Order.Electorate
	default:
		return &chain[len(chain)-2].Order.Electorate
	}
}

// apply records the state after the decision at index. It reports whether there is a new order to
// sign. It returns ErrDiverged if the voters certified something else at this index.
func (t *tally) apply(s *rollout.State, index uint64) (bool, error) {
	before := t.applied
	t.applied = index
	cert := t.ledger.Newest().Certificate
	if s.OrderIndex != index {
		if cert != nil && before < cert.Statement.Index && cert.Statement.Index <= index {
			return false, diverged(cert.Statement.Index)
		}
		return false, t.contradicted(index, nil)
	}
	c := candidate{state: s, order: s.Order(), statement: s.Statement()}
	if cert != nil && before < cert.Statement.Index && cert.Statement.Index <= index {
		if cert.Statement != c.statement {
			return false, diverged(cert.Statement.Index)
		}
		t.accepted, t.certified = s, s
	}
	if index <= t.newest() {
		return false, nil
	}
	version := t.ledger.Electorate().Version
	for _, p := range t.candidates {
		version = max(version, p.order.Electorate.Version)
	}
	c.change = c.order.Electorate.Version > version
	if len(t.candidates) == maxCandidates {
		t.forget()
	}
	t.candidates = append(t.candidates, c)
	return true, t.contradicted(index, &c.statement)
}

// forget drops the oldest uncertified order that does not change the voters. If every uncertified
// order changes the voters, it drops the oldest of them.
func (t *tally) forget() {
	i := max(0, slices.IndexFunc(t.candidates, func(c candidate) bool { return !c.change }))
	t.forgotten = max(t.forgotten, t.candidates[i].order.Index)
	t.candidates = slices.Delete(t.candidates, i, i+1)
}

// contradicted returns ErrDiverged if a quorum signed a statement at index that differs from this
// replica's statement. The argument mine is this replica's statement, or nil if the replica has no
// order at that index.
func (t *tally) contradicted(index uint64, mine *order.Statement) error {
	count := map[order.Statement]int{}
	for k, of := range t.pool {
		if t.ledger.Electorate().Seat(k) < 0 {
			continue
		}
		for _, s := range of {
			if s.Statement.Index == index && (mine == nil || s.Statement != *mine) {
				count[s.Statement]++
			}
		}
	}
	for _, n := range count {
		if n >= order.Quorum(len(t.ledger.Electorate().Voters)) {
			return diverged(index)
		}
	}
	return nil
}

func diverged(index uint64) error {
	return fmt.Errorf("%w: the voters certified a different state at index %d", ErrDiverged, index)
}

// add stores a voter's verified signature and reports whether it was new. It returns ErrDiverged if
// a quorum has now signed a statement that contradicts this replica's state.
func (t *tally) add(s SignedStatement) (bool, error) {
	k := s.Signature.Key
	of := t.pool[k]
	at, found := slices.BinarySearchFunc(of, s.Statement.Index, func(s SignedStatement, i uint64) int { return cmp.Compare(s.Statement.Index, i) })
	if found {
		if of[at].Statement != s.Statement {
			t.recordEquivocation(of[at], s)
		}
		return false, nil
	}
	t.pool[k] = slices.Insert(of, at, s)
	if len(t.pool[k]) > maxPerVoter {
		t.pool[k] = slices.Delete(t.pool[k], 0, 1)
	}
	if i := s.Statement.Index; i <= t.applied && i > max(t.newest(), t.forgotten) {
		return true, t.contradicted(i, t.ownStatement(i))
	}
	return true, nil
}

// ownStatement returns this replica's statement for the candidate at index, or nil.
func (t *tally) ownStatement(index uint64) *order.Statement {
	for i := range t.candidates {
		if t.candidates[i].order.Index == index {
			return &t.candidates[i].statement
		}
	}
	return nil
}

// recordEquivocation stores two conflicting statements from one voter as evidence.
func (t *tally) recordEquivocation(a, b SignedStatement) {
	v, _ := t.voter(a.Signature.Key)
	known := slices.ContainsFunc(t.evidence, func(e Evidence) bool {
		return e.A.Signature.Key == a.Signature.Key && e.A.Statement.Index == a.Statement.Index
	})
	if !known && len(t.evidence) < maxEvidence {
		t.evidence = append(t.evidence, Evidence{Voter: v, A: a, B: b})
	}
}

// reset restarts the tally from a snapshot's state s, which l certifies.
func (t *tally) reset(s *rollout.State, l *order.Ledger) error {
	if t.ledger.Newest().Order.Pointer().Before(l.Newest().Order.Pointer()) {
		t.ledger = l
	} else if t.newest() == l.Newest().Order.Index && t.ledger.Newest().Order.Digest() != l.Newest().Order.Digest() {
		return fmt.Errorf("%w: %s", order.ErrFork, l.Newest().Order.Pointer())
	}
	t.applied, t.forgotten, t.accepted, t.certified, t.candidates = s.Index, s.Index, s, s, nil
	return nil
}

// waiting returns the candidates that need signatures: all voter changes and the newest n.
func (t *tally) waiting(n int) []candidate {
	var out []candidate
	for i, c := range t.candidates {
		if c.change || i >= len(t.candidates)-n {
			out = append(out, c)
		}
	}
	return out
}

// signed records that this voter signed c. The state of c becomes the last accepted state, against
// which the Checker verifies later orders.
func (t *tally) signed(c candidate) {
	if c.state.Index > t.accepted.Index {
		t.accepted = c.state
	}
}

// certify assembles every certificate for which there are enough signatures. It returns errors from
// learn.
func (t *tally) certify() error {
	for {
		c, ok := t.certifiable()
		if !ok {
			return nil
		}
		if err := t.learn(order.Proven{Order: c.order, Certificate: order.NewCertificate(c.statement, t.signatures(c))}); err != nil {
			return err
		}
	}
}

// certifiable returns the newest uncertified order that has enough signatures for a certificate. It
// considers only orders whose voter set is the currently certified set or the next version of that
// set.
func (t *tally) certifiable() (candidate, bool) {
	e := t.ledger.Electorate()
	for _, c := range slices.Backward(t.candidates) {
		switch {
		case c.order.Electorate.Version > e.Version+1 || (c.order.Electorate.Version == e.Version+1 && !c.change):
			continue
		case !t.quorum(c.statement, e) || (c.change && !t.quorum(c.statement, &c.order.Electorate)):
			continue
		}
		return c, true
	}
	return candidate{}, false
}

// quorum reports whether a quorum of e has signed s.
func (t *tally) quorum(s order.Statement, e *order.Electorate) bool {
	n := lists.Count(e.Voters, func(v order.Voter) bool {
		_, signed := t.signatureOf(v.Key, s)
		return signed
	})
	return n >= order.Quorum(len(e.Voters))
}

// signatureOf returns k's signature on s.
func (t *tally) signatureOf(k envelope.Key, s order.Statement) (envelope.Signature, bool) {
	for _, have := range t.pool[k] {
		if have.Statement == s {
			return have.Signature, true
		}
	}
	return envelope.Signature{}, false
}

// signatures returns the signatures on c from the members of the currently certified voter set and
// of the voter set in c's order. The two sets differ if c changes the voters.
func (t *tally) signatures(c candidate) []envelope.Signature {
	var out []envelope.Signature
	have := map[envelope.Key]bool{}
	for _, e := range []*order.Electorate{t.ledger.Electorate(), &c.order.Electorate} {
		for _, v := range e.Voters {
			if sig, ok := t.signatureOf(v.Key, c.statement); ok && !have[v.Key] {
				have[v.Key] = true
				out = append(out, sig)
			}
		}
	}
	return out
}

// learn accepts a certified order, assembled locally or received. It returns ErrDiverged or an
// error from Ledger.Accept.
func (t *tally) learn(p order.Proven) error {
	before := t.newest()
	if err := t.ledger.Accept(p); err != nil {
		return err
	}
	at := t.newest()
	if at == before {
		return nil
	}
	i := slices.IndexFunc(t.candidates, func(c candidate) bool { return c.order.Index == at })
	same := i >= 0 && t.candidates[i].statement == p.Certificate.Statement
	if same {
		t.accepted, t.certified = t.candidates[i].state, t.candidates[i].state
	}
	t.candidates = slices.DeleteFunc(t.candidates, func(c candidate) bool { return c.order.Index <= at })
	for k, of := range t.pool {
		t.pool[k] = slices.DeleteFunc(of, func(s SignedStatement) bool { return s.Statement.Index < at })
		if _, ok := t.voter(k); !ok || len(t.pool[k]) == 0 {
			delete(t.pool, k)
		}
	}
	if at <= t.applied && at > t.forgotten && !same {
		return diverged(at)
	}
	return nil
}

// countCertificate adds the signatures of a received certificate to the signatures collected so
// far. If a voter signed the certificate but earlier sent this replica a signature on a conflicting
// statement, the conflict is detected here.
func (t *tally) countCertificate(c *order.Certificate) error {
	g := t.ledger.Newest().Order
	if s := &c.Statement; s.Swarm != g.Swarm || s.Generation != g.Generation || s.Index == 0 || s.Index < g.Index {
		return nil
	}
	for _, sig := range c.Signatures {
		if _, ok := t.voter(sig.Key); ok && c.Statement.Verify(sig) {
			if _, err := t.add(SignedStatement{Statement: c.Statement, Signature: sig}); err != nil {
				return err
			}
		}
	}
	return nil
}

// nothingNew reports whether an error from learn is nil or only means that the order is old.
func nothingNew(err error) bool { return err == nil || errors.Is(err, order.ErrOld) }
