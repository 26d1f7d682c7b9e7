// Package sight is the swarm as people look at it: one model, and one set of words, for the
// page, the tree in the terminal, and recordings.
//
// A Frame is the swarm at one moment as one node sees it. Compose makes it of a Look, which is
// what nodes have answered; a Watcher asks them. A History keeps frames as Changes, finds the
// frame of any moment, and draws Curves; a recording is the same changes in a file.
//
//	Watcher or simulator → Look → Compose → Frame → History → page, tree
//	                                          └→ Recorder → file → Read → History
//
// Frames hold times and no ages, so that what has not changed stays equal. Nobody changes a
// frame or a part of it once it is made.
package sight

import (
	"time"

	"github.com/starling-swarm/starling/node"
)

// A Frame is the swarm at one moment.
type Frame struct {
	Time    time.Time
	Head    *Head
	Members []*Member // by index, without those that are revoked
}

// A Head is all of a frame that is not about one member.
type Head struct {
	Swarm     string `json:"swarm"`
	SeenBy    string `json:"seen_by"`
	Simulated bool   `json:"simulated,omitempty"`
	// Anew says that the swarm was started anew at some time: that ends rollouts, and they are not shown.
	Anew bool `json:"anew,omitempty"`
	// Lost is why nothing new is known; then all else is as it was at LostAt.
	Lost   string    `json:"lost,omitempty"`
	LostAt time.Time `json:"lost_at,omitzero"`

	Frozen       bool           `json:"frozen"`
	FreezeReason string         `json:"freeze_reason,omitempty"`
	Warnings     []node.Warning `json:"warnings"`
	QuorumOK     bool           `json:"quorum_ok"`
	Quorum       string         `json:"quorum"` // a sentence
	Releases     []Release      `json:"releases"`
	// Rollouts are the last one, and those that go on beside it.
	Rollouts []Rollout `json:"rollouts"`
}

// A Release is one that the owner has signed.
type Release struct {
	Component string `json:"component"`
	Version   string `json:"version"`
	// Standing is "active", "rolling out", "blocked", "older" or "new".
	Standing string `json:"standing"`
	Notes    string `json:"notes,omitempty"`
}

// A Rollout is one release on its way.
type Rollout struct {
	ID        uint64    `json:"id"`
	Component string    `json:"component"`
	From      string    `json:"from,omitempty"`
	To        string    `json:"to"`
	Plan      string    `json:"plan"`
	Status    string    `json:"status"`
	Final     bool      `json:"final"`
	Mark      Mark      `json:"mark"`
	Started   time.Time `json:"started,omitzero"` // zero if that was not seen
	// Text is where it stands and why, Details are more sentences, and Next is what a person does.
	Text    string   `json:"text"`
	Details []string `json:"details"`
	Next    string   `json:"next,omitempty"`
	// Of Robots that it is for, Fetched have the image or run it, and Run run it.
	Robots  int `json:"robots"`
	Fetched int `json:"fetched"`
	Run     int `json:"run"`
	// Stages are as the deciding robot StagesBy has told. Without one that tells, there is
	// only the stage that is open, with all robots that have had their turn.
	Stages   []Stage             `json:"stages"`
	StagesBy string              `json:"stages_by,omitempty"`
	Metrics  []node.CourseMetric `json:"metrics"`
}

// A Stage is a step of a rollout.
type Stage struct {
	Name string `json:"name"` // "canary", "wave 2", "final watch"
	Mark Mark   `json:"mark"`
	Open bool   `json:"open"` // the rollout stands here, or has ended here
	// Robots switch in it, Run of which run the release. Batch are those that may switch now.
	Robots []string `json:"robots"`
	Run    int      `json:"run"`
	Batch  []string `json:"batch"`
	// All says that nobody switches in it: Robots are watched once more.
	All  bool   `json:"all,omitempty"`
	Rule string `json:"rule,omitempty"` // what its gate asks for, in words
	// WatchEnds is when the watch is over at the earliest; zero while none is under way.
	WatchEnds    time.Time `json:"watch_ends,omitzero"`
	WatchSeconds uint32    `json:"watch_seconds"`
}

