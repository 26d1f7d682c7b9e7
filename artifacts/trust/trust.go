// Package trust determines which releases are authentic and which keys hold which role.
//
// It uses The Update Framework (TUF). The owner keys sign the root, which lists the keys of every
// role, and the targets. The targets list the releases by length and SHA-256, and delegate the
// swarm's own roles (plan, roster, genesis, report, estop, estop-clear). The operator keys sign the
// snapshot and timestamp, which pin one version of the targets at one time. All metadata is
// transferred as one Bundle. Open verifies a bundle against the digest of the first root and
// against the newest bundle verified earlier, and returns a Set.
//
//	set, err := trust.Open(pin, fetched, stored, floor)
//	release, err := set.VerifyRelease(doc)
//	keys := set.Roles().Plan
//
// A Set has these guarantees. Every root after the pinned one is signed by the keys of the previous
// root. All parts belong together, byte for byte. No part is older than in the stored bundle,
// unless the keys that signed the stored part have been rotated out, which is how an owner recovers
// from a fast-forward attack. Expired metadata is not rejected: Set.Expired only reports that it
// should be renewed.
//
// The root may list release keys, which sign the targets but not the root. They suit machines that
// sign releases unattended.
//
// Releases leave the list with Replace or a Change; Set.Obsolete selects old ones. Their counters and
// versions stay in use. Keys outside the process can sign a digest of fixed size; see Signers.Digests.
//
// The authoring functions (Init, Publish, CoSign, Renew, Redate, RotateRoot, Delegate) derive new
// bundles and sign them with the given keys. They are deterministic. With k-of-n owner keys, a
// change with fewer than k signatures is a draft, which Open rejects. CoSign adds signatures, and
// an operator key completes the draft in CoSign or Renew. To pass a Change between several people,
// use Draft, ChangeOf, CoSign and Finish.
//
// The package uses no clock, file or network. go-tuf (metadata/trustedmetadata) does the
// verification. This package passes it only documents that are in go-tuf's own encoding, contain no
// JSON null and use only ed25519 keys. A panic in go-tuf becomes ErrMalformed.
package trust

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// Format is the format of a bundle with all its roots; see ShortenedFormat.
	Format = 1
	// MaxBundleBytes bounds an encoded bundle. Old releases leave it; see Set.Obsolete.
	MaxBundleBytes = 1 << 20
	// MaxRoots bounds the roots in a bundle. Each rotation adds one, and then omits an old one.
	MaxRoots = 256
	// MaxKeys bounds the keys of one role.
	MaxKeys = 16
	// MaxLeap bounds how far a version may exceed the stored one. A larger jump is an attempt to
	// exhaust the version numbers.
	MaxLeap = 10_000
	// maxCatchUp replaces MaxLeap in CatchUp. It allows for millions of changes that each leap.
	maxCatchUp = 1 << 36
)

