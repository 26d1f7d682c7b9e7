package consensus

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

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
