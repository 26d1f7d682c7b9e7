// Package audited answers what a robot ran at a time, from the audits that several members have kept.
//
// Collect fetches segments into a File, which may be written out and handed on. File.Sheet verifies it and needs
// nothing else: the sheet on the operator's laptop and that of whoever gets the file are made the same way.
package audited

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
	// MaxFileBytes bounds an exported file.
	MaxFileBytes = 512 << 20

	magic  = "starling audit\n"
	format = 1
)

var (
	// ErrNoAudit is returned for a file that starling audit export has not written.
	ErrNoAudit = errors.New("not a file of starling audit export")
	// ErrDamaged is wrapped when a file or a segment is not what was signed.
	ErrDamaged = errors.New("not as it was signed")
)

// A File is a question, and all that its answer rests on.
type File struct {
	Swarm string `cbor:"0,keyasint"`
	Robot string `cbor:"1,keyasint"`
	At    int64  `cbor:"2,keyasint"` // Unix milliseconds
	// Trust and Roster are the newest when it was collected.
	Trust  []byte `cbor:"3,keyasint"`
	Roster []byte `cbor:"4,keyasint"`
	Parts  []Part `cbor:"5,keyasint"`
	// Missing says of members that may have an audit why nothing of it is here.
	Missing []string `cbor:"6,keyasint"`

	collector envelope.Key // who has signed the file; zero unless it was read
}

// A Part is one segment, signed by its recorder.
type Part struct {
	Head      audit.Head `cbor:"0,keyasint"`
	Signature []byte     `cbor:"1,keyasint"`
	Data      []byte     `cbor:"2,keyasint"`
}

// signer is the recorder's key.
func (p *Part) signer() (envelope.Key, error) {
	key, err := audit.Recorded.Verify(p.Head.Digest(), p.Signature)
	if err != nil || p.Head.Bytes != uint64(len(p.Data)) || p.Head.Sum != manifest.Sum(p.Data) {
		return key, fmt.Errorf("%w: a segment does not fit its recorder's signature", ErrDamaged)
	}
	return key, nil
}

type sealed struct {
	Format    uint   `cbor:"0,keyasint"`
	Body      []byte `cbor:"1,keyasint"`
	Signature []byte `cbor:"2,keyasint"`
}

// Encode returns the file's bytes. sign gives the audit.Collected signature on a digest, so that nobody can take
// out a recorder that disagrees, or change the question.
func (f *File) Encode(sign func(manifest.Digest) ([]byte, error)) ([]byte, error) {
	body := canonical.Encode(f)
	signature, err := sign(manifest.Sum(body))
	if err != nil {
		return nil, err
	}
	return append([]byte(magic), canonical.Encode(sealed{format, body, signature})...), nil
}

// Decode reads what Encode wrote. Errors wrap ErrNoAudit, ErrDamaged or canonical.ErrFuture.
func Decode(data []byte) (*File, error) {
	data, ok := bytes.CutPrefix(data, []byte(magic))
	if !ok {
		return nil, ErrNoAudit
	}
	var s sealed
	if err := canonical.DecodeFormat(data, MaxFileBytes, "audit", format, &s); errors.Is(err, canonical.ErrFuture) {
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf("%w: it is cut short, or damaged", ErrDamaged)
	}
	key, err := audit.Collected.Verify(manifest.Sum(s.Body), s.Signature)
	f := &File{}
	if err != nil || canonical.Decode(s.Body, MaxFileBytes, f) != nil {
		return nil, fmt.Errorf("%w: it was changed after it was exported", ErrDamaged)
	}
	f.collector = key
	return f, nil
}