var (
	// ErrMalformed is wrapped by errors for data that is not TUF metadata in the one encoding that
	// this package accepts. Try another peer.
	ErrMalformed = errors.New("trust: malformed metadata")
	// ErrRoot is returned for a bundle whose trust root is not the pinned one, and which thus
	// belongs to another owner. Check the root digest.
	ErrRoot = errors.New("trust: the trust root does not match")
	// ErrUnsigned is returned when fewer authorised keys than the threshold have signed, as in a
	// draft. Collect signatures with CoSign.
	ErrUnsigned = errors.New("trust: not signed by enough authorized keys")
	// ErrMismatch is returned for parts that do not belong together. The cause is a mix of two
	// bundles, or a draft with all owner signatures that Renew has yet to complete.
	ErrMismatch = errors.New("trust: inconsistent metadata")
	// ErrRollback is returned for a bundle with a part that is older than the stored one. Keep the
	// stored bundle, and offer it to the peer if it is the newer one.
	ErrRollback = errors.New("trust: older than the stored metadata")
	// ErrFork is returned for a bundle that differs from the stored one under the same version
	// number, because two laptops published concurrently. The operator resolves it with Renew on
	// the bundle that the swarm chose.
	ErrFork = errors.New("trust: two different documents have the same version")
	// ErrLeap is returned for a version more than MaxLeap above the stored one. An operator key is
	// compromised and must be rotated with RotateRoot.
	ErrLeap = errors.New("trust: the version number increased too much")

	// ErrNotListed is returned for a release that the targets do not list with these bytes. It must
	// not be installed. Publish it, or fetch newer metadata.
	ErrNotListed = errors.New("trust: the release is not signed by the owner")
	// ErrTaken is returned by Publish for a version that is in use, or a counter that does not
	// exceed the component's highest. Build the release again with a new version and a higher
	// counter.
	ErrTaken = errors.New("trust: version or counter already in use")
	// ErrSigner is returned when none of the given keys may sign the document. Use another key
	// file.
	ErrSigner = errors.New("trust: no key for this role")
	// ErrInvalid is wrapped by errors for invalid arguments of an authoring function, such as keys
	// and thresholds.
	ErrInvalid = errors.New("trust: invalid argument")
	// ErrFull is returned for a change that would exceed MaxBundleBytes. It wraps ErrInvalid. Remove
	// the obsolete releases in the same change.
	ErrFull = fmt.Errorf("%w: the trust metadata is full", ErrInvalid)

	// ErrPassphrase is returned for a wrong or missing passphrase.
	ErrPassphrase = errors.New("trust: wrong passphrase")
	// ErrKeyFile is wrapped by errors for data that is not a valid key file. Restore the file from
	// a backup.
	ErrKeyFile = errors.New("trust: not a key file")
)

// A Bundle holds all TUF metadata that a robot needs in one document. It is unverified until Open
// has accepted it.
type Bundle struct {
	Format uint `cbor:"0,keyasint"`
	// Roots is the chain of roots. Roots[i] is version i+1. Like the other parts, each root is
	// JSON. In ShortenedFormat, some entries between the first and the last two are empty.
	Roots [][]byte `cbor:"1,keyasint"`
	// Timestamp and Snapshot are empty in a draft of the very first version.
	Timestamp []byte `cbor:"2,keyasint"`
	Snapshot  []byte `cbor:"3,keyasint"`
	Targets   []byte `cbor:"4,keyasint"`
}

// Encode returns the bundle's bytes.
func (b *Bundle) Encode() []byte { return canonical.Encode(b) }

// Digest returns the digest of the bundle, including its signatures.
func (b *Bundle) Digest() manifest.Digest { return manifest.Sum(b.Encode()) }

// DecodeBundle parses a bundle without verifying it. Errors wrap those of package canonical, or
// ErrMalformed.
func DecodeBundle(data []byte) (*Bundle, error) {
	var b Bundle
	if err := canonical.DecodeFormat(data, MaxBundleBytes, "trust bundle", DigestFormat, &b); err != nil {
		return nil, err
	}
	if err := b.checkRootCount(); err != nil {
		return nil, err
	}
	return &b, nil
}

func (b *Bundle) checkRootCount() error {
	limit := MaxRoots
	if b.Format >= ShortenedFormat {
		limit = MaxRootVersion
	}
	if len(b.Roots) == 0 || len(b.Roots) > limit {
		return fmt.Errorf("%w: %d root versions, expected 1 to %d", ErrMalformed, len(b.Roots), limit)
	}
	return nil
}

// clone returns a deep copy, so that a Set shares no memory with its caller.
func (b *Bundle) clone() *Bundle {
	c := &Bundle{
		Format: b.Format, Roots: make([][]byte, len(b.Roots)),
		Timestamp: bytes.Clone(b.Timestamp), Snapshot: bytes.Clone(b.Snapshot), Targets: bytes.Clone(b.Targets),
	}
	for i, r := range b.Roots {
		c.Roots[i] = bytes.Clone(r)
	}
	return c
}
