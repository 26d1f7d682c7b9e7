package trust

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// Plain Ed25519 needs the whole message, and signing services limit its size. A digest signature is
// a plain Ed25519 signature of digestMessage instead of the document. Its key ID has digestPrefix, so
// go-tuf ignores it, and this package verifies it.

const (
	// DigestFormat is the format of a bundle with a digest signature. It may also omit roots.
	DigestFormat = 3
	// PortableMessageBytes is the size of the largest message that all common signing services accept.
	PortableMessageBytes = 4096

	digestPrefix = "sha256:"
)

// digestMessage returns the 97 bytes that stand for a document's signed part. No TUF document and no
// envelope starts like them.
func digestMessage(payload []byte) []byte {
	return fmt.Appendf(nil, "starling trust metadata, sha256 %x\n", sha256.Sum256(payload))
}

// verifies reports whether s is a valid signature of either kind, by the key with the given ID.
func verifies(s metadata.Signature, key envelope.Key, id string, payload []byte) bool {
	return s.KeyID == id && ed25519.Verify(key[:], payload, s.Signature) ||
		s.KeyID == digestPrefix+id && ed25519.Verify(key[:], digestMessage(payload), s.Signature)
}

func hasDigestSignature[T metadata.Roles](m *metadata.Metadata[T]) bool {
	return slices.ContainsFunc(m.Signatures, func(s metadata.Signature) bool { return strings.HasPrefix(s.KeyID, digestPrefix) })
}

// format returns the lowest format that can hold p.
func (p *parts) format() uint {
	if hasDigestSignature(p.targets) || slices.ContainsFunc(p.roots, hasDigestSignature) {
		return DigestFormat
	}
	return p.chainFormat()
}

// checkSigned returns ErrUnsigned unless enough keys of a role in root have signed m.
func checkSigned[T metadata.Roles](what string, m *metadata.Metadata[T], root *rootMeta, role string) error {
	n, err := need(what, m, root, role)
	if err == nil && !n.Met() {
		err = fmt.Errorf("%w: %s has %d of %d signatures", ErrUnsigned, what, len(n.Signed), n.Keys.Threshold)
	}
	return err
}

// digestRoot does the work of go-tuf's UpdateRoot for a root with a digest signature. parseBundle has
// checked its version.
func (v *verifier) digestRoot(r *rootMeta) error {
	for _, by := range []*rootMeta{v.tm.Root, r} {
		if err := checkSigned(fmt.Sprintf("root %d", r.Signed.Version), r, by, metadata.ROOT); err != nil {
			return err
		}
	}
	own := *r // the verifier changes the version of its root
	v.tm.Root = &own
	return nil
}

// digestTargets does the work of go-tuf's UpdateTargets for targets with a digest signature. The caller
// has checked the signatures.
func (v *verifier) digestTargets() error {
	pin := v.tm.Snapshot.Signed.Meta[targetsFile]
	if err := call(metadata.TARGETS, func() error { return pin.VerifyLengthHashes(v.bundle.Targets) }); err != nil {
		return err
	}
	if is := v.new.targets.Signed.Version; is != pin.Version {
		return fmt.Errorf("%w: the snapshot lists targets version %d, but the bundle has version %d", ErrMismatch, pin.Version, is)
	}
	return nil
}

// A SignerError is the failure of a signer to sign a message.
type SignerError struct {
	Key   envelope.Key
	Bytes int // the size of the message
	Err   error
}

// Error implements error.
func (e *SignerError) Error() string {
	return fmt.Sprintf("sign with key %s: %v", e.Key.Short(), e.Err)
}

// Unwrap returns the signer's error.
func (e *SignerError) Unwrap() error { return e.Err }
