// Package envelope defines the container for every signed document other than TUF metadata: plans,
// intents, rosters, the genesis, health and test reports, halt tokens and the messages of the arm
// handshake.
//
// An envelope has a kind, a body format, a scope in which it is valid, and a body. Signatures cover
// all four and a domain separator, so that a signature on one document is never valid for another.
// This package does not decide who may sign which kind: the caller passes the keys to Verify.
package envelope

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// Format is the newest envelope format this build reads and writes. The
	// format of the body is the Envelope's own Format field.
	Format = 1
	// MaxSignatures bounds the signatures on one envelope. Documents from a single robot (Health,
	// Armed, Ack, Sample, Receipt) have only one.
	MaxSignatures = 8
	// Overhead is an upper bound on the bytes that an envelope with one signature adds to its body.
	Overhead = 256

	domain = "starling/envelope/1\x00"
)

// A Kind is the type of an envelope's body.
type Kind string

// The kinds of envelopes, each with the type of its body and its signer.
const (
	Plan    Kind = "plan"    // rollout.Plan, by role plan
	Intent  Kind = "intent"  // rollout.Intent, by role plan
	Publish Kind = "publish" // rollout.Publish, by role plan
	Roster  Kind = "roster"  // member.Roster, by role roster
	Genesis Kind = "genesis" // order.Genesis, by role genesis
	Carry   Kind = "carry"   // rollout.Carry, by role genesis
	Health  Kind = "health"  // member.Health, by the robot
	Report  Kind = "report"  // rollout.Report of a stage sim or hil, by role report
	Halt    Kind = "halt"    // halt.Token, by role estop
	Armed   Kind = "armed"   // order.Armed, by the robot
	Ack     Kind = "ack"     // order.Ack, by a voter
	Builder Kind = "builder" // bundle.Provenance, by the builder
	Delta   Kind = "delta"   // delta.Notice, by role plan
	Sample  Kind = "sample"  // rollout.Sample, by the robot
	Command Kind = "command" // control.Command, by role plan
	Receipt Kind = "receipt" // control.Receipt, by the robot

	Withdrawal Kind = "withdrawal" // rollout.Withdrawal, by role plan
)

// maxBody holds the largest body size of each kind, in bytes.
var maxBody = map[Kind]int{
	Plan: 16 << 10, Intent: 1 << 10, Publish: 4 << 10, Roster: 256 << 10, Genesis: 8 << 10, Carry: 126 << 10, Health: 512 - 161,
	Report: 4 << 10, Halt: 256, Armed: 256, Ack: 256, Builder: 16 << 10, Delta: 256, Sample: 320,
	Command: 512, Receipt: 3 << 10, Withdrawal: 3 << 10,
}

// MaxBytes returns the largest size of an encoded envelope of kind k, or zero for an unknown kind.
func MaxBytes(k Kind) int {
	n, ok := maxBody[k]
	if !ok {
		return 0
	}
	return n + Overhead + (maxSignatures(k)-1)*(ed25519.PublicKeySize+ed25519.SignatureSize+8)
}

// maxSignatures returns how many signatures an envelope of kind k may have. The limit is 1 for
// kinds that a single robot signs, and MaxSignatures for all others. Without the lower limit, a
// node that forwards a robot's report could inflate it with irrelevant signatures.
func maxSignatures(k Kind) int {
	if k == Health || k == Armed || k == Ack || k == Sample || k == Receipt {
		return 1
	}
	return MaxSignatures
}

var (
	// ErrKind is returned for an envelope with an unexpected kind or scope. The document may be
	// authentic, but is not valid in this context.
	ErrKind = errors.New("envelope: unexpected document type or scope")
	// ErrUnsigned is returned when fewer keys than the threshold have signed, or a signature is
	// invalid. The body must not be trusted.
	ErrUnsigned = cause.New(cause.Unsigned, legacy.UnsignedText)
)

// A Key is an ed25519 public key. A robot's key is also its libp2p identity.
type Key [ed25519.PublicKeySize]byte

// String returns 64 hexadecimal digits.
func (k Key) String() string { return hex.EncodeToString(k[:]) }

// Short returns the first 8 hexadecimal digits, for display.
func (k Key) Short() string { return hex.EncodeToString(k[:4]) }

// IsZero reports whether k is the zero value.
func (k Key) IsZero() bool { return k == Key{} }

