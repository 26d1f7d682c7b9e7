package auditreport

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
)

// maxClockSkew is the difference between recorders' clocks above which the sheet gets a note.
const maxClockSkew = time.Minute

var (
	// ErrNotCovered is wrapped when no available audit log covers the queried time.
	ErrNotCovered = errors.New("no audit log covers that time")
	// ErrNoRobot is wrapped when no robot had the given name at the queried time.
	ErrNoRobot = errors.New("no such robot at that time")
)

// A Sheet is the audit report of what a robot ran at a given time. Its strings come from robots and
// are not sanitised for a terminal.
type Sheet struct {
	Schema string `json:"schema"`
	Swarm  string `json:"swarm"`
	// Root is the trust root against which everything was verified. Anyone can create a swarm with
	// the same names, so the sheet is proof only to a reader who knows this root.
	Root manifest.Digest `json:"trust_root"`
	At   time.Time       `json:"at"`
	// Robot is the robot's roster entry at the queried time.
	Robot member.Member `json:"robot"`
	// InContact reports whether a recorder was in contact with the robot before and after the queried
	// time. Otherwise, Components shows the state that the robot had reported by LastHeard.
	InContact  bool        `json:"in_touch"`
	LastHeard  time.Time   `json:"last_heard,omitzero"`
	Components []Component `json:"components"`
	Frozen     *Frozen     `json:"frozen,omitempty"`
	Afterwards []Line      `json:"afterwards"`
	// Commands lists the remote restarts, stops, starts and permits up to ten minutes after the queried time.
	Commands []Line `json:"commands,omitempty"`
	// Recorders starts with the primary recorder, whose records and clock the sheet uses.
	Recorders []Recorder `json:"recorders"`
	// Notes lists the uncertainties and caveats that a reader needs to interpret the sheet.
	Notes      []string `json:"notes"`
	ExportedBy string   `json:"exported_by,omitempty"`

	primary *recorderLog
	earlier []time.Time // times of the plans and switches behind the running releases
}

// A Signer is a key and the display name of its holder.
type Signer struct {
	Key  envelope.Key `json:"key"`
	Name string       `json:"name"`
}

// Frozen records when updates were frozen, by whom, and why.
type Frozen struct {
	Since  time.Time `json:"since"`
	By     []Signer  `json:"by"`
	Reason string    `json:"reason"`
}

// A Recorder is a member whose audit log was read.
type Recorder struct {
	Name      string       `json:"name"`
	Key       envelope.Key `json:"key"`
	Recording bool         `json:"listening"` // it was recording at the queried time
	Agrees    bool         `json:"agrees"`    // it was in contact with the robot and agrees with the sheet
}

// A Line is an event, timed by the primary recorder's clock.
type Line struct {
	Time     time.Time `json:"time"`
	Text     string    `json:"text"`
	Evidence string    `json:"evidence,omitempty"`
}

func (s *Sheet) note(format string, args ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
}

// Root returns the trust root that f claims. Sheet verifies everything against it.
func (f *File) Root() (manifest.Digest, error) {
	now, err := f.swarm()
	if err != nil {
		return manifest.Digest{}, err
	}
	return now.trust.Root(), nil
}

// Sheet verifies f and returns the audit report for the robot and time that f queries. Times are in
// the local zone. Errors wrap ErrDamaged, ErrNotCovered or ErrNoRobot.
func (f *File) Sheet() (*Sheet, error) {
	now, err := f.swarm()
	if err != nil {
		return nil, err
	}
	s := &Sheet{Schema: "starling.audit/v1", Swarm: f.Swarm, Root: now.trust.Root(), At: time.UnixMilli(f.At), Components: []Component{}, Afterwards: []Line{}, Notes: []string{}}
	if !f.collector.IsZero() {
		m := now.roster.ByKey(f.collector)
		if m == nil {
			return nil, fmt.Errorf("%w: the file was exported by key %s, which does not belong to a member", ErrDamaged, f.collector.Short())
		}
		s.ExportedBy = string(m.ID)
	}
	all, err := f.recorderLogs(now, s.At)
	if err != nil {
		return nil, err
	}
	if err := s.findRobot(f, now, all); err != nil {
		return nil, err
	}
	accounts := lists.Map(all, func(w *recorderLog) *account { return w.accountOf(&s.Robot, s.At) })
	rank(accounts, s.At)
	s.fill(accounts)
	s.Commands = remoteCommands(accounts, &s.Robot, s.At)
	for _, h := range accounts {
		s.addRecorder(h, accounts[0])
	}
	s.Notes = append(s.Notes, f.Missing...)
	return s, nil
}

