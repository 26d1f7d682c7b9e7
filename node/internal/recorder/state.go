package recorder

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// maxTrusts bounds the sets of keys whose trust metadata is carried on, for what they have signed.
const maxTrusts = 4

// state is what the audit says so far: the records that no later one has ended.
type state struct {
	holds   map[subject]held
	count   uint64 // of records so far
	decided order.Pointer
	robots  []*robot       // by index
	batch   []audit.Record // not written yet

	seen     *verified.View           // the last that was compared with holds
	rosterAt time.Time                // when the last roster was noted
	looked   bool                     // for documents, a moment ago
	asked    map[manifest.Digest]bool // documents for which other members were asked during this segment
}

type subject struct {
	kind audit.Kind
	name string
}

type held struct {
	audit.Record
	count uint64
}

func newState() state { return state{holds: map[subject]held{}, asked: map[manifest.Digest]bool{}} }

// note adds a record to the audit.
func (s *state) note(k audit.Kind, at time.Time, name string, data []byte) {
	rec := audit.Record{Kind: k, Time: at, Name: name, Data: data}
	s.batch = append(s.batch, rec)
	s.hold(rec)
}

// news notes a document unless the audit has it.
func (s *state) news(k audit.Kind, at time.Time, name string, data []byte) {
	if len(data) > 0 && string(s.holds[subject{k, name}].Data) != string(data) {
		s.note(k, at, name, data)
	}
}

func (s *state) has(k audit.Kind, name string) bool { return s.holds[subject{k, name}].Data != nil }

func (s *state) hold(rec audit.Record) {
	switch rec.Kind {
	case audit.Opened, audit.Beat, audit.Missed, audit.Decision:
		return
	case audit.Genesis:
		for k := range s.holds {
			if k.kind == audit.Seats || k.kind == audit.Order {
				delete(s.holds, k)
			}
		}
	case audit.Switch:
		delete(s.holds, subject{audit.Report, rec.Name})
	}
	s.count++
	s.holds[subject{rec.Kind, rec.Name}] = held{rec, s.count}
}

// replay takes the records of the newest segment.
func (s *state) replay(all []audit.Record, root manifest.Digest) {
	o, _ := opening(all, root)
	s.decided = o.Decided
	for _, rec := range all {
		rec.Data = append([]byte(nil), rec.Data...) // or the whole segment stays in memory
		s.hold(rec)
		switch rec.Kind {
		case audit.Switch, audit.Report:
			s.recall(rec.Data)
		case audit.Decision:
			var p order.Pointer
			if _, err := fmt.Sscanf(rec.Name, "g%d/%d", &p.Generation, &p.Index); err == nil {
				s.decided = p
			}
		}
	}
}

// carried are the records that the next segment begins with: trust metadata, then the others as they came.
// What is of releases that nobody runs, and of robots that are members no more, is forgotten here.
func (s *state) carried(v *verified.View) (out []audit.Record) {
	for i := range s.robots {
		s.robotOf(member.Index(i), v)
	}
	needed := map[string]bool{}
	for _, d := range s.releases(v) {
		needed[d.String()] = true
	}
	var all []held
	for k, h := range s.holds {
		release, _, _ := strings.Cut(k.name, "/")
		if k.kind >= audit.Release && k.kind <= audit.Settings && !needed[release] {
			delete(s.holds, k)
		} else {
			all = append(all, h)
		}
	}
	slices.SortStableFunc(all, func(a, b held) int { return cmp.Compare(a.count, b.count) })
	var rest []audit.Record
	for _, h := range all {
		if h.Kind != audit.Trust {
			rest = append(rest, h.Record)
		} else if out = append(out, h.Record); len(out) > maxTrusts {
			delete(s.holds, subject{audit.Trust, out[0].Name})
			out = out[1:]
		}
	}
	clear(s.asked)
	return append(out, rest...)
}
