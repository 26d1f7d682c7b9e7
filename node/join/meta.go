package join

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// MetaProtocol sends a member the metadata that it lacks. DocumentProtocol sends a member one
	// document, identified by its digest.
	MetaProtocol     = "/starling/meta/1"
	DocumentProtocol = "/starling/document/1"

	// MetaFormat is the newest format of MetaRequest, MetaReply and DocumentRequest.
	MetaFormat = 1
	// MaxMetaRequestBytes and MaxMetaReplyBytes bound the messages. A reply may hold the trust
	// metadata, a full roster and a chain of orders.
	MaxMetaRequestBytes = 1 << 10
	MaxMetaReplyBytes   = 2 << 20
	// MaxAddresses bounds the addresses in a reply.
	MaxAddresses = 64
)

// A MetaRequest lists the metadata that a robot already has, so that only the rest is sent. Zero
// values request everything.
type MetaRequest struct {
	Format  uint            `cbor:"0,keyasint"`
	Trust   manifest.Digest `cbor:"1,keyasint"`
	Roster  manifest.Digest `cbor:"2,keyasint"`
	Genesis manifest.Digest `cbor:"3,keyasint"`
	Order   order.Pointer   `cbor:"4,keyasint"`
	Voters  uint32          `cbor:"5,keyasint"` // version of the known electorate
	Halt    uint64          `cbor:"6,keyasint"`
	Gossip  uint32          `cbor:"7,keyasint"` // number of the newest known gossip key
}

// An Address is the last known address of a member.
type Address struct {
	_       struct{} `cbor:",toarray"`
	Member  member.Index
	Host    string
	Gossip  uint16 // ports
	Bulk    uint16
	Control uint16
}

// A Proof is an order and its certificate, encoded.
type Proof struct {
	_           struct{} `cbor:",toarray"`
	Order       []byte
	Certificate []byte
}

// A MetaReply holds the metadata that the requester lacks. Other fields are empty. The requester
// verifies each part and does not rely on the sender.
type MetaReply struct {
	Format  uint   `cbor:"0,keyasint"`
	Trust   []byte `cbor:"1,keyasint"` // trust.Bundle
	Roster  []byte `cbor:"2,keyasint"` // envelope
	Genesis []byte `cbor:"3,keyasint"` // envelope
	// Chain lists the orders that changed the electorate after the requester's version, oldest
	// first. It has at most order.MaxChain orders.
	Chain []Proof `cbor:"4,keyasint"`
	Order []Proof `cbor:"5,keyasint"` // the newest, or none
	Halt  []byte  `cbor:"6,keyasint"` // envelope
	// GossipKeys lists the gossip encryption keys, newest first. GossipKey is the number of the
	// first.
	GossipKeys [][]byte  `cbor:"7,keyasint"`
	GossipKey  uint32    `cbor:"8,keyasint"`
	Addresses  []Address `cbor:"9,keyasint"`
}

// A DocumentRequest requests one document. Digest is the digest of the signed content for
// envelopes, delta.Name of the two images for a pack notice, and the digest of the bytes otherwise.
// The response is the document, or empty if the peer does not have it.
type DocumentRequest struct {
	Format uint            `cbor:"0,keyasint"`
	Kind   DocumentKind    `cbor:"1,keyasint"`
	Digest manifest.Digest `cbor:"2,keyasint"`
}

// A DocumentKind is the type of a requested document.
type DocumentKind string

// The kinds of documents that members store and serve to each other.
const (
	PlanDocument     DocumentKind = "plan"     // envelope
	ReportDocument   DocumentKind = "report"   // envelope
	RosterDocument   DocumentKind = "roster"   // envelope
	TrustDocument    DocumentKind = "trust"    // trust.Bundle
	ReleaseDocument  DocumentKind = "release"  // manifest.Release
	ManifestDocument DocumentKind = "manifest" // manifest.Manifest
	DeltaDocument    DocumentKind = "delta"    // envelope of a delta.Notice
	// ProvenanceDocument is the provenance of a release. It is requested by the digest in the
	// release, which covers the whole envelope.
	ProvenanceDocument DocumentKind = "provenance"
)

// Limit returns the largest size of a document of kind k, or zero for an unknown kind.
func (k DocumentKind) Limit() int {
	switch k {
	case PlanDocument:
		return envelope.MaxBytes(envelope.Plan)
	case ReportDocument:
		return envelope.MaxBytes(envelope.Report)
	case RosterDocument:
		return envelope.MaxBytes(envelope.Roster)
	case TrustDocument:
		return 1 << 20
	case ReleaseDocument:
		return manifest.MaxReleaseBytes
	case ManifestDocument:
		return manifest.MaxBytes
	case DeltaDocument:
		return envelope.MaxBytes(envelope.Delta)
	case ProvenanceDocument:
		return envelope.MaxBytes(envelope.Builder)
	}
	return 0
}

// Digest returns the digest by which a document of kind k is requested. It returns an error if the
// document is malformed.
func (k DocumentKind) Digest(data []byte) (manifest.Digest, error) {
	var kind envelope.Kind
	switch k {
	case PlanDocument:
		kind = envelope.Plan
	case ReportDocument:
		kind = envelope.Report
	case RosterDocument:
		kind = envelope.Roster
	case TrustDocument, ReleaseDocument, ManifestDocument, ProvenanceDocument:
		return manifest.Sum(data), nil
	case DeltaDocument:
		return delta.NameOf(data)
	default:
		return manifest.Digest{}, fmt.Errorf("document kind %q: %w", k, canonical.ErrMalformed)
	}
	e, err := envelope.Decode(data, kind)
	if err != nil {
		return manifest.Digest{}, err
	}
	return e.Digest(), nil
}

// DecodeMetaRequest parses a request.
func DecodeMetaRequest(data []byte) (*MetaRequest, error) {
	var r MetaRequest
	return &r, canonical.DecodeFormat(data, MaxMetaRequestBytes, "meta request", MetaFormat, &r)
}

// DecodeMetaReply parses a reply without verifying it.
func DecodeMetaReply(data []byte) (*MetaReply, error) {
	var r MetaReply
	if err := canonical.DecodeFormat(data, MaxMetaReplyBytes, "meta reply", MetaFormat, &r); err != nil {
		return nil, err
	}
	if len(r.Chain) > order.MaxChain || len(r.Order) > 1 || len(r.GossipKeys) > 4 || len(r.Addresses) > MaxAddresses {
		return nil, fmt.Errorf("meta reply: %w: too many parts", canonical.ErrMalformed)
	}
	return &r, nil
}

// DecodeDocumentRequest parses a request.
func DecodeDocumentRequest(data []byte) (*DocumentRequest, error) {
	var r DocumentRequest
	if err := canonical.DecodeFormat(data, MaxMetaRequestBytes, "document request", MetaFormat, &r); err != nil {
		return nil, err
	}
	if r.Kind.Limit() == 0 {
		return nil, fmt.Errorf("document request: %w: kind %q", canonical.ErrMalformed, r.Kind)
	}
	return &r, nil
}