// fill fills the sheet from the primary account, which is all[0].
func (s *Sheet) fill(all []*account) {
	h := all[0]
	k := h.stateAtTime()
	s.primary, s.InContact, s.Afterwards = h.recorderLog, h.inContact, append(s.Afterwards, h.next...)
	for _, name := range slices.Sorted(maps.Keys(h.runs)) {
		s.Components = append(s.Components, s.component(name, all))
	}
	switch {
	case len(h.runs) == 0:
		s.note("NOT KNOWN: no recorder had received a report from %s by that time", s.Robot.ID)
	case !h.inContact:
		s.LastHeard = h.last
		s.note("NOT CERTAIN: no recorder was in contact with %s at that time. This report shows the robot's last known state, as of %s", s.Robot.ID, stamp(h.last, s.At))
	}
	if h.thinned {
		s.note("%s reported changes too often, so only one change every five minutes was recorded", s.Robot.ID)
	}
	if !h.missed.IsZero() {
		s.note("%s failed to record some events before %s", h.name, stamp(h.missed, s.At))
	}
	if k.formerly && (k.order.Order == nil || k.order.Order.Roster.Digest != k.rosterRef) {
		s.note("the member list on %s is signed by keys that were no longer valid, and no decision refers to that list", h.name)
	}
	if k.halt != nil && k.halt.Halted {
		s.Frozen = &Frozen{k.haltAt, k.haltBy, k.halt.Reason}
	}
}

// addRecorder adds the member whose audit log produced h to the sheet's list of recorders. It also
// adds notes on how h differs from the primary account, which is the second argument.
func (s *Sheet) addRecorder(h, followed *account) {
	r := Recorder{Name: h.name, Key: h.key, Recording: h.wasRecording(s.At), Agrees: h.inContact && h.summary() == followed.summary()}
	s.Recorders = append(s.Recorders, r)
	switch {
	case h.inContact && !r.Agrees:
		s.note("RECORDERS DISAGREE: according to %s, the robot ran %s. Around the time of an update, clock differences or network delays can cause this", h.name, h.summary())
	case h.stateAtTime() == nil && !h.begins.IsZero():
		s.note("the audit log of %s starts later, at %s", h.name, stamp(h.begins, s.At))
	case h.stateAtTime() != nil && !r.Recording:
		text := fmt.Sprintf("%s was not recording at that time: its audit log stops at %s", h.name, stamp(h.lastWritten(), s.At))
		if len(h.after) > 0 && h.after[0].Kind == audit.Started {
			text += " and resumes at " + stamp(h.after[0].Time, s.At)
		}
		s.note("%s", text)
	}
	for _, fault := range h.faults {
		s.note("audit log of %s: %s", h.name, fault)
	}
	// The first requests to all recorders were sent concurrently, so their timestamps are
	// comparable.
	if apart := h.responseTime().Sub(followed.responseTime()); apart.Abs() > maxClockSkew {
		s.note("when the logs were collected, the clock of %s differed by %s from the clock of %s", h.name, apart.Round(time.Second), followed.name)
	}
}

// responseTime returns when the recorder signed its newest segment, according to its own clock.
func (w *recorderLog) responseTime() time.Time {
	return time.UnixMilli(w.parts[len(w.parts)-1].Head.Time)
}

// recorderLogs verifies the audit log segments in f, and returns one log for each recorder (a
// member that keeps an audit log). Recorders that were recording at the given time come first,
// followed by those with the most recent record.
func (f *File) recorderLogs(now *swarm, at time.Time) (all []*recorderLog, err error) {
	var keys []envelope.Key
	parts := map[envelope.Key][]*Segment{}
	for i := range f.Segments {
		key, err := f.Segments[i].signer()
		if err != nil {
			return nil, err
		}
		if now.roster.ByKey(key) == nil {
			return nil, fmt.Errorf("%w: a segment is signed by key %s, which does not belong to a member", ErrDamaged, key.Short())
		}
		if parts[key] == nil {
			keys = append(keys, key)
		}
		parts[key] = append(parts[key], &f.Segments[i])
	}
	for _, key := range keys {
		w := now.read(key, parts[key], at)
		w.name = string(now.roster.ByKey(key).ID)
		all = append(all, w)
	}
	slices.SortStableFunc(all, func(a, b *recorderLog) int {
		return cmp.Or(trueFirst(a.wasRecording(at), b.wasRecording(at)), b.lastWritten().Compare(a.lastWritten()))
	})
	return all, nil
}

