package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/gossip/member"
)

// ErrMeta is wrapped by DecodeMeta's errors. A member with such metadata is rejected. It must be
// faulty or malicious, because all formats share the same header.
var ErrMeta = errors.New("gossip: unreadable metadata")

const (
	// MetaFormat is the newest metadata format this build reads and writes.
	MetaFormat = 1
	// MaxMetaBytes bounds the metadata that this build writes.
	MaxMetaBytes = 16
	// maxForeignMeta bounds the metadata accepted from newer builds. Every alive message carries
	// it, so its size affects the whole swarm.
	maxForeignMeta = 64

	metaBytes    = 10 // of format 1
	metaHeadSize = 5  // format and ports, the same in every format
)

// The bits of Meta.Flags.
const (
	FlagVoter    uint8 = 1 << iota // is a voter
	FlagLeader                     // believes that it is the leader
	FlagOperator                   // is an operator's node
	FlagHeld                       // its update gate is closed
	FlagHalted                     // updates are frozen on it
	FlagLeaving                    // is shutting down; set by Leave
	FlagTooOld                     // does not support the swarm's feature level

	allFlags = FlagTooOld<<1 - 1
)

// The values of Meta.Health.
const (
	HealthUnknown uint8 = 0
	HealthGood    uint8 = 1
	HealthBad     uint8 = 2
)

// A Meta is the unsigned metadata that a member gossips about itself. It is a hint for displays and
// peer selection, and must never cause an install or advance a rollout. It contains no digests,
// because incompressible bytes make a full state exchange twelve times larger.
type Meta struct {
	Bulk, Control uint16       // ports of its two libp2p hosts; 0: none
	Release       uint8        // low bits of the sum of the running releases' counters
	Phase         member.Phase // of its most active component
	Progress      uint8        // download progress in tenths: 0 to 10
	Health        uint8        // HealthUnknown, HealthGood or HealthBad
	Flags         uint8        // FlagVoter and so on
	Level         uint8        // highest feature level that it supports
}

// Encode packs m into ten bytes, deterministically. It clamps numbers to their range, and writes an
// unknown phase or health as zero.
func (m Meta) Encode() []byte {
	if int(m.Phase) >= member.Phases {
		m.Phase = member.Idle
	}
	if m.Health > HealthBad {
		m.Health = HealthUnknown
	}
	b := make([]byte, metaBytes)
	b[0] = MetaFormat
	binary.BigEndian.PutUint16(b[1:], m.Bulk)
	binary.BigEndian.PutUint16(b[3:], m.Control)
	b[5] = m.Release
	b[6] = uint8(m.Phase)<<4 | min(m.Progress, 10)
	b[7] = m.Health
	b[8] = m.Flags & allFlags
	b[9] = m.Level
	return b
}

// DecodeMeta is the inverse of Encode. If the format is newer than MetaFormat, it reads only the
// ports, which have the same offset in every format. On failure it returns the zero Meta and an
// error wrapping ErrMeta.
func DecodeMeta(b []byte) (Meta, error) {
	if len(b) < metaHeadSize || len(b) > maxForeignMeta || b[0] == 0 {
		return Meta{}, fmt.Errorf("%w: invalid size (%d bytes) or format", ErrMeta, len(b))
	}
	m := Meta{Bulk: binary.BigEndian.Uint16(b[1:]), Control: binary.BigEndian.Uint16(b[3:])}
	if b[0] > MetaFormat {
		return m, nil
	}
	if len(b) != metaBytes {
		return Meta{}, fmt.Errorf("%w: %d bytes, but format 1 requires %d bytes", ErrMeta, len(b), metaBytes)
	}
	m.Release, m.Phase, m.Progress = b[5], member.Phase(b[6]>>4), b[6]&0x0f
	m.Health, m.Flags, m.Level = b[7], b[8], b[9]
	if int(m.Phase) >= member.Phases || m.Progress > 10 || m.Health > HealthBad || m.Flags&^allFlags != 0 {
		return Meta{}, fmt.Errorf("%w: a value is out of range: phase %d, progress %d, health %d, flags %#x", ErrMeta, m.Phase, m.Progress, m.Health, m.Flags)
	}
	return m, nil
}
