package consensus

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

const (
	// maxRecipients bounds the voters that signatures are sent to: one old and one new electorate.
	maxRecipients = 2 * order.MaxVoters
	// maxMissing bounds the certificates sent at once to a lagging voter, oldest first. The voter
	// requests the rest later.
	maxMissing = 4
	// failuresPerDoubling is how many pushes in a row may fail before the backoff doubles. A fade
	// of a few seconds must not raise it.
	failuresPerDoubling = 3
)

// recipient is the delivery state for one voter.
type recipient struct {
	busy     bool                 // a push is in flight
	sent     map[uint64]time.Time // when the signature for each index was delivered
	failures int
	retry    time.Time // earliest next push; zero means immediately
	settled  time.Time // when certificates were last sent
}

// delivery is the result of a push.
type delivery struct {
	to    envelope.Key
	began time.Time
	sent  []SignedStatement
	err   error
}

// deliver sends this voter's signatures to the other voters, and resends them every heartbeat until
// the order is certified. It also sends certificates to voters that lack them.
func (r *Replica) deliver(ctx context.Context, e *engine) error {
	h := r.cfg.Heartbeat
	ticker := time.NewTicker(h)
	defer ticker.Stop()
	to := map[envelope.Key]*recipient{}
	done := make(chan delivery) // results of the push goroutines
	for {
		tick := false
		select {
		case <-ctx.Done():
			return nil
		case <-r.wakeDeliver:
		case <-ticker.C:
			tick = true
		case d := <-done:
			to[d.to].record(d, h)
		}
		own, voters := r.outbox()
		for _, v := range voters {
			a := to[v.Key]
			if a == nil {
				a = &recipient{sent: map[uint64]time.Time{}}
				to[v.Key] = a
			}
			list := r.due(a, v, own, tick)
			if len(list) == 0 {
				continue
			}
			a.busy = e.tasks.spawn(func() {
				d := r.push(ctx, v, list)
				select {
				case done <- d:
				case <-ctx.Done():
				}
			})
		}
		forgetRecipients(to, voters)
	}
}

// forgetRecipients drops the delivery state of removed voters.
func forgetRecipients(to map[envelope.Key]*recipient, voters []order.Voter) {
	if len(to) <= len(voters) {
		return
	}
	maps.DeleteFunc(to, func(k envelope.Key, a *recipient) bool {
		return !a.busy && !slices.ContainsFunc(voters, func(v order.Voter) bool { return v.Key == k })
	})
}

// record stores the result of a push and sets the backoff.
func (a *recipient) record(d delivery, h time.Duration) {
	a.busy = false
	for _, s := range d.sent {
		a.sent[s.Statement.Index] = time.Now()
	}
	if d.err == nil {
		a.failures, a.retry = 0, time.Time{}
		return
	}
	// Count from the start of the push, so that a timeout counts towards the backoff.
	a.retry = d.began.Add(h << min(a.failures/failuresPerDoubling, 2))
	a.failures++
}

// outbox returns this voter's signed statements and the voters that should receive them.
func (r *Replica) outbox() ([]SignedStatement, []order.Voter) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var voters []order.Voter
	seen := map[envelope.Key]bool{r.self.Key: true}
	to := r.tally.electorates()
	if f, chain := r.tally.former(), r.tally.ledger.Chain(); f != nil {
		left := &order.Electorate{} // removed voters need the certificate of their removal
		for _, v := range f.Voters {
			if _, asked := r.lackCertificate[v.Key]; asked || r.tally.newest() == chain[len(chain)-1].Order.Index {
				left.Voters = append(left.Voters, v)
			}
		}
		to = append(to, left)
	}
	for _, e := range to {
		for _, v := range e.Voters {
			if !seen[v.Key] && len(voters) < maxRecipients {
				seen[v.Key] = true
				voters = append(voters, v)
			}
		}
	}
	own := r.tally.own(r.self.Key)
	if s, ok := r.objection(); ok {
		own = append(own, s)
	}
	return own, voters
}

