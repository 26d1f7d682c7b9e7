package audit

import (
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/evidence"
)

const (
	// Protocol, on the bulk host, asks a member for a page of its audit.
	Protocol = "/starling/audit/1"
	// Schema is that of a Page.
	Schema = "starling.audit-page/v1"
	// MaxPageBytes bounds a page's data: a narrow radio carries several within the time for a call.
	MaxPageBytes = 32 << 10
	// MaxRequestBytes and MaxAnswerBytes bound the messages.
	MaxRequestBytes, MaxAnswerBytes = 256, MaxPageBytes + 1<<10

	// Recorded is a recorder's word for a Head.
	Recorded evidence.Domain = "starling/audit/1"
	// Collected is the word of the node that has put segments of several recorders into one file.
	Collected evidence.Domain = "starling/audit-collected/1"
)

// A Request asks first for the segment that covers a time, and then for its further pages.
type Request struct {
	Format uint   `cbor:"0,keyasint" json:"-"`
	Node   string `cbor:"-" json:"node,omitempty"` // empty is the node that is asked
	// At is in Unix milliseconds. Who has nothing so old gives the oldest segment.
	At int64 `cbor:"1,keyasint" json:"at_ms,omitempty"`
	// Segment is that of the first page's Head, and Offset how many of its bytes have come.
	Segment uint64 `cbor:"2,keyasint" json:"segment,omitempty"`
	Offset  uint64 `cbor:"3,keyasint" json:"offset,omitempty"`
	// Seal asks the own node for nothing but its Collected signature on this digest.
	Seal string `cbor:"-" json:"seal,omitempty"`
}

// A Page is a part of a segment. The first has Head and Signature.
type Page struct {
	Format    uint   `cbor:"0,keyasint" json:"-"`
	Schema    string `cbor:"-" json:"schema"`
	Refusal   string `cbor:"1,keyasint" json:"-"`
	Head      Head   `cbor:"2,keyasint" json:"head"`
	Signature []byte `cbor:"3,keyasint" json:"signature"` // Recorded, on the Head's Digest
	Data      []byte `cbor:"4,keyasint" json:"data"`
}

// A Head is a segment as it was when somebody asked.
type Head struct {
	Segment uint64          `cbor:"0,keyasint" json:"segment"` // 0: this machine has no audit
	Bytes   uint64          `cbor:"1,keyasint" json:"bytes"`
	Sum     manifest.Digest `cbor:"2,keyasint" json:"sum"`     // of those bytes
	Time    int64           `cbor:"3,keyasint" json:"time_ms"` // of the answer, by the recorder's clock
}

// Digest is what the recorder signs.
func (h Head) Digest() manifest.Digest { return manifest.Sum(canonical.Encode(h)) }