// MarshalText encodes a Key as hexadecimal in JSON.
func (k Key) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (k *Key) UnmarshalText(b []byte) error {
	if len(b) != 2*len(k) {
		return fmt.Errorf("invalid key %q: expected 64 hexadecimal digits", b)
	}
	if _, err := hex.Decode(k[:], b); err != nil {
		return fmt.Errorf("invalid key %q: expected 64 hexadecimal digits", b)
	}
	return nil
}

// KeyOf returns the public key of priv.
func KeyOf(priv ed25519.PrivateKey) Key { return Key(priv.Public().(ed25519.PublicKey)) }

// Keys lists the keys that may sign a kind of document, and how many of them must sign. The zero
// value accepts no document.
type Keys struct {
	Keys      []Key `cbor:"0,keyasint" json:"keys"`
	Threshold uint  `cbor:"1,keyasint" json:"threshold"`
}

// Check validates k as the signing keys of a role. The zero value is valid. Any other value must
// have at most MaxSignatures keys, all distinct, and a threshold between 1 and the number of keys.
func (k Keys) Check() error {
	if len(k.Keys) == 0 && k.Threshold == 0 {
		return nil
	}
	if k.Threshold == 0 || k.Threshold > uint(len(k.Keys)) || len(k.Keys) > MaxSignatures {
		return fmt.Errorf("invalid threshold %d of %d: expected at least 1 signature, no more signatures than keys, and at most %d keys", k.Threshold, len(k.Keys), MaxSignatures)
	}
	for i, key := range k.Keys {
		if key.IsZero() || slices.Contains(k.Keys[:i], key) {
			return fmt.Errorf("key %s is zero or a duplicate", key.Short())
		}
	}
	return nil
}

// Only returns the Keys that require a signature by k alone.
func Only(k Key) Keys { return Keys{Keys: []Key{k}, Threshold: 1} }

// A Signature is one key's signature on an envelope.
type Signature struct {
	_   struct{} `cbor:",toarray"`
	Key Key
	Sig [ed25519.SignatureSize]byte
}

// An Envelope is a signed document. Signatures are sorted by key, each key once.
type Envelope struct {
	Envelope   uint        `cbor:"0,keyasint"` // Format of the envelope itself
	Kind       Kind        `cbor:"1,keyasint"`
	Format     uint        `cbor:"2,keyasint"` // format of the body
	Scope      string      `cbor:"3,keyasint"` // SwarmScope or TrustScope
	Body       []byte      `cbor:"4,keyasint"`
	Signatures []Signature `cbor:"5,keyasint"`
}

// SwarmScope returns the scope of a document that is valid in only one swarm.
func SwarmScope(swarm string) string { return "swarm:" + swarm }

// TrustScope returns the scope of a document that is valid in every swarm of a trust root.
func TrustScope(root manifest.Digest) string { return "trust:" + root.String() }

// New returns an unsigned envelope around body. It panics on an unknown kind or a body that exceeds
// the kind's limit, so callers must check untrusted input with Fits first.
func New(k Kind, format uint, scope string, body any) *Envelope {
	b := canonical.Encode(body)
	if limit, ok := maxBody[k]; !ok || len(b) > limit {
		panic(fmt.Sprintf("envelope: the body of the %s document has %d bytes, the limit is %d", k, len(b), limit))
	}
	return &Envelope{Envelope: Format, Kind: k, Format: format, Scope: scope, Body: b}
}

// Fits returns an error if body exceeds the size limit of kind k.
func Fits(k Kind, body any) error {
	if n := len(canonical.Encode(body)); n > maxBody[k] {
		return fmt.Errorf("%s: %w: %d bytes, the limit is %d", k, canonical.ErrTooLarge, n, maxBody[k])
	}
	return nil
}

// signed returns the bytes that signatures cover.
func (e *Envelope) signed() []byte {
	return append([]byte(domain), canonical.Encode([]any{string(e.Kind), e.Format, e.Scope, e.Body})...)
}

// Digest returns the digest of the signed content. Envelopes that differ only in their signatures
// have the same digest.
func (e *Envelope) Digest() manifest.Digest { return manifest.Sum(e.signed()) }

// Sign signs e with priv. If e already has a signature by that key, the new signature replaces it.
func (e *Envelope) Sign(priv ed25519.PrivateKey) *Envelope {
	s := Signature{Key: KeyOf(priv)}
	copy(s.Sig[:], ed25519.Sign(priv, e.signed()))
	i, found := slices.BinarySearchFunc(e.Signatures, s, bySigner)
	if found {
		e.Signatures[i] = s
	} else {
		e.Signatures = slices.Insert(e.Signatures, i, s)
	}
	return e
}

