package trust

import (
	"bytes"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Bundle holds all TUF metadata that a robot needs in one document. It is unverified until Open
// has accepted it.
type Bundle struct {
	Format uint `cbor:"0,keyasint"`
	// Roots is the chain of 1 to MaxRoots roots. Roots[i] is version i+1. Like the other parts,
	// each root is JSON.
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
	if err := canonical.DecodeFormat(data, MaxBundleBytes, "trust bundle", Format, &b); err != nil {
		return nil, err
	}
	if len(b.Roots) == 0 || len(b.Roots) > MaxRoots {
		return nil, fmt.Errorf("%w: %d root versions, expected 1 to %d", ErrMalformed, len(b.Roots), MaxRoots)
	}
	return &b, nil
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