// trueFirst is a comparison function that sorts true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// findRobot looks up the robot in the roster that was valid at the queried time. The current roster
// is not sufficient, because the robot may have been renamed since then, and its name may have been
// reused.
func (s *Sheet) findRobot(f *File, now *swarm, all []*recorderLog) error {
	var then *member.Roster
	var begins time.Time
	for _, w := range all {
		if k := w.stateAtTime(); k != nil && (then == nil || k.roster.Epoch > then.Epoch && w.wasRecording(s.At)) {
			then = k.roster
		}
		if !w.begins.IsZero() && (begins.IsZero() || w.begins.Before(begins)) {
			begins = w.begins
		}
	}
	if then == nil && begins.IsZero() {
		return fmt.Errorf("%w: no audit log could be read", ErrNotCovered)
	} else if then == nil {
		return fmt.Errorf("%w: the oldest available log starts at %s", ErrNotCovered, begins.Format(fullStamp))
	}
	var named []string
	m, today := then.ByID(member.ID(f.Robot)), now.roster.ByID(member.ID(f.Robot))
	for _, r := range []*member.Roster{then, now.roster} {
		for _, o := range slices.Backward(r.Members) {
			if named = append(named, string(o.ID)); m == nil && string(o.ID) == f.Robot {
				m = memberWith(then, o.Key)
			}
		}
	}
	switch near := human.Nearest(f.Robot, named); {
	case m == nil && slices.Contains(named, f.Robot):
		return fmt.Errorf("%w: %s joined later", ErrNoRobot, f.Robot)
	case m == nil && near != "":
		return fmt.Errorf("%w: %q; did you mean %s?", ErrNoRobot, f.Robot, near)
	case m == nil:
		return fmt.Errorf("%w: %q", ErrNoRobot, f.Robot)
	case m.Role != member.Robot:
		return fmt.Errorf("%w: %s is a base station or a laptop, and runs no program", ErrNoRobot, f.Robot)
	}
	s.Robot = *m
	switch since := memberWith(now.roster, m.Key); {
	case m.Revoked:
		s.note("%s was already revoked at that time, so its reports were ignored", m.ID)
	case since == nil || since.Revoked:
		s.note("%s was revoked after that time", m.ID)
	case since.ID != m.ID:
		s.note("%s has since been renamed to %s", m.ID, since.ID)
	}
	if today != nil && today.Key != m.Key {
		s.note("the name %s now belongs to a different computer (key %s); this report is about key %s", f.Robot, today.Key.Short(), m.Key.Short())
	}
	return nil
}

// rank sorts the accounts so that the primary account, on which the audit report is based, comes
// first. An account is what the audit log of one member (a recorder) shows about the robot. Among
// the recorders that were in contact with the robot, rank prefers those that agree with the
// majority. It then prefers voters, because they hold the evidence for the swarm's decisions. If no
// recorder was in contact, it prefers the account with the robot's newest report.
func rank(all []*account, at time.Time) {
	agreed, summary, decided := map[string]int{}, map[*account]string{}, map[*account]bool{}
	for _, h := range all {
		if summary[h] = h.summary(); h.inContact {
			agreed[summary[h]]++
		}
		k := h.stateAtTime()
		decided[h] = k != nil && k.order.Order != nil && k.order.Order.Electorate.Seat(h.key) >= 0
	}
	newest := func(h *account) (sequence uint64) {
		for _, r := range h.runs {
			sequence = max(sequence, r.report.Sequence)
		}
		return sequence
	}
	slices.SortStableFunc(all, func(a, b *account) int {
		by := cmp.Or(trueFirst(a.stateAtTime() != nil, b.stateAtTime() != nil), trueFirst(a.inContact, b.inContact))
		if a.inContact {
			by = cmp.Or(by, agreed[summary[b]]-agreed[summary[a]])
		} else if summary[a] != summary[b] {
			by = cmp.Or(by, cmp.Compare(newest(b), newest(a)))
		}
		return cmp.Or(by, trueFirst(a.wasRecording(at), b.wasRecording(at)), trueFirst(decided[a], decided[b]), cmp.Compare(a.name, b.name))
	})
}
