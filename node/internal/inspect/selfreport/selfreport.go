// Package selfreport defines the details that a member reports about itself on request: its links, its
// downloaded pieces and its probe results. They are for display only, and no decision depends on
// them.
package selfreport

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// Protocol is the protocol for requesting a member's View.
	Protocol = "/starling/own/1"
	format   = 1
	// MaxRequestBytes and MaxBytes limit the encoded request and response. Most responses are
	// under a kilobyte.
	MaxRequestBytes = 16
	MaxBytes        = 32 << 10

	// Limits of a View. Bound drops the excess.
	MaxLinks    = 12
	MaxParts    = 64
	maxPrograms = member.MaxComponents + 1 // plus starlingd itself
	maxProbes   = 12                       // per program
	maxMetrics  = 64
	maxName     = 64
	maxText     = 120
	// maxCount caps sizes and rates. It exceeds any real value, and every JSON parser represents it
	// exactly.
	maxCount = 1 << 53
)

// A View holds the details that a member reports about itself. It uses ages instead of timestamps,
// because robots' clocks differ.
type View struct {
	Format    uint      `cbor:"0,keyasint"`
	Links     []Link    `cbor:"1,keyasint,omitempty"`
	Reachable uint16    `cbor:"2,keyasint"`
	Programs  []Program `cbor:"3,keyasint,omitempty"`
	Free      uint64    `cbor:"4,keyasint"`
	Disk      uint64    `cbor:"5,keyasint"`
	Metrics   []Metric  `cbor:"6,keyasint,omitempty"`
}

// A Link describes the connection to another member. Up and Down are image transfer rates in bytes
// per second.
type Link struct {
	_               struct{} `cbor:",toarray"`
	Member          member.Index
	RoundTripMicros uint32
	Up, Down        uint64
}

// A Program describes one component.
type Program struct {
	_                  struct{} `cbor:",toarray"`
	Component, Running string
	Phase              member.Phase
	Lock               string
	Probes             []Probe
	// Version is the release whose download progress Parts shows. Pieces is 0 if there is no image.
	Version string
	Pieces  uint16
	Parts   string
}

// A Probe is the latest result of a health probe.
type Probe struct {
	_      struct{} `cbor:",toarray"`
	Name   string
	Result Result
	Text   string
	Age    uint32 // seconds
}

// A Result is the outcome of a probe.
type Result uint8

// Probe results, the most severe first.
const (
	Fails Result = iota
	NotRun
	Passes
)

// String returns the result's display text.
func (r Result) String() string { return [...]string{"fails", "not run", "passes"}[r] }

// A Metric is the latest value of a metric.
type Metric struct {
	_     struct{} `cbor:",toarray"`
	Name  string
	Value float64
	Age   uint32 // seconds
}

type request struct {
	Format uint `cbor:"0,keyasint"`
}

// EncodeRequest returns the encoded request for a View.
func EncodeRequest() []byte { return canonical.Encode(request{format}) }

// CheckRequest validates an encoded request. It returns the errors of canonical.DecodeFormat.
func CheckRequest(data []byte) error {
	return canonical.DecodeFormat(data, MaxRequestBytes, "question", format, &request{})
}

// Encode returns the wire form of v. Call Bound first.
func (v *View) Encode() []byte { return canonical.Encode(v) }

// Parse decodes another member's response and limits its contents with Bound.
func Parse(data []byte) (*View, error) {
	var v View
	if err := canonical.DecodeFormat(data, MaxBytes, "node details", format, &v); err != nil {
		return nil, err
	}
	for _, p := range v.Programs {
		bad := int(p.Phase) >= member.Phases || p.Pieces > manifest.MaxPieces ||
			len(p.Parts) != min(int(p.Pieces), MaxParts) || strings.Trim(p.Parts, "0123456789") != ""
		for _, probe := range p.Probes {
			bad = bad || probe.Result > Passes
		}
		if bad {
			return nil, fmt.Errorf("node details: %w: invalid program entry", canonical.ErrMalformed)
		}
	}
	v.Bound()
	return &v, nil
}

// Bound truncates each list to its most important entries, makes text safe for terminals, and drops
// metrics that are not finite.
func (v *View) Bound() {
	v.Format, v.Reachable = format, min(v.Reachable, member.MaxMembers)
	v.Disk = min(v.Disk, maxCount)
	v.Free = min(v.Free, v.Disk)
	v.boundLinks()
	v.Programs = v.Programs[:min(len(v.Programs), maxPrograms)]
	for i := range v.Programs {
		v.Programs[i].bound()
	}
	metrics := v.Metrics[:0]
	for _, m := range v.Metrics {
		if m.Name = human.OneLine(m.Name, maxName); len(metrics) < maxMetrics && !math.IsNaN(m.Value) && !math.IsInf(m.Value, 0) {
			metrics = append(metrics, m)
		}
	}
	v.Metrics = metrics
}

// boundLinks keeps at most one link per member, preferring high traffic and then low latency.
func (v *View) boundLinks() {
	for i := range v.Links {
		l := &v.Links[i]
		l.Up, l.Down = min(l.Up, maxCount), min(l.Down, maxCount)
	}
	slices.SortStableFunc(v.Links, func(a, b Link) int {
		return cmp.Or(cmp.Compare(b.Up+b.Down, a.Up+a.Down), int(a.RoundTripMicros/2)-int(b.RoundTripMicros/2), int(a.Member)-int(b.Member))
	})
	var seen []member.Index
	links := v.Links[:0]
	for _, l := range v.Links {
		if len(links) < MaxLinks && !slices.Contains(seen, l.Member) {
			links, seen = append(links, l), append(seen, l.Member)
		}
	}
	v.Links = links
}

func (p *Program) bound() {
	for _, name := range []*string{&p.Component, &p.Running, &p.Version} {
		*name = human.OneLine(*name, maxName)
	}
	p.Lock = human.OneLine(p.Lock, maxText)
	if len(p.Probes) > maxProbes { // keep the failing probes
		slices.SortStableFunc(p.Probes, func(a, b Probe) int { return int(a.Result) - int(b.Result) })
		p.Probes = p.Probes[:maxProbes]
	}
	for i := range p.Probes {
		probe := &p.Probes[i]
		probe.Name, probe.Text = human.OneLine(probe.Name, maxName), human.OneLine(probe.Text, maxText)
	}
}

// Held is the set of verified pieces of an image or a pack.
type Held struct {
	Have   manifest.Bitmap
	Pieces int
}

// share divides the pieces into n ranges. It returns how many pieces of range i are held, and how
// many pieces that range has, which is at least one.
func (h Held) share(i, n int) (have, of int) {
	from := i * h.Pieces / n
	to := max((i+1)*h.Pieces/n, from+1)
	for p := from; p < to; p++ {
		if h.Have.Has(p) {
			have++
		}
	}
	return have, to - from
}

// Parts encodes download progress as a string of digits. It divides the image into at most MaxParts
// equal ranges, with one digit per range: 0 means empty and 9 means complete. The parameter pack is
// the delta pack that is being downloaded for the image, or the zero value. Progress on the pack
// raises the digits of incomplete ranges, but never to 9.
func Parts(image, pack Held) string {
	out := make([]byte, min(image.Pieces, MaxParts))
	for i := range out {
		have, of := image.share(i, len(out))
		packed, ofPack := pack.share(i, len(out))
		switch some := have*ofPack + (of-have)*packed; {
		case have == of:
			out[i] = '9'
		case some == 0:
			out[i] = '0'
		default:
			out[i] = '0' + byte(min(8, 1+8*some/(of*ofPack)))
		}
	}
	return string(out)
}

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
