package auditlog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// maxTrusts limits the key sets whose trust metadata is copied into a new segment. Old key sets are
// needed to verify what they signed.
const maxTrusts = 4

// proofPrefix and the digest of a release name the last trust metadata that listed that release.
const proofPrefix = "release:"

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
	case audit.Opened, audit.Beat, audit.Missed, audit.Decision, audit.Receipt, audit.LockReceipt, audit.RollbackReceipt, audit.RollbackToReceipt, audit.Withdrawal:
		return
	case audit.Genesis:
		maps.DeleteFunc(s.current, func(k subject, _ held) bool { return k.kind == audit.Seats || k.kind == audit.Order })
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
	needed := lists.SetOf(s.releases(v), manifest.Digest.String)
	var all []held
	for k, h := range s.current {
		release, _, _ := strings.Cut(k.name, "/")
		release, isProof := strings.CutPrefix(release, proofPrefix)
		if (isProof || k.kind >= audit.Release && k.kind <= audit.Settings) && !needed[release] {
			delete(s.current, k)
		} else {
			all = append(all, h)
		}
	}
	slices.SortStableFunc(all, func(a, b held) int { return cmp.Compare(a.count, b.count) })
	var proofs, rest []audit.Record
	for _, h := range all {
		if h.Kind != audit.Trust {
			rest = append(rest, h.Record)
		} else if strings.HasPrefix(h.Name, proofPrefix) {
			proofs = append(proofs, h.Record)
		} else if out = append(out, h.Record); len(out) > maxTrusts {
			delete(s.current, subject{audit.Trust, out[0].Name})
			out = out[1:]
		}
	}
	clear(s.requested)
	return slices.Concat(proofs, out, rest)
}

// Each robot's records are rate-limited to a burst of reportBurst and then one per reportEvery. A
// stolen or crash-looping robot therefore cannot push the other robots' records out of the log.
const reportBurst, reportEvery = 128, 5 * time.Minute

// A robot is the recorded state of one robot.
type robot struct {
	boot     uint64 // boot number of its latest report
	key      envelope.Key
	reports  []member.Health // the latest recorded report for each component
	lastSeen time.Time       // time of its last report; zero while it is silent
	limiter                  // for its reports and its presence
	thinned  bool
	receipts receiptLog
}

// A limiter applies the rate limit to one kind of records of one robot.
type limiter struct {
	refilledAt time.Time // when a full burst is allowed again
}

func reportName(h *member.Health) string { return strconv.Itoa(int(h.Robot)) + "/" + h.Component }

func (s *state) robot(i member.Index) *robot {
	for len(s.robots) <= int(i) {
		s.robots = append(s.robots, &robot{})
	}
	return s.robots[i]
}

// robotOf returns the recorded state of the robot with roster index i. It first resets that state
// if the index now belongs to a different key.
func (s *state) robotOf(i member.Index, v *verified.View) *robot {
	b := s.robot(i)
	if key := v.KeyOf(i); key != b.key {
		for j := range b.reports {
			delete(s.current, subject{audit.Switch, reportName(&b.reports[j])})
			delete(s.current, subject{audit.Report, reportName(&b.reports[j])})
		}
		delete(s.current, subject{audit.Presence, strconv.Itoa(int(i))})
		*b = robot{key: key}
	}
	return b
}

// last returns the robot's latest report for a component. If the component is new, last adds and
// returns a report in which only the component name is set. If the robot already has too many
// components, last returns nil instead.
func (b *robot) last(component string) *member.Health {
	for i := range b.reports {
		if b.reports[i].Component == component {
			return &b.reports[i]
		}
	}
	if len(b.reports) == member.MaxComponents {
		return nil
	}
	b.reports = append(b.reports, member.Health{Component: component})
	return &b.reports[len(b.reports)-1]
}

// restoreReport loads a report from the log. The report was verified before it was recorded.
func (s *state) restoreReport(sealed []byte) {
	var h member.Health
	e, err := envelope.Decode(sealed, envelope.Health)
	if err != nil || e.Open(member.HealthFormat, &h) != nil {
		return // the robot's next report is then recorded as new
	}
	b := s.robot(h.Robot)
	if key, _ := e.Signer(); key != b.key {
		*b = robot{key: key}
	}
	if last := b.last(h.Component); last != nil {
		*last = h
	}
}

// differs reports whether two reports differ enough for the newer one to be recorded. A change
// between the phases that prepare a switch (Fetching through Armed) does not count as a difference.
func differs(a, b *member.Health) bool {
	prepares := func(p member.Phase) bool { return p >= member.Fetching && p <= member.Armed }
	return a.Running != b.Running || a.Release != b.Release || a.Result != b.Result || a.Boot != b.Boot || a.Crashes != b.Crashes ||
		a.Leaving != b.Leaving || stateChanged(a.Program(), b.Program()) || a.Phase != b.Phase && !(prepares(a.Phase) && prepares(b.Phase))
}

// stateChanged reports whether a program has begun or ceased to fail or to be stopped.
func stateChanged(a, b member.ProgramState) bool {
	return a != b && (a.Failing() || a.NotRunning() || b.Failing() || b.NotRunning())
}

func (s *state) contact(at time.Time, i member.Index, c audit.Contact) {
	s.record(audit.Presence, at, strconv.Itoa(int(i)), canonical.Encode(c))
}

// allow reports whether the rate limit permits another record, and counts the record if so.
func (b *limiter) allow(now time.Time) bool {
	switch owed := b.refilledAt.Sub(now); {
	case owed < 0 || owed > 2*reportBurst*reportEvery: // the second case means that the clock was set back
		b.refilledAt = now
	case owed > (reportBurst-1)*reportEvery:
		return false
	}
	b.refilledAt = b.refilledAt.Add(reportEvery)
	return true
}

func (s *state) report(e event) {
	h := e.health
	b := s.robotOf(h.Robot, e.view)
	last := b.last(h.Component)
	if last == nil || h.Sequence <= last.Sequence {
		return
	}
	if h.Boot != b.boot && !b.lastSeen.IsZero() && b.allow(e.at) { // the robot has restarted, so record the outage however short
		s.contact(e.at, h.Robot, audit.Contact{Silent: true, Last: b.lastSeen.UnixMilli(), Thinned: b.thinned})
		b.lastSeen = time.Time{}
	}
	b.boot = h.Boot
	thinned := b.thinned && e.at.Before(b.refilledAt)
	if first := last.Sequence == 0; first || differs(last, h) {
		if b.allow(e.at) {
			kind := audit.Report
			if first || last.Running != h.Running {
				kind = audit.Switch
			}
			s.record(kind, e.at, reportName(h), e.data)
			*last = *h
		} else {
			thinned = true
		}
	}
	if b.lastSeen.IsZero() || thinned != b.thinned {
		s.contact(e.at, h.Robot, audit.Contact{Thinned: thinned})
	}
	b.lastSeen, b.thinned = e.at, thinned
}

// recordSilences records the robots that have stopped reporting.
func (r *Recorder) recordSilences(now time.Time) {
	for i, b := range r.robots {
		over := now.Sub(b.lastSeen) - r.cfg.Silence
		if !b.lastSeen.IsZero() && over > 0 && (r.cfg.ExtraSilence == nil || over > r.cfg.ExtraSilence(member.Index(i))) {
			r.contact(now, member.Index(i), audit.Contact{Silent: true, Last: b.lastSeen.UnixMilli(), Thinned: b.thinned})
			b.lastSeen = time.Time{}
		}
	}
}
