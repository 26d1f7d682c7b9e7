package selfreport

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// LinksProtocol requests a member's Measurements. The request is EncodeRequest.
	LinksProtocol = "/starling/links/1"
	// MaxMeasurements bounds Measurements.Peers. Bound counts the peers that it drops.
	MaxMeasurements = 64
	// MaxMeasurementsBytes bounds the encoded Measurements.
	MaxMeasurementsBytes = 4 << 10
)

// Measurements are what a member has measured on its links to other members.
type Measurements struct {
	Format  uint          `cbor:"0,keyasint"`
	Peers   []Measurement `cbor:"1,keyasint,omitempty"`
	Omitted uint16        `cbor:"2,keyasint"` // peers beyond MaxMeasurements
}

// A Measurement describes the link to one peer. Zero is unknown.
type Measurement struct {
	_               struct{} `cbor:",toarray"`
	Peer            member.Index
	RoundTripMicros uint32
	// Packets were sent to the peer recently, and Retransmitted of them were retransmissions.
	Packets, Retransmitted uint32
	// Up and Down are the throughput of image transfers, in bytes per second.
	Up, Down uint64
}

// Encode returns the wire form of m. Call Bound first.
func (m *Measurements) Encode() []byte { return canonical.Encode(m) }

// ParseMeasurements decodes another member's response and limits its contents with Bound.
func ParseMeasurements(data []byte) (*Measurements, error) {
	var m Measurements
	if err := canonical.DecodeFormat(data, MaxMeasurementsBytes, "link measurements", format, &m); err != nil {
		return nil, err
	}
	m.Bound()
	return &m, nil
}

// Bound clamps all numbers, sorts the peers by descending traffic, and keeps at most
// MaxMeasurements peers.
func (m *Measurements) Bound() {
	for i := range m.Peers {
		p := &m.Peers[i]
		p.Up, p.Down, p.Retransmitted = min(p.Up, maxCount), min(p.Down, maxCount), min(p.Retransmitted, p.Packets)
	}
	slices.SortStableFunc(m.Peers, func(a, b Measurement) int {
		return cmp.Or(cmp.Compare(b.Up+b.Down, a.Up+a.Down), cmp.Compare(b.Packets, a.Packets))
	})
	keep := min(len(m.Peers), MaxMeasurements)
	m.Omitted = uint16(min(int(m.Omitted)+len(m.Peers)-keep, member.MaxMembers))
	m.Format, m.Peers = format, m.Peers[:keep]
}