func bySigner(a, b Signature) int { return bytes.Compare(a.Key[:], b.Key[:]) }

// inOrder reports whether the keys are strictly ascending, which also rules out duplicates.
func inOrder(sigs []Signature) bool {
	for i := 1; i < len(sigs); i++ {
		if bySigner(sigs[i-1], sigs[i]) >= 0 {
			return false
		}
	}
	return true
}

// Signer returns the signing key, and reports whether there is exactly one signature.
func (e *Envelope) Signer() (Key, bool) {
	if len(e.Signatures) != 1 {
		return Key{}, false
	}
	return e.Signatures[0].Key, true
}

// Encode returns the envelope's bytes.
func (e *Envelope) Encode() []byte { return canonical.Encode(e) }

// Decode parses an envelope of kind k without verifying it.
func Decode(data []byte, k Kind) (*Envelope, error) {
	var e Envelope
	if err := canonical.DecodeFormat(data, MaxBytes(k), string(k), Format, &e); err != nil {
		return nil, err
	}
	if e.Kind != k {
		return nil, fmt.Errorf("%w: the type is %q, expected %q", ErrKind, e.Kind, k)
	}
	if len(e.Body) > maxBody[k] || len(e.Signatures) > maxSignatures(k) || len(e.Scope) > 128 {
		return nil, fmt.Errorf("%s: %w", k, canonical.ErrTooLarge)
	}
	if !inOrder(e.Signatures) {
		return nil, fmt.Errorf("%s: %w: signatures out of order", k, canonical.ErrMalformed)
	}
	return &e, nil
}

// Verify checks that at least keys.Threshold of keys.Keys have signed e for this scope. It ignores
// signatures by other keys, but an invalid signature by a listed key is an error. Errors are
// ErrKind or ErrUnsigned.
func (e *Envelope) Verify(scope string, keys Keys) error {
	if e.Scope != scope {
		return fmt.Errorf("%w: the %s document has scope %q, expected %q", ErrKind, e.Kind, e.Scope, scope)
	}
	if keys.Threshold == 0 {
		return fmt.Errorf("%w: no key is authorized to sign a %s", ErrUnsigned, e.Kind)
	}
	if !inOrder(e.Signatures) {
		return fmt.Errorf("%w: %s: duplicate or unsorted signatures", ErrUnsigned, e.Kind)
	}
	msg := e.signed()
	var good uint
	for _, s := range e.Signatures {
		if !slices.Contains(keys.Keys, s.Key) {
			continue
		}
		if !ed25519.Verify(s.Key[:], msg, s.Sig[:]) {
			return fmt.Errorf("%w: %s: invalid signature from key %s", ErrUnsigned, e.Kind, s.Key.Short())
		}
		good++
	}
	if good < keys.Threshold {
		return fmt.Errorf("%w: %s has %d of %d required signatures", ErrUnsigned, e.Kind, good, keys.Threshold)
	}
	return nil
}

// Open parses the body of e into v, which must point to a zero value. The parameter newest is the
// highest body format that v can hold. Call Open only after Verify.
func (e *Envelope) Open(newest uint, v any) error {
	if e.Format == 0 || e.Format > newest {
		return fmt.Errorf("%s: %w: format %d, this build reads up to %d; update starling", e.Kind, canonical.ErrFuture, e.Format, newest)
	}
	if err := canonical.Decode(e.Body, maxBody[e.Kind], v); err != nil {
		return fmt.Errorf("%s: %w", e.Kind, err)
	}
	return nil
}

// SignWith is like Sign for a key that may be outside this process. The key must be an Ed25519 key.
func (e *Envelope) SignWith(signer crypto.Signer) error {
	public, ok := signer.Public().(ed25519.PublicKey)
	if !ok || len(public) != ed25519.PublicKeySize {
		return fmt.Errorf("sign %s: expected an Ed25519 key, got %T", e.Kind, signer.Public())
	}
	message := e.signed()
	signature, err := signer.Sign(rand.Reader, message, crypto.Hash(0))
	if err != nil {
		return fmt.Errorf("sign %s: %w", e.Kind, err)
	}
	if !ed25519.Verify(public, message, signature) {
		return fmt.Errorf("sign %s: the signer returned an invalid signature", e.Kind)
	}
	s := Signature{Key: Key(public)}
	copy(s.Sig[:], signature)
	e.Signatures = append(slices.DeleteFunc(e.Signatures, func(old Signature) bool { return old.Key == s.Key }), s)
	slices.SortFunc(e.Signatures, bySigner)
	return nil
}