// A Member is a robot, a base node or a laptop.
type Member struct {
	Name   string            `json:"name"`
	Index  int               `json:"index"`
	Robot  bool              `json:"robot"`
	Voter  bool              `json:"voter"`
	Leader bool              `json:"leader"`
	Role   string            `json:"role"` // in words: "robot, leads"
	Labels map[string]string `json:"labels"`
	// Presence is how the node that looks finds it, since Since: "alive", "switched off", ….
	Presence string    `json:"presence"`
	Since    time.Time `json:"since,omitzero"`
	// Mark and Text are those of its absence, or of the program that needs a look most.
	Mark     Mark      `json:"mark"`
	Text     string    `json:"text"`
	Programs []Program `json:"programs"`
	// Own is what it has last said of itself; Unsaid is why it has said nothing since.
	Own    *node.OwnView `json:"own,omitempty"`
	Unsaid string        `json:"unsaid,omitempty"`
}

// A Program is one component on one robot.
type Program struct {
	Component string `json:"component"`
	Runs      string `json:"runs"`              // version; empty is none
	Release   string `json:"release,omitempty"` // that Phase is about
	Phase     string `json:"phase"`
	Mark      Mark   `json:"mark"`
	Text      string `json:"text"`
	Progress  uint16 `json:"progress_permille"` // of the image, while it fetches
	// Batch is the one of the component's rollout in which it was seen to switch; 0 is none.
	Batch uint16 `json:"batch,omitempty"`
	// Heard is when the robot last said anything; it had been well for WellSeconds then.
	Heard       time.Time `json:"heard"`
	WellSeconds uint32    `json:"well_seconds"`
	Crashes     uint16    `json:"crashes"`
	Failures    uint16    `json:"probe_failures"`
}

// A Mark says at a glance how a member, a stage or a rollout stands. Each has a shape of its own
// wherever it is drawn.
type Mark string

// The marks, from the one that needs a look least.
const (
	Done    Mark = "done"    // runs the rollout's release; has passed
	Idle    Mark = "idle"    // keeps what it runs; has not had its turn
	Waiting Mark = "waiting" // for its turn, its lock, or a person
	Busy    Mark = "busy"    // fetches, switches, is on trial or watched
	Failed  Mark = "failed"
	Away    Mark = "away" // off, or out of reach
)

var marks = []Mark{Done, Idle, Waiting, Busy, Failed, Away}

// An Event is a line of the time line.
type Event struct {
	Time   time.Time `json:"time"`
	Kind   string    `json:"kind"` // that of a node.Event, or one of those below
	Member string    `json:"member,omitempty"`
	Mark   Mark      `json:"mark,omitempty"`
	Text   string    `json:"text"`
	// Shown is the time of the first frame after it, if there was one soon: a History sets it.
	Shown time.Time `json:"shown,omitzero"`
}

// Kinds of events that are seen between two frames.
const (
	KindRobot    = "robot"    // its program has moved
	KindPresence = "presence" // a member has come or gone
	KindRollout  = "rollout"
	KindFreeze   = "freeze"
	KindGap      = "gap" // something may have happened unseen
)

// Member is the one with this name, or nil.
func (f *Frame) Member(name string) *Member {
	for _, m := range f.Members {
		if m.Name == name {
			return m
		}
	}
	return nil
}

// Rollout is the one with this number, or nil.
func (f *Frame) Rollout(id uint64) *Rollout {
	for i := range f.Head.Rollouts {
		if r := &f.Head.Rollouts[i]; r.ID == id {
			return r
		}
	}
	return nil
}

// Program is the member's of a component, or nil. m may be nil.
func (m *Member) Program(component string) *Program {
	for i := 0; m != nil && i < len(m.Programs); i++ {
		if p := &m.Programs[i]; p.Component == component {
			return p
		}
	}
	return nil
}
