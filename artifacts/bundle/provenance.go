package bundle

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// ProvenanceFormat is the newest provenance format this build reads and writes.
	ProvenanceFormat = 1
	// BuildScope is the envelope scope of a provenance. A build is independent of any trust root or
	// swarm, so its provenance is valid in all of them.
	BuildScope = "build"
	// MaxSourceBytes bounds Provenance.Source and Provenance.Tool.
	MaxSourceBytes = 200
)

// Provenance is a builder's statement about the origin of a release, signed in an envelope of kind
// Builder. The release contains the Sum of the whole envelope, so neither the statement nor its
// signer can be replaced. It has no timestamp, so two builds of the same source by the same builder
// are identical.
type Provenance struct {
	Format    uint   `cbor:"0,keyasint"`
	Component string `cbor:"1,keyasint"`
	Version   string `cbor:"2,keyasint"`
	Counter   uint64 `cbor:"3,keyasint"`
	// Release is the digest of the encoded release with its Provenance field zeroed. The statement
	// thus covers every field that is known before signing.
	Release manifest.Digest `cbor:"4,keyasint"`
	// Variants lists the release's variants, in the same order.
	Variants []Subject `cbor:"5,keyasint"`
	// Tool is the program that built the release, such as "starling v0.4.0".
	Tool string `cbor:"6,keyasint"`
	// Source is the revision that was built, as given by the builder: a commit, a tag or a URL. It
	// may be empty.
	Source string `cbor:"7,keyasint,omitempty"`
}

// A Subject is one image that a provenance covers.
type Subject struct {
	_        struct{} `cbor:",toarray"`
	Name     string   // the variant's name
	Manifest manifest.Digest
	Bytes    uint64 // size of the image
}

// provenanceOf returns the provenance for r, whose Provenance field must still be zero.
func provenanceOf(r *manifest.Release, tool, source string) *Provenance {
	p := &Provenance{
		Format: ProvenanceFormat, Component: r.Component, Version: r.Version, Counter: r.Counter,
		Release: r.Digest(), Tool: tool, Source: source,
	}
	for _, v := range r.Variants {
		p.Variants = append(p.Variants, Subject{Name: v.Name, Manifest: v.Manifest, Bytes: v.Bytes})
	}
	return p
}

// seal signs p.
func (p *Provenance) seal(builder ed25519.PrivateKey) *envelope.Envelope {
	return envelope.New(envelope.Builder, ProvenanceFormat, BuildScope, p).Sign(builder)
}

// OpenProvenance verifies that data is the provenance that r refers to, signed by exactly one
// builder, and returns it with the builder's key.
func OpenProvenance(data []byte, r *manifest.Release) (*Provenance, envelope.Key, error) {
	if manifest.Sum(data) != r.Provenance {
		return nil, envelope.Key{}, errors.New("checksum does not match the release")
	}
	e, err := envelope.Decode(data, envelope.Builder)
	if err != nil {
		return nil, envelope.Key{}, err
	}
	key, ok := e.Signer()
	if !ok {
		return nil, envelope.Key{}, fmt.Errorf("%w: signed by %d builders, expected one", envelope.ErrUnsigned, len(e.Signatures))
	}
	if err := e.Verify(BuildScope, envelope.Only(key)); err != nil {
		return nil, envelope.Key{}, err
	}
	var p Provenance
	if err := e.Open(ProvenanceFormat, &p); err != nil {
		return nil, envelope.Key{}, err
	}
	bare := *r
	bare.Provenance = manifest.Digest{}
	want := provenanceOf(&bare, p.Tool, p.Source)
	if len(p.Tool) > MaxSourceBytes || len(p.Source) > MaxSourceBytes || !p.equal(want) {
		return nil, envelope.Key{}, errors.New("the provenance statement describes a different release")
	}
	return &p, key, nil
}

func (p *Provenance) equal(q *Provenance) bool {
	return envelope.New(envelope.Builder, ProvenanceFormat, BuildScope, p).Digest() ==
		envelope.New(envelope.Builder, ProvenanceFormat, BuildScope, q).Digest()
}

// defaultTool returns "starling" and the version of this module in the running program.
func defaultTool() string {
	const module = "github.com/starling-swarm/starling"
	version := "(devel)"
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range append(info.Deps, &info.Main) {
			if m.Path == module && m.Version != "" {
				version = m.Version
			}
		}
	}
	return "starling " + version
}
