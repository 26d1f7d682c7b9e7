// Package audit defines the format of the audit log. Voters, base stations and operator nodes
// record in it what they verified and when: the membership, decisions and their evidence, and the
// release that each robot reported.
//
// An audit log is a sequence of segments, and a segment is a hash chain of records. Each segment
// can be read on its own. It begins with an Opening, which has the digest of the previous segment's
// last record, followed by copies of the earlier records that are still current.
//
// The documents in records carry their own signatures. Their times and the completeness of the log
// rest only on the recorder, which attests to them by signing a Head.
package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/evidence"
)

const (
	// Format is the format number of segments and messages.
	Format = 1
	// MaxBytes bounds a segment, and is the smallest default size of one machine's audit log. The log
	// may have MaxSegments for each MaxBytes of its size. Beyond that, the oldest segments are deleted.
	MaxBytes, MaxSegments = 64 << 20, 256
	// MaxOpeningBytes bounds the record of an Opening.
	MaxOpeningBytes = 512

	headBytes = 4 + 1 + 8 + 1 // length of name and data, kind, time, length of name
)

// A Kind is the type of a record. Readers skip unknown kinds.
type Kind uint8

// The kinds of records, with the meaning of Data and Name. A record supersedes earlier records of
// the same kind and name.
const (
	Opened   Kind = 1  // an Opening
	Started  Kind = 2  // recording starts here, after a gap
	Beat     Kind = 3  // heartbeat: recording was active until here
	Missed   Kind = 4  // events were dropped since the previous record, for lack of time or space
	Trust    Kind = 5  // a trust.Bundle; the name changes with the set of valid keys
	Roster   Kind = 6  // an envelope
	Genesis  Kind = 7  // an envelope
	Seats    Kind = 8  // a join.Proof of an order that changes the electorate, named by its pointer
	Order    Kind = 9  // a join.Proof
	Halt     Kind = 10 // an envelope
	Release  Kind = 11 // a manifest.Release, named by its digest
	Plan     Kind = 12 // an envelope, named by the digest of its release
	Builder  Kind = 13 // an envelope, named by the digest of its release
	Settings Kind = 14 // manifest.SettingsFile as read from the image; the name is "RELEASE/VARIANT"
	Switch   Kind = 15 // the first health report in which a release runs; the name is "INDEX/COMPONENT"
	Report   Kind = 16 // a later health report that differs from the previous one
	Presence Kind = 17 // a Contact; the name is "INDEX"
	Decision Kind = 18 // a rollout.Decision that a voter has applied, named by its pointer
	Receipt  Kind = 19 // an envelope with a control.Receipt; the name is "INDEX"; it supersedes nothing

	Withdrawal Kind = 20 // an envelope with a rollout.Withdrawal that the voters have not recorded; it supersedes nothing
	// LockReceipt is like Receipt, for a command on the update lock. Older readers would report such a
	// Receipt as forged.
	LockReceipt Kind = 21
	// RollbackReceipt is like LockReceipt, for a rollback of one robot.
	RollbackReceipt Kind = 22
	// RollbackToReceipt is like LockReceipt, for a rollback of one robot that names its target.
	RollbackToReceipt Kind = 23
)

// A Record is one event in the audit log.
type Record struct {
	Kind Kind
	Time time.Time // by the recorder's clock, to the millisecond
	Name string    // at most 255 bytes
	Data []byte
}

// An Opening is the first record of a segment of the audit log. It links the segment to the
// previous one.
type Opening struct {
	Format uint            `cbor:"0,keyasint"`
	Root   manifest.Digest `cbor:"1,keyasint"` // digest of the swarm's trust root
	Number uint64          `cbor:"2,keyasint"` // 1, 2, …
	// Previous is the digest of the previous segment's last record, or zero if there is none.
	Previous manifest.Digest `cbor:"3,keyasint"`
	// Carried is the number of following records that are copies, with their original times.
	Carried uint `cbor:"4,keyasint"`
	// Decided is the last decision recorded before this segment.
	Decided order.Pointer `cbor:"5,keyasint"`
}

// A Contact records whether a robot's reports are arriving.
type Contact struct {
	// Silent is true if no report has arrived since Last, in Unix milliseconds.
	Silent bool  `cbor:"0,keyasint"`
	Last   int64 `cbor:"1,keyasint"`
	// Thinned is true if the robot reports so many changes that not all are recorded.
	Thinned bool `cbor:"2,keyasint"`
}

// Append appends r to the encoded log segment given as to. It returns the extended segment and the
// digest of the new record. The parameter before is the digest of the previous record, or zero for
// the first record.
func Append(to []byte, before manifest.Digest, r Record) ([]byte, manifest.Digest) {
	start := len(to)
	to = binary.BigEndian.AppendUint32(to, uint32(len(r.Name)+len(r.Data)))
	to = binary.BigEndian.AppendUint64(append(to, byte(r.Kind)), uint64(r.Time.UnixMilli()))
	to = append(append(append(to, byte(len(r.Name))), r.Name...), r.Data...)
	sum := chainDigest(before, to[start:])
	return append(to, sum[:]...), sum
}

func chainDigest(before manifest.Digest, record []byte) manifest.Digest {
	h := sha256.New()
	h.Write(before[:])
	h.Write(record)
	return manifest.Digest(h.Sum(nil))
}

// Parse returns the records of a segment up to the first break in the hash chain. It also returns
// the digest of the last of those records, and the number of truncated or damaged bytes that follow
// it. The records' Data fields share memory with segment.
func Parse(segment []byte) (all []Record, last manifest.Digest, unreadable int) {
	for len(segment) >= headBytes+sha256.Size {
		length, name := uint64(binary.BigEndian.Uint32(segment)), uint64(segment[headBytes-1])
		end := headBytes + length
		if name > length || end+sha256.Size > uint64(len(segment)) {
			break
		}
		sum := chainDigest(last, segment[:end])
		if !bytes.Equal(sum[:], segment[end:end+sha256.Size]) {
			break
		}
		all = append(all, Record{
			Kind: Kind(segment[4]), Time: time.UnixMilli(int64(binary.BigEndian.Uint64(segment[5:]))),
			Name: string(segment[headBytes : headBytes+name]), Data: segment[headBytes+name : end],
		})
		last, segment = sum, segment[end+sha256.Size:]
	}
	return all, last, len(segment)
}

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
