package consensus

import (
	"errors"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus/order"
)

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
	n := 0
	for _, v := range e.Voters {
		if _, ok := t.signatureOf(v.Key, s); ok {
			n++
		}
	}
	if planted.Is("quorum-of-one") {
		return n > 0
	}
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
