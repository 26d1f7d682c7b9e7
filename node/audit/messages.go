package audit

import (
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/evidence"
)

const (
	// Protocol requests a page of a member's audit log. It runs on the bulk host.
	Protocol = "/starling/audit/1"
	// Schema is the JSON schema name of a Page.
	Schema = "starling.audit-page/v1"
	// MaxPageBytes bounds a page's data, so that even a slow radio link carries several pages
	// within the timeout of a call.
	MaxPageBytes = 32 << 10
	// MaxRequestBytes and MaxAnswerBytes bound the messages.
	MaxRequestBytes, MaxAnswerBytes = 256, MaxPageBytes + 1<<10

	// Recorded is the signature domain for a recorder's Head.
	Recorded evidence.Domain = "starling/audit/1"
	// Collected is the signature domain for the node that combines the segments of several
	// recorders into one file.
	Collected evidence.Domain = "starling/audit-collected/1"
)

// A Request asks for one page of an audit log. The first request selects the log segment that
// covers a given time, and later requests fetch the remaining pages of that segment.
type Request struct {
	Format uint   `cbor:"0,keyasint" json:"-"`
	Node   string `cbor:"-" json:"node,omitempty"` // empty means the node that receives the request
	// At is in Unix milliseconds. A node without records that old returns its oldest segment.
	At int64 `cbor:"1,keyasint" json:"at_ms,omitempty"`
	// Segment is the number in the first page's Head. Offset is the number of bytes already
	// received.
	Segment uint64 `cbor:"2,keyasint" json:"segment,omitempty"`
	Offset  uint64 `cbor:"3,keyasint" json:"offset,omitempty"`
	// Seal, if set, requests only the local node's Collected signature on this digest.
	Seal string `cbor:"-" json:"seal,omitempty"`
}

// A Page is a part of a segment. Only the first page has Head and Signature.
type Page struct {
	Format    uint   `cbor:"0,keyasint" json:"-"`
	Schema    string `cbor:"-" json:"schema"`
	Refusal   string `cbor:"1,keyasint" json:"-"`
	Head      Head   `cbor:"2,keyasint" json:"head"`
	Signature []byte `cbor:"3,keyasint" json:"signature"` // on the Head's Digest, in domain Recorded
	Data      []byte `cbor:"4,keyasint" json:"data"`
}

// A Head describes a segment at the time of a request.
type Head struct {
	Segment uint64          `cbor:"0,keyasint" json:"segment"` // 0 if this machine has no audit log
	Bytes   uint64          `cbor:"1,keyasint" json:"bytes"`
	Sum     manifest.Digest `cbor:"2,keyasint" json:"sum"`     // digest of those bytes
	Time    int64           `cbor:"3,keyasint" json:"time_ms"` // time of the response, by the recorder's clock
}

// Digest returns the digest of h. The member that keeps the audit log signs this digest.
func (h Head) Digest() manifest.Digest { return manifest.Sum(canonical.Encode(h)) }
