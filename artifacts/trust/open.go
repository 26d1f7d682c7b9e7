package trust

import (
	"errors"
	"fmt"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"
	"github.com/theupdateframework/go-tuf/v2/metadata/trustedmetadata"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Open verifies the bundle b against rootDigest, the SHA-256 of version 1 of the root metadata. To
// prevent rollback attacks, it also compares b with stored, which is the newest bundle that Open
// accepted earlier, or nil if there is none. floor is a lower bound for the current time. It
// affects only Set.Expired and never causes an error. Open retains neither bundle.
//
// Errors are ErrMalformed, ErrRoot, ErrUnsigned, ErrMismatch, ErrRollback, ErrFork and ErrLeap. A
// defect in stored yields the same errors as a defect in b; only the message tells them apart. A
// caller whose stored bundle is corrupt may pass nil, which gives up the rollback protection.
func Open(rootDigest manifest.Digest, b, stored *Bundle, floor time.Time) (*Set, error) {
	return openWithin(MaxLeap, rootDigest, b, stored, floor)
}

// CatchUp is like Open, for a reader that may have missed years of changes since stored. A new change
// must pass Open before the swarm accepts it.
func CatchUp(rootDigest manifest.Digest, b, stored *Bundle, floor time.Time) (*Set, error) {
	return openWithin(maxCatchUp, rootDigest, b, stored, floor)
}

func openWithin(leap int64, rootDigest manifest.Digest, b, stored *Bundle, floor time.Time) (*Set, error) {
	p, err := pinned(rootDigest, b)
	if err != nil {
		return nil, err
	}
	var old *parts
	if stored != nil {
		if old, err = pinned(rootDigest, stored); err != nil {
			return nil, fmt.Errorf("stored trust metadata: %w", err)
		}
		if err := compareRoots(p, old); err != nil {
			return nil, err
		}
	}
	v := verifier{new: p, old: old, bundle: b, stored: stored, leap: leap}
	for _, step := range []func() error{v.roots, v.timestamp, v.snapshot, v.targets} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return newSet(rootDigest, b, p, floor)
}

// pinned parses b and checks that the digest of its first root equals pin.
func pinned(pin manifest.Digest, b *Bundle) (*parts, error) {
	if len(b.Roots) > 0 && manifest.Sum(b.Roots[0]) != pin {
		return nil, fmt.Errorf("%w: its digest is %s, expected %s", ErrRoot, manifest.Sum(b.Roots[0]).Short(), pin.Short())
	}
	return parseBundle(b, false)
}

// compareRoots checks that the root chain of p extends that of old. Where p omits a root of old, it
// must have that root's owners, so that former owners cannot omit their own removal.
func compareRoots(p, old *parts) error {
	for _, r := range old.roots {
		version := r.Signed.Version
		if is := p.root().Signed.Version; version > is {
			return fmt.Errorf("%w: received root version %d, but version %d is stored", ErrRollback, is, old.root().Signed.Version)
		}
		if at := p.rootAt(version); !sameOwners(r, at) || at.Signed.Version == version && !sameSigned(r, at) {
			return fmt.Errorf("%w: root version %d", ErrFork, version)
		}
	}
	return nil
}

// A verifier runs go-tuf's client workflow on one bundle. It loads the stored timestamp and
// snapshot before the new ones, because go-tuf otherwise has no versions to compare with. It skips
// stored parts whose keys have been rotated out (TUF §5.3.11).
type verifier struct {
	new, old       *parts
	bundle, stored *Bundle // stored and old may both be nil
	leap           int64   // the largest increase of a version
	tm             *trustedmetadata.TrustedMetadata
}

func (v *verifier) roots() error {
	err := call("root 1", func() (err error) {
		v.tm, err = trustedmetadata.New(v.bundle.Roots[0])
		return err
	})
	if err != nil {
		return err
	}
	v.tm.RefTime = time.Time{} // disables expiry checks; see Set.Expired
	for _, r := range v.new.roots[1:] {
		if hasDigestSignature(r) {
			if err := v.digestRoot(r); err != nil {
				return err
			}
			continue
		}
		version := r.Signed.Version
		v.tm.Root.Signed.Version = version - 1 // go-tuf accepts no omitted versions
		err := call(fmt.Sprintf("root %d", version), func() error {
			_, err := v.tm.UpdateRoot(v.bundle.Roots[version-1])
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (v *verifier) timestamp() error {
	if v.old != nil {
		err := v.updateTimestamp(v.stored.Timestamp)
		if err != nil && !errors.Is(err, ErrUnsigned) {
			return fmt.Errorf("stored trust metadata: %w", err)
		}
	}
	before := v.tm.Timestamp
	err := v.updateTimestamp(v.bundle.Timestamp)
	if before == nil {
		return err
	}
	was, is := before.Signed.Version, v.new.timestamp.Signed.Version
	switch {
	case errors.Is(err, errEqual) && sameSigned(before, v.new.timestamp):
		return nil
	case errors.Is(err, errEqual):
		return fmt.Errorf("%w: timestamp version %d", ErrFork, is)
	case errors.Is(err, errVersion):
		return fmt.Errorf("%w: received timestamp version %d, but version %d is stored: %v", ErrRollback, is, was, err)
	case err != nil:
		return err
	}
	return v.checkLeap(metadata.TIMESTAMP, was, is)
}

func (v *verifier) updateTimestamp(data []byte) error {
	return call(metadata.TIMESTAMP, func() error {
		_, err := v.tm.UpdateTimestamp(data)
		return err
	})
}

func (v *verifier) snapshot() error {
	if v.old != nil {
		err := v.updateSnapshot(v.stored.Snapshot, true)
		// errVersion only means that the stored snapshot is not the newest. It is still loaded.
		if err != nil && !errors.Is(err, ErrUnsigned) && !errors.Is(err, errVersion) {
			return fmt.Errorf("stored trust metadata: %w", err)
		}
	}
	before := v.tm.Snapshot
	err := v.updateSnapshot(v.bundle.Snapshot, false)
	switch {
	case errors.Is(err, errVersion) && before != nil && v.tm.Snapshot == before:
		return fmt.Errorf("%w: %v", ErrRollback, err)
	case errors.Is(err, errVersion):
		return fmt.Errorf("%w: %v", ErrMismatch, err)
	case err != nil || before == nil:
		return err
	}
	return v.checkLeap(metadata.SNAPSHOT, before.Signed.Version, v.new.snapshot.Signed.Version)
}

func (v *verifier) updateSnapshot(data []byte, trusted bool) error {
	return call(metadata.SNAPSHOT, func() error {
		_, err := v.tm.UpdateSnapshot(data, trusted)
		return err
	})
}

// targets verifies the targets metadata. It checks the signatures first, so that a draft that still
// lacks signatures fails with ErrUnsigned.
//
// If the owner keys are unchanged, it also compares the version with that of the stored targets.
// TUF itself detects a rollback of the targets only through the snapshot, which the operator keys
// sign. Without the extra comparison, rotating the operator keys would therefore allow a rollback.
func (v *verifier) targets() error {
	signed := func(t *targetsMeta) error {
		if hasDigestSignature(t) {
			return checkSigned(metadata.TARGETS, t, v.tm.Root, metadata.TARGETS)
		}
		return call(metadata.TARGETS, func() error { return v.tm.Root.VerifyDelegate(metadata.TARGETS, t) })
	}
	if err := signed(v.new.targets); err != nil {
		return err
	}
	if v.old != nil && signed(v.old.targets) == nil {
		was, is := v.old.targets.Signed.Version, v.new.targets.Signed.Version
		if is < was {
			return fmt.Errorf("%w: received targets version %d, but version %d is stored", ErrRollback, is, was)
		}
		if err := v.checkLeap(metadata.TARGETS, was, is); err != nil {
			return err
		}
	}
	if hasDigestSignature(v.new.targets) {
		return v.digestTargets()
	}
	err := call(metadata.TARGETS, func() error {
		_, err := v.tm.UpdateTargets(v.bundle.Targets)
		return err
	})
	if errors.Is(err, errVersion) {
		return fmt.Errorf("%w: %v", ErrMismatch, err)
	}
	return err
}

func (v *verifier) checkLeap(what string, was, is int64) error {
	if is-was > v.leap {
		return fmt.Errorf("%w: received %s version %d, but version %d is stored", ErrLeap, what, is, was)
	}
	return nil
}

// These errors stand for go-tuf's errors about version numbers. Each step of the verifier
// translates them to the error that describes the failure of that step.
var (
	errEqual   = errors.New("trust: equal version")
	errVersion = errors.New("trust: wrong version")
)

// call runs f, a step of go-tuf, and converts its errors and panics to ErrUnsigned, ErrMismatch,
// errEqual, errVersion or, by default, ErrMalformed.
func call(what string, f func() error) error {
	err := recoverPanic(f)
	kind := ErrMalformed
	switch {
	case err == nil:
		return nil
	case errors.Is(err, &metadata.ErrUnsignedMetadata{}):
		kind = ErrUnsigned
	case errors.Is(err, &metadata.ErrLengthOrHashMismatch{}):
		kind = ErrMismatch
	case errors.Is(err, &metadata.ErrEqualVersionNumber{}): // must come first: it also matches the next case
		kind = errEqual
	case errors.Is(err, &metadata.ErrBadVersionNumber{}):
		kind = errVersion
	}
	return fmt.Errorf("%w: %s: %v", kind, what, err)
}
