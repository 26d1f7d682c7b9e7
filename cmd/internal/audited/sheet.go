package audited

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
)

// clockApart is how far recorders' clocks may differ without a word.
const clockApart = time.Minute

var (
	// ErrNotCovered is wrapped when no audit at hand reaches back to the time.
	ErrNotCovered = errors.New("no audit reaches back to then")
	// ErrNoRobot is wrapped when no robot had the name at the time.
	ErrNoRobot = errors.New("no such robot then")
)

// A Sheet says what a robot ran at a time. Texts in it come from robots, and are not made harmless for a terminal.
type Sheet struct {
	Schema string `json:"schema"`
	Swarm  string `json:"swarm"`
	// Root is the trust root under which all is signed. Anybody can make a swarm with these names: the sheet
	// proves something to whoever knows this root.
	Root manifest.Digest `json:"trust_root"`
	At   time.Time       `json:"at"`
	// Robot is its entry in the list of members of that time.
	Robot member.Member `json:"robot"`
	// InTouch says that a recorder heard the robot before and after the time. Else Components are what it had said
	// by LastHeard.
	InTouch    bool        `json:"in_touch"`
	LastHeard  time.Time   `json:"last_heard,omitzero"`
	Components []Component `json:"components"`
	Frozen     *Frozen     `json:"frozen,omitempty"`
	Afterwards []Line      `json:"afterwards"`
	// Recorders have the one first whose records and clock the sheet follows.
	Recorders []Recorder `json:"recorders"`
	// Notes are what is not known, and what a reader must know to judge the rest.
	Notes      []string `json:"notes"`
	ExportedBy string   `json:"exported_by,omitempty"`

	followed *witness
	earlier  []time.Time // at which what ran came about
}

// A Signer is a key, and what people call its holder.
type Signer struct {
	Key  envelope.Key `json:"key"`
	Name string       `json:"name"`
}

// Frozen says since when updates were, and at whose word.
type Frozen struct {
	Since  time.Time `json:"since"`
	By     []Signer  `json:"by"`
	Reason string    `json:"reason"`
}

// A Recorder is a member whose audit was read.
type Recorder struct {
	Name      string       `json:"name"`
	Key       envelope.Key `json:"key"`
	Listening bool         `json:"listening"` // at the time
	Agrees    bool         `json:"agrees"`    // it heard the robot then, and the same of it
}

// A Line is something that happened, by the followed recorder's clock.
type Line struct {
	Time     time.Time `json:"time"`
	Text     string    `json:"text"`
	Evidence string    `json:"evidence,omitempty"`
}

func (s *Sheet) note(format string, args ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
}

// Root is the trust root that the file claims; Sheet verifies all against it.
func (f *File) Root() (manifest.Digest, error) {
	now, err := f.swarm()
	if err != nil {
		return manifest.Digest{}, err
	}
	return now.trust.Root(), nil
}

// Sheet verifies the file and answers its question, with times in the local zone. Errors wrap ErrDamaged,
// ErrNotCovered or ErrNoRobot.
func (f *File) Sheet() (*Sheet, error) {
	now, err := f.swarm()
	if err != nil {
		return nil, err
	}
	s := &Sheet{Schema: "starling.audit/v1", Swarm: f.Swarm, Root: now.trust.Root(), At: time.UnixMilli(f.At), Components: []Component{}, Afterwards: []Line{}, Notes: []string{}}
	if !f.collector.IsZero() {
		m := now.roster.ByKey(f.collector)
		if m == nil {
			return nil, fmt.Errorf("%w: the key %s, which has exported it, is no member's", ErrDamaged, f.collector.Short())
		}
		s.ExportedBy = string(m.ID)
	}
	all, err := f.witnesses(now, s.At)
	if err != nil {
		return nil, err
	}
	if err := s.findRobot(f, now, all); err != nil {
		return nil, err
	}
	var accounts []*heard
	for _, w := range all {
		accounts = append(accounts, w.hear(&s.Robot, s.At))
	}
	rank(accounts, s.At)
	s.follow(accounts)
	for _, h := range accounts {
		s.weigh(h, accounts[0])
	}
	s.Notes = append(s.Notes, f.Missing...)
	return s, nil
}

// follow fills the sheet from the first account.
func (s *Sheet) follow(all []*heard) {
	h := all[0]
	k := h.then()
	s.followed, s.InTouch, s.Afterwards = h.witness, h.inTouch, append(s.Afterwards, h.next...)
	for _, name := range slices.Sorted(maps.Keys(h.runs)) {
		s.Components = append(s.Components, s.component(name, all))
	}
	switch {
	case len(h.runs) == 0:
		s.note("NOT KNOWN: no recorder had a report of %s by then", s.Robot.ID)
	case !h.inTouch:
		s.LastHeard = h.last
		s.note("NOT CERTAIN: no recorder heard %s then; this is what it had said by %s", s.Robot.ID, stamp(h.last, s.At))
	}
	if h.thinned {
		s.note("%s told of so many changes that only one in five minutes was recorded", s.Robot.ID)
	}
	if !h.missed.IsZero() {
		s.note("%s could not write down all that it heard before %s", h.name, stamp(h.missed, s.At))
	}
	if k.formerly && (k.order.Order == nil || k.order.Order.Roster.Digest != k.rosterRef) {
		s.note("%s's list of members is signed by keys that no longer counted, and no decision names it", h.name)
	}
	if k.halt != nil && k.halt.Halted {
		s.Frozen = &Frozen{k.haltAt, k.haltBy, k.halt.Reason}
	}
}

// weigh says how a recorder stands to the one that is followed.
func (s *Sheet) weigh(h, followed *heard) {
	r := Recorder{Name: h.name, Key: h.key, Listening: h.listening(s.At), Agrees: h.inTouch && h.summary() == followed.summary()}
	s.Recorders = append(s.Recorders, r)
	switch {
	case h.inTouch && !r.Agrees:
		s.note("RECORDERS DISAGREE: by %s it ran %s; near a switch, their clocks or links may be why", h.name, h.summary())
	case h.then() == nil && !h.begins.IsZero():
		s.note("the audit of %s begins later, at %s", h.name, stamp(h.begins, s.At))
	case h.then() != nil && !r.Listening:
		text := fmt.Sprintf("%s was not recording then: its audit breaks off at %s", h.name, stamp(h.lastWritten(), s.At))
		if len(h.after) > 0 && h.after[0].Kind == audit.Started {
			text += " and goes on at " + stamp(h.after[0].Time, s.At)
		}
		s.note("%s", text)
	}
	for _, fault := range h.faults {
		s.note("the audit of %s: %s", h.name, fault)
	}
	// All first answers were asked for at once.
	if apart := h.answered().Sub(followed.answered()); apart.Abs() > clockApart {
		s.note("when they were asked, the clock of %s differed by %s from that of %s", h.name, apart.Round(time.Second), followed.name)
	}
}

// answered is when it gave its newest segment here, by its clock.
func (w *witness) answered() time.Time { return time.UnixMilli(w.parts[len(w.parts)-1].Head.Time) }
