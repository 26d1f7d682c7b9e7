package envelope

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"slices"
)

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
