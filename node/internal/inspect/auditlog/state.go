package auditlog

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
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// maxTrusts limits the key sets whose trust metadata is copied into a new segment. Old key sets are
// needed to verify what they signed.
const maxTrusts = 4

// state is the current content of the audit log: the records that no later record has superseded.
type state struct {
	current map[subject]held
	count   uint64 // number of records so far
	decided order.Pointer
	robots  []*robot       // by roster index
	batch   []audit.Record // records not yet written

	seen             *verified.View           // the last view that was recorded
	rosterAt         time.Time                // when the last roster was recorded
	documentsChecked bool                     // recordDocuments has run since the last change
	requested        map[manifest.Digest]bool // documents requested from other members during this segment
}

type subject struct {
	kind audit.Kind
	name string
}

type held struct {
	audit.Record
	count uint64
}

func newState() state {
	return state{current: map[subject]held{}, requested: map[manifest.Digest]bool{}}
}

// record adds a record to the batch.
func (s *state) record(k audit.Kind, at time.Time, name string, data []byte) {
	rec := audit.Record{Kind: k, Time: at, Name: name, Data: data}
	s.batch = append(s.batch, rec)
	s.hold(rec)
}

// recordIfChanged records a document unless the log already has the same data.
func (s *state) recordIfChanged(k audit.Kind, at time.Time, name string, data []byte) {
	if len(data) > 0 && string(s.current[subject{k, name}].Data) != string(data) {
		s.record(k, at, name, data)
	}
}

func (s *state) has(k audit.Kind, name string) bool { return s.current[subject{k, name}].Data != nil }

func (s *state) hold(rec audit.Record) {
	switch rec.Kind {
	case audit.Opened, audit.Beat, audit.Missed, audit.Decision, audit.Receipt, audit.Withdrawal:
		return
	case audit.Genesis:
		for k := range s.current {
			if k.kind == audit.Seats || k.kind == audit.Order {
				delete(s.current, k)
			}
		}
	case audit.Switch:
		delete(s.current, subject{audit.Report, rec.Name})
	}
	s.count++
	s.current[subject{rec.Kind, rec.Name}] = held{rec, s.count}
}

// replay rebuilds the state from the records of the newest segment.
func (s *state) replay(all []audit.Record, root manifest.Digest) {
	o, _ := parseOpening(all, root)
	s.decided = o.Decided
	for _, rec := range all {
		rec.Data = append([]byte(nil), rec.Data...) // copy, so that the record does not retain the whole segment
		s.hold(rec)
		switch rec.Kind {
		case audit.Switch, audit.Report:
			s.restoreReport(rec.Data)
		case audit.Decision:
			var p order.Pointer
			if _, err := fmt.Sscanf(rec.Name, "g%d/%d", &p.Generation, &p.Index); err == nil {
				s.decided = p
			}
		}
	}
}

// carryOver returns the records that start the next segment: trust metadata first, then the rest in
// their original order. It drops the records of unused releases and of former members.
func (s *state) carryOver(v *verified.View) (out []audit.Record) {
	for i := range s.robots {
		s.robotOf(member.Index(i), v)
	}
	needed := map[string]bool{}
	for _, d := range s.releases(v) {
		needed[d.String()] = true
	}
	var all []held
	for k, h := range s.current {
		release, _, _ := strings.Cut(k.name, "/")
		if k.kind >= audit.Release && k.kind <= audit.Settings && !needed[release] {
			delete(s.current, k)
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
			delete(s.current, subject{audit.Trust, out[0].Name})
			out = out[1:]
		}
	}
	clear(s.requested)
	return append(out, rest...)
}
