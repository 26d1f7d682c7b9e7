// Package audit is the form in which deciding robots, base nodes and operators' nodes write down what they
// have verified and when: who belonged, what was decided and on which evidence, what each robot said it ran.
//
// An audit is a row of segments, and a segment a row of records, of which each ends with a digest of itself and
// of the one before. A segment can be read alone: it begins with an Opening, which names the last record of the
// segment before, and goes on with copies of those earlier records that still hold.
//
// Documents in records carry their own signatures. That they were there at a time, and that nothing else was, is
// only the recorder's word, which it gives by signing a Head.
package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

const (
	// Format is that of segments and messages.
	Format = 1
	// MaxBytes and MaxSegments bound one machine's audit: the oldest segments go.
	MaxBytes, MaxSegments = 64 << 20, 256
	// MaxOpeningBytes bounds the record of an Opening.
	MaxOpeningBytes = 512

	headBytes = 4 + 1 + 8 + 1 // length of name and data, kind, time, length of name
)

// A Kind says what a record holds. Readers pass by those that they do not know.
type Kind uint8

// The kinds, with what Name and Data are. A record ends what an earlier one of its kind and name said.
const (
	Opened   Kind = 1  // an Opening
	Started  Kind = 2  // the recorder listens from here on; before, it did not
	Beat     Kind = 3  // it has listened until here
	Missed   Kind = 4  // it has dropped something since the record before, for want of time or space
	Trust    Kind = 5  // a trust.Bundle; the name changes with the keys that count
	Roster   Kind = 6  // an envelope
	Genesis  Kind = 7  // an envelope
	Seats    Kind = 8  // a join.Proof of an order that changes the electorate, named by its pointer
	Order    Kind = 9  // a join.Proof
	Halt     Kind = 10 // an envelope
	Release  Kind = 11 // a manifest.Release, named by its digest
	Plan     Kind = 12 // an envelope, named by the digest of its release
	Builder  Kind = 13 // an envelope, named so too
	Settings Kind = 14 // manifest.SettingsFile as read from the image; the name is "RELEASE/VARIANT"
	Switch   Kind = 15 // the first health report that names a release as running; "INDEX/COMPONENT"
	Report   Kind = 16 // a later one that says something new
	Presence Kind = 17 // a Contact; "INDEX"
	Decision Kind = 18 // a rollout.Decision that a voter has applied, named by its pointer
)

// A Record is one thing that a recorder has learnt.
type Record struct {
	Kind Kind
	Time time.Time // by the recorder's clock, to the millisecond
	Name string    // at most 255 bytes
	Data []byte
}

// An Opening is the first record of a segment.
type Opening struct {
	Format uint            `cbor:"0,keyasint"`
	Root   manifest.Digest `cbor:"1,keyasint"` // of the swarm's trust
	Number uint64          `cbor:"2,keyasint"` // 1, 2, …
	// Previous is the digest of the last record of the segment before; zero if there is none.
	Previous manifest.Digest `cbor:"3,keyasint"`
	// Carried is how many of the next records are copies, with the times that they had.
	Carried uint `cbor:"4,keyasint"`
	// Decided is the last decision that was written down before.
	Decided order.Pointer `cbor:"5,keyasint"`
}

// A Contact says whether a robot's reports arrive.
type Contact struct {
	// Silent says that none has since Last, in Unix milliseconds.
	Silent bool  `cbor:"0,keyasint"`
	Last   int64 `cbor:"1,keyasint"`
	// Thinned says that it tells of so many changes that not all are written down.
	Thinned bool `cbor:"2,keyasint"`
}

// Append adds a record to a segment's bytes. It takes the digest of the record before, zero for the
// first, and returns that of this one.
func Append(to []byte, before manifest.Digest, r Record) ([]byte, manifest.Digest) {
	start := len(to)
	to = binary.BigEndian.AppendUint32(to, uint32(len(r.Name)+len(r.Data)))
	to = binary.BigEndian.AppendUint64(append(to, byte(r.Kind)), uint64(r.Time.UnixMilli()))
	to = append(append(append(to, byte(len(r.Name))), r.Name...), r.Data...)
	sum := link(before, to[start:])
	return append(to, sum[:]...), sum
}

func link(before manifest.Digest, record []byte) manifest.Digest {
	h := sha256.New()
	h.Write(before[:])
	h.Write(record)
	return manifest.Digest(h.Sum(nil))
}

// Parse returns the records of a segment as far as their chain holds, the digest of the last of them, and how
// many bytes follow that are cut off or damaged. The records share their Data with segment.
func Parse(segment []byte) (all []Record, last manifest.Digest, unreadable int) {
	for len(segment) >= headBytes+sha256.Size {
		length, name := uint64(binary.BigEndian.Uint32(segment)), uint64(segment[headBytes-1])
		end := headBytes + length
		if name > length || end+sha256.Size > uint64(len(segment)) {
			break
		}
		sum := link(last, segment[:end])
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
