package trust

import (
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// A Preview describes the content of a draft for the person who is asked to sign it.
type Preview struct {
	Root     manifest.Digest // digest of root 1; final once the root has enough signatures
	Version  uint64          // version of the newest root
	Targets  uint64          // version of the targets
	Owner    envelope.Keys   // keys of root and targets
	Release  []envelope.Key  // further keys of targets
	Operator envelope.Keys   // keys of snapshot and timestamp
	Roles    order.Roles
	Releases []Listed // sorted by component, then counter
	// Needs lists the required owner signatures, whether present or not. The newest root needs both
	// the previous and the new owners, and the targets need the new owners.
	Needs []Need
	// Bound is true if the snapshot and timestamp pin these targets. If all needs are also met, the
	// bundle is complete.
	Bound bool
}

// Review returns a Preview of the draft b, which may still lack signatures. It verifies only the
// signatures that Preview.Needs counts. It does not check which trust root the draft belongs to, so
// the caller must compare Preview.Root with the digest that it trusts. Errors wrap ErrMalformed.
func Review(b *Bundle) (*Preview, error) {
	p, err := parseBundle(b, true)
	if err != nil {
		return nil, err
	}
	v := &Preview{
		Root: manifest.Sum(b.Roots[0]), Version: uint64(p.root().Signed.Version),
		Targets: uint64(p.targets.Signed.Version), Bound: p.snapshotIsCurrent(),
	}
	if v.Owner, v.Release, err = ownerKeys(p.root()); err != nil {
		return nil, err
	}
	if v.Operator, err = rootRole(p.root(), metadata.TIMESTAMP); err != nil {
		return nil, err
	}
	if v.Roles, err = delegated(p.targets); err != nil {
		return nil, err
	}
	if v.Releases, err = listed(p.targets); err != nil {
		return nil, err
	}
	v.Needs, err = p.needs()
	return v, err
}
