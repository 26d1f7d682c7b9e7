// Package own is what a member says of itself when somebody looks at the swarm: whom it hears, which pieces
// it has, how its probes go. Nothing is decided by it.
package own

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/text"
)

const (
	// Protocol asks a member for a View.
	Protocol = "/starling/own/1"
	format   = 1
	// MaxQuestionBytes and MaxBytes bound what is said in it. Most answers have less than a kilobyte.
	MaxQuestionBytes = 16
	MaxBytes         = 32 << 10

	// These bound a View. Bound leaves out what is more.
	MaxLinks    = 12
	MaxParts    = 64
	maxPrograms = member.MaxComponents + 1 // and starlingd itself
	maxProbes   = 12                       // of one program
	maxMetrics  = 64
	maxName     = 64
	maxText     = 120
	// most is more bytes, or bytes per second, than any machine has, and exact in every reader of JSON.
	most = 1 << 53
)

// A View is what a member says of itself. It has ages and no times: robots' clocks differ.
type View struct {
	Format   uint      `cbor:"0,keyasint"`
	Links    []Link    `cbor:"1,keyasint,omitempty"`
	Hears    uint16    `cbor:"2,keyasint"`
	Programs []Program `cbor:"3,keyasint,omitempty"`
	Free     uint64    `cbor:"4,keyasint"`
	Disk     uint64    `cbor:"5,keyasint"`
	Metrics  []Metric  `cbor:"6,keyasint,omitempty"`
}

// A Link is the way to another member. Up and Down are bytes of images per second.
type Link struct {
	_               struct{} `cbor:",toarray"`
	Member          member.Index
	RoundTripMicros uint32
	Up, Down        uint64
}

// A Program is one component.
type Program struct {
	_                  struct{} `cbor:",toarray"`
	Component, Running string
	Phase              member.Phase
	Lock               string
	Probes             []Probe
	// Version is that of the image of which it has Parts; Pieces is 0 if there is none.
	Version string
	Pieces  uint16
	Parts   string
}

// A Probe is how one went last.
type Probe struct {
	_      struct{} `cbor:",toarray"`
	Name   string
	Result Result
	Text   string
	Age    uint32 // seconds
}

// A Result is what a probe has said.
type Result uint8

// The results, the gravest first.
const (
	Fails Result = iota
	NotRun
	Passes
)

// String is the word for people.
func (r Result) String() string { return [...]string{"fails", "not run", "passes"}[r] }

// A Metric is the newest value of one.
type Metric struct {
	_     struct{} `cbor:",toarray"`
	Name  string
	Value float64
	Age   uint32 // seconds
}

type question struct {
	Format uint `cbor:"0,keyasint"`
}

// Question is the request for a View.
func Question() []byte { return canonical.Encode(question{format}) }

// CheckQuestion reads one. Errors are those of canonical.DecodeFormat.
func CheckQuestion(data []byte) error {
	return canonical.DecodeFormat(data, MaxQuestionBytes, "question", format, &question{})
}

// Encode is v, which Bound has seen, as it is sent.
func (v *View) Encode() []byte { return canonical.Encode(v) }

// Parse reads what another member has sent, and bounds it.
func Parse(data []byte) (*View, error) {
	var v View
	if err := canonical.DecodeFormat(data, MaxBytes, "own view", format, &v); err != nil {
		return nil, err
	}
	for _, p := range v.Programs {
		bad := int(p.Phase) >= member.Phases || p.Pieces > manifest.MaxPieces ||
			len(p.Parts) != min(int(p.Pieces), MaxParts) || strings.Trim(p.Parts, "0123456789") != ""
		for _, probe := range p.Probes {
			bad = bad || probe.Result > Passes
		}
		if bad {
			return nil, fmt.Errorf("own view: %w: a program", canonical.ErrMalformed)
		}
	}
	v.Bound()
	return &v, nil
}

// Bound keeps what matters most of each list, makes text harmless in a terminal, and numbers finite.
func (v *View) Bound() {
	v.Format, v.Hears = format, min(v.Hears, member.MaxMembers)
	v.Disk = min(v.Disk, most)
	v.Free = min(v.Free, v.Disk)
	v.boundLinks()
	v.Programs = v.Programs[:min(len(v.Programs), maxPrograms)]
	for i := range v.Programs {
		v.Programs[i].bound()
	}
	metrics := v.Metrics[:0]
	for _, m := range v.Metrics {
		if m.Name = text.Plain(m.Name, maxName); len(metrics) < maxMetrics && !math.IsNaN(m.Value) && !math.IsInf(m.Value, 0) {
			metrics = append(metrics, m)
		}
	}
	v.Metrics = metrics
}

// boundLinks keeps the busiest, then the nearest, and each member once.
func (v *View) boundLinks() {
	for i := range v.Links {
		l := &v.Links[i]
		l.Up, l.Down = min(l.Up, most), min(l.Down, most)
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
		*name = text.Plain(*name, maxName)
	}
	p.Lock = text.Plain(p.Lock, maxText)
	if len(p.Probes) > maxProbes { // those that fail stay
		slices.SortStableFunc(p.Probes, func(a, b Probe) int { return int(a.Result) - int(b.Result) })
		p.Probes = p.Probes[:maxProbes]
	}
	for i := range p.Probes {
		probe := &p.Probes[i]
		probe.Name, probe.Text = text.Plain(probe.Name, maxName), text.Plain(probe.Text, maxText)
	}
}
