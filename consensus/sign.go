package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

// signAhead is how many of the newest uncertified orders a voter signs. A voter that is behind
// skips older orders, so that all voters sign the same orders.
const signAhead = 16

// documentBeats is the number of heartbeat intervals that a voter waits for a missing document,
// which it needs to check an order, before it logs a warning.
const documentBeats = 3

// sign signs the applied orders that pass the Checker, until ctx ends.
func (r *Replica) sign(ctx context.Context) error {
	logged := uint64(0)        // last index whose rejection was logged
	var missingSince time.Time // since when a document has been missing
	// At a heartbeat, the Checker may have new information.
	for range r.beats(ctx, r.wakeSign) {
		todo := r.unsigned()
		since := cmp.Or(missingSince, time.Now())
		missingSince = time.Time{}
		for _, c := range todo {
			if ctx.Err() != nil {
				return nil
			}
			err := r.signOne(c)
			expected := false
			if errors.Is(err, ErrNotHere) {
				missingSince, expected = since, time.Since(since) < documentBeats*r.cfg.Heartbeat
			}
			if err != nil && !expected && c.order.Index > logged {
				logged = c.order.Index
				r.log.Warn("cannot sign the swarm state", "index", c.order.Index, "err", err)
			}
			if err != nil && c.change {
				break // later orders need its certificate, and signing one of them would skip it for good
			}
		}
		if len(todo) > 0 {
			async.Signal(r.wakeDeliver)
		}
	}
	return nil
}

// Recheck makes the replica retry rejected orders immediately instead of at the next heartbeat.
// Call it when the Checker has new information.
func (r *Replica) Recheck() { async.Signal(r.wakeSign) }

// unsigned returns the candidates that need this voter's signature, by ascending index.
func (r *Replica) unsigned() []candidate {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []candidate
	for _, c := range r.tally.waiting(signAhead) {
		if _, done := r.tally.signatureOf(r.self.Key, c.statement); done {
			continue
		}
		if r.tally.ledger.Electorate().Seat(r.self.Key) >= 0 || c.order.Electorate.Seat(r.self.Key) >= 0 {
			out = append(out, c)
		}
	}
	return out
}

// signOne checks c, records it in the signing log, signs it and adds the signature to the tally.
func (r *Replica) signOne(c candidate) error {
	r.mu.Lock()
	prev := r.tally.accepted
	r.mu.Unlock()
	if prev.Index >= c.state.Index {
		return nil // superseded by a certificate or a later signature
	}
	if err := r.cfg.Checker(prev, c.state); err != nil {
		if errors.Is(err, ErrAhead) {
			r.mu.Lock()
			r.refusedForTime = max(r.refusedForTime, c.order.Index)
			r.mu.Unlock()
		}
		return err
	}
	if err := r.signingLog.record(c.statement); err != nil {
		if errors.Is(err, ErrVow) {
			r.log.Error("cannot sign the swarm state", "index", c.order.Index, "err", err)
		}
		return err
	}
	s := SignedStatement{Statement: c.statement, Signature: c.statement.Sign(r.cfg.Key)}
	r.updateTally(func(t *tally) error {
		_, err := t.add(s)
		t.signed(c)
		return err
	})
	return nil
}

const (
	// SignedFormat is the newest format of SignedStatement this build reads and writes.
	SignedFormat = 1
	// MaxSignedBytes bounds an encoded SignedStatement.
	MaxSignedBytes = 512
)

// A SignedStatement is the message that carries a voter's signature to another voter.
type SignedStatement struct {
	Statement order.Statement
	Signature envelope.Signature
	// Certified is the index of the sender's newest certified order. A receiver with a newer one
	// replies with it. The field is not signed, since a false value affects only what the sender
	// receives.
	Certified uint64
	// Ahead marks an objection: the sender rejects the order at this index because its time is in
	// the future. The digests and the signature are then zero; only the key is set.
	Ahead bool
}

// signedWire is the encoded form.
type signedWire struct {
	Format    uint               `cbor:"0,keyasint"`
	Statement order.Statement    `cbor:"1,keyasint"`
	Signature envelope.Signature `cbor:"2,keyasint"`
	Certified uint64             `cbor:"3,keyasint"`
	Ahead     bool               `cbor:"4,keyasint,omitempty"`
}

// Encode returns the bytes that Push sends.
func (s SignedStatement) Encode() []byte {
	return canonical.Encode(signedWire{Format: SignedFormat, Statement: s.Statement, Signature: s.Signature, Certified: s.Certified, Ahead: s.Ahead})
}

// DecodeSigned parses a SignedStatement without verifying it. AddSignature verifies it.
func DecodeSigned(data []byte) (SignedStatement, error) {
	var w signedWire
	if err := canonical.DecodeFormat(data, MaxSignedBytes, "signed statement", SignedFormat, &w); err != nil {
		return SignedStatement{}, err
	}
	return SignedStatement{Statement: w.Statement, Signature: w.Signature, Certified: w.Certified, Ahead: w.Ahead}, nil
}

// Evidence proves that a voter equivocated: it signed two statements for one index. Four voters
// tolerate one such voter.
type Evidence struct {
	Voter order.Voter
	A, B  SignedStatement
}

// String names the voter, the two orders and their index.
func (e Evidence) String() string {
	return fmt.Sprintf("member %d signed both %s and %s at g%d/%d", e.Voter.Member,
		e.A.Statement.Order.Short(), e.B.Statement.Order.Short(), e.A.Statement.Generation, e.A.Statement.Index)
}