// own returns the signatures by key k that other voters may still need. First come k's signatures
// on uncertified orders: on the newest order that k signed, and on every order that changes the
// voters. The last element is k's signature on the newest certified order.
func (t *tally) own(k envelope.Key) []SignedStatement {
	var out []SignedStatement
	newest := true
	for i := len(t.candidates) - 1; i >= 0; i-- {
		c := t.candidates[i]
		sig, ok := t.signatureOf(k, c.statement)
		if ok && (newest || c.change) {
			newest = false
			out = append(out, SignedStatement{Statement: c.statement, Signature: sig, Certified: t.newest()})
		}
	}
	if cert := t.ledger.Newest().Certificate; cert != nil {
		if sig, ok := t.signatureOf(k, cert.Statement); ok {
			out = append(out, SignedStatement{Statement: cert.Statement, Signature: sig, Certified: t.newest()})
		}
	}
	return out
}

// settled reports whether the sender of s already has a certificate for the statement's index or a
// later index.
func (s SignedStatement) settled() bool { return s.Certified >= s.Statement.Index }

// due returns the statements to send to voter v now. The argument a holds the delivery state of v,
// and due removes obsolete entries from a.sent. tick is true if a heartbeat interval has passed.
func (r *Replica) due(a *recipient, v order.Voter, own []SignedStatement, tick bool) []SignedStatement {
	now, h := time.Now(), r.cfg.Heartbeat
	if a.busy || now.Before(a.retry) {
		return nil
	}
	var list []SignedStatement
	waiting := map[uint64]time.Time{}
	for i, s := range own {
		at, ok := a.sent[s.Statement.Index]
		if ok {
			waiting[s.Statement.Index] = at
		}
		// A settled signature is sent once. It is resent as a poll if this voter has nothing else
		// to send while an order awaits other signatures. Polls wait for the tick; otherwise a poll
		// would delay the next signature by a round trip.
		poll := tick && i == 0 && s.settled() && r.awaitsCertificate()
		if poll || (!ok && (!s.settled() || a.failures == 0)) || (!s.settled() && now.Sub(at) >= h) {
			list = append(list, s)
		}
	}
	a.sent = waiting
	if now.Sub(a.settled) < h {
		return list
	}
	r.mu.Lock()
	since, owed := r.lackCertificate[v.Key]
	delete(r.lackCertificate, v.Key)
	if owed {
		list = append(list, r.tally.lacking(since)...)
	}
	r.mu.Unlock()
	if owed {
		a.settled = now
	}
	return list
}

// awaitsCertificate reports whether an order waits for its certificate.
func (r *Replica) awaitsCertificate() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.tally.candidates) > 0
}

// lacking returns the signatures to send to a voter that has certificates only up to the index
// given as since. The signatures come from at most maxMissing certificates with a higher index.
func (t *tally) lacking(since uint64) []SignedStatement {
	var lacks []*order.Certificate
	for _, p := range append(slices.Clone(t.ledger.Chain()), t.ledger.Newest()) {
		if p.Certificate != nil && p.Order.Index > since {
			lacks = append(lacks, p.Certificate)
			since = p.Order.Index
		}
	}
	var out []SignedStatement
	for _, c := range lacks[:min(len(lacks), maxMissing)] {
		for _, sig := range c.Signatures {
			out = append(out, SignedStatement{Statement: c.Statement, Signature: sig, Certified: t.newest()})
		}
	}
	return out
}

// push sends the signatures in order and stops at the first error.
func (r *Replica) push(ctx context.Context, to order.Voter, list []SignedStatement) delivery {
	d := delivery{to: to.Key, began: time.Now()}
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout(r.cfg.Heartbeat))
	defer cancel()
	for _, s := range list {
		if d.err = r.cfg.Push(ctx, to, s); d.err != nil {
			if !errors.Is(d.err, context.Canceled) {
				r.log.Debug("cannot deliver a signature; retrying", "peer", to.Member, "index", s.Statement.Index, "err", d.err)
			}
			return d
		}
		d.sent = append(d.sent, s)
	}
	return d
}
