// Package auditreport determines what a robot ran at a given time, from the audit logs of several
// members.
//
// Collector.Collect fetches segments into a File, which can be exported. File.Sheet verifies the
// file and builds the report without any other input. The operator and a recipient of the exported
// file therefore get their reports in the same way.
package auditreport

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/audit"
)

const (
	// MaxFileBytes limits the size of an exported file.
	MaxFileBytes = 512 << 20

	magic  = "starling audit\n"
	format = 1
)

var (
	// ErrNotAuditFile is returned for a file that was not written by "starling audit export".
	ErrNotAuditFile = errors.New("not a file from \"starling audit export\"")
	// ErrDamaged is wrapped when a file or a segment does not match its signature.
	ErrDamaged = errors.New("verification failed")
)

// A File holds an audit query (swarm, robot and time) and all evidence needed to answer it.
type File struct {
	Swarm string `cbor:"0,keyasint"`
	Robot string `cbor:"1,keyasint"`
	At    int64  `cbor:"2,keyasint"` // Unix milliseconds
	// Trust and Roster are the newest trust metadata and roster at the time of collection.
	Trust    []byte    `cbor:"3,keyasint"`
	Roster   []byte    `cbor:"4,keyasint"`
	Segments []Segment `cbor:"5,keyasint"`
	// Missing explains, for each member whose audit log could not be fetched, why not.
	Missing []string `cbor:"6,keyasint"`

	collector envelope.Key // the key that signed the file; set only by Decode
}

// A Segment is one segment of an audit log, signed by the member that recorded it.
type Segment struct {
	Head      audit.Head `cbor:"0,keyasint"`
	Signature []byte     `cbor:"1,keyasint"`
	Data      []byte     `cbor:"2,keyasint"`
}

// signer verifies the segment and returns the recorder's key.
func (p *Segment) signer() (envelope.Key, error) {
	key, err := audit.Recorded.Verify(p.Head.Digest(), p.Signature)
	if err != nil || p.Head.Bytes != uint64(len(p.Data)) || p.Head.Sum != manifest.Sum(p.Data) {
		return key, fmt.Errorf("%w: a segment does not match its recorder's signature", ErrDamaged)
	}
	return key, nil
}

type sealed struct {
	Format    uint   `cbor:"0,keyasint"`
	Body      []byte `cbor:"1,keyasint"`
	Signature []byte `cbor:"2,keyasint"`
}

// Encode serialises and signs f. The callback must return a signature of kind audit.Collected for
// the given digest. The signature prevents anyone from changing the query or removing the records
// of a member that disagrees with the others.
func (f *File) Encode(sign func(manifest.Digest) ([]byte, error)) ([]byte, error) {
	body := canonical.Encode(f)
	signature, err := sign(manifest.Sum(body))
	if err != nil {
		return nil, err
	}
	return append([]byte(magic), canonical.Encode(sealed{format, body, signature})...), nil
}

// Decode parses and verifies the output of Encode. Errors wrap ErrNotAuditFile, ErrDamaged or
// canonical.ErrFuture.
func Decode(data []byte) (*File, error) {
	data, ok := bytes.CutPrefix(data, []byte(magic))
	if !ok {
		return nil, ErrNotAuditFile
	}
	var s sealed
	if err := canonical.DecodeFormat(data, MaxFileBytes, "audit", format, &s); errors.Is(err, canonical.ErrFuture) {
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf("%w: the file is truncated or damaged", ErrDamaged)
	}
	key, err := audit.Collected.Verify(manifest.Sum(s.Body), s.Signature)
	f := &File{}
	if err != nil || canonical.Decode(s.Body, MaxFileBytes, f) != nil {
		return nil, fmt.Errorf("%w: the file was modified after it was exported", ErrDamaged)
	}
	f.collector = key
	return f, nil
}
