// Package viewmodel is the view model of a swarm. The web page, the terminal tree and recordings share
// its data types and its wording.
//
// A [Frame] is a snapshot of the swarm from the viewpoint of one node. [BuildFrame] builds it from API
// responses, which a [Watcher] polls. A [History] stores frames as changes, finds the frame for any
// time, and computes [Curves]. A recording stores the same changes in a file.
//
//	Watcher or simulator → responses → BuildFrame → Frame → History → page, tree
//	                                                  └→ Recorder → file → Read → History
//
// Frames hold absolute times instead of ages, so that unchanged parts compare equal. A frame and
// its parts are immutable.
package viewmodel

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A Frame is a snapshot of the swarm.
type Frame struct {
	Time    time.Time
	Head    *Head
	Members []*Member // ordered by index; revoked members are omitted
}

// A Head is the part of a frame that describes the swarm as a whole.
type Head struct {
	Swarm     string `json:"swarm"`
	SeenBy    string `json:"seen_by"`
	Simulated bool   `json:"simulated,omitempty"`
	// Rebootstrapped reports whether the swarm has ever been re-bootstrapped. Rollouts from before that are
	// ended and not shown.
	Rebootstrapped bool `json:"anew,omitempty"`
	// Lost, if set, is why no node responds. The rest of the frame is then the state at StaleSince.
	StaleReason string    `json:"lost,omitempty"`
	StaleSince  time.Time `json:"lost_at,omitzero"`

	// Headline, Verdict and Problems are those of node.Assessment.
	Headline string               `json:"headline"`
	Verdict  node.Verdict         `json:"verdict"`
	Problems []node.HealthProblem `json:"warnings"`

	Frozen       bool      `json:"frozen"`
	FreezeReason string    `json:"freeze_reason,omitempty"`
	QuorumOK     bool      `json:"quorum_ok"`
	Quorum       string    `json:"quorum"` // a sentence that describes the quorum
	Releases     []Release `json:"releases"`
	// IntermittentPower is true if a robot that is offline needs no attention.
	IntermittentPower bool `json:"intermittent_power,omitempty"`
	// Rollouts holds the latest rollout, followed by any concurrent ones.
	Rollouts []Rollout `json:"rollouts"`
	// Past holds up to maxPast other rollouts, newest first. Older recordings lack it.
	Past []PastRollout `json:"past,omitempty"`
}

// A PastRollout is the outcome of a rollout that is no longer in Head.Rollouts.
type PastRollout struct {
	ID        uint64    `json:"id"`
	Component string    `json:"component"`
	To        string    `json:"to"`
	Status    string    `json:"status"`
	Mark      Mark      `json:"mark"`
	Started   time.Time `json:"started,omitzero"` // zero if unknown
	Text      string    `json:"text"`
}

// A Release is a release signed by the owner.
type Release struct {
	Component string `json:"component"`
	Version   string `json:"version"`
	// State is "active", "rolling out", "blocked", "older" or "new".
	State string `json:"standing"`
	Notes string `json:"notes,omitempty"`
	// Previous marks the rollback target of the active release.
	Previous bool `json:"previous,omitempty"`
	// Missing is set for a new release whose images the node lacks, so that it cannot roll it out.
	Missing bool `json:"missing,omitempty"`
}

// The states of releases that affect the health of robots.
const activeRelease, blockedRelease = "active", "blocked"

// A Rollout is the view model of one rollout.
type Rollout struct {
	ID        uint64    `json:"id"`
	Component string    `json:"component"`
	From      string    `json:"from,omitempty"`
	To        string    `json:"to"`
	Plan      string    `json:"plan"`
	Status    string    `json:"status"`
	Final     bool      `json:"final"`
	Mark      Mark      `json:"mark"`
	Started   time.Time `json:"started,omitzero"` // zero if unknown
	// Text summarises the state and its reason, Details adds further sentences, and Next is the
	// suggested operator action.
	Text    string   `json:"text"`
	Details []string `json:"details"`
	Next    string   `json:"next,omitempty"`
	// Robots is the number of target robots. Fetched counts those that have the image, including
	// the Run robots that have committed it.
	Robots  int `json:"robots"`
	Fetched int `json:"fetched"`
	Run     int `json:"run"`
	// Unknown counts the target robots without a report. Run excludes them, and robots whose program
	// is not running.
	Unknown int `json:"unknown,omitempty"`
	// Stages lists all stages as reported by the voter StagesBy. If no voter responds, it holds
	// only the current stage, with all robots whose batch has opened.
	Stages   []Stage             `json:"stages"`
	StagesBy string              `json:"stages_by,omitempty"`
	Metrics  []node.CourseMetric `json:"metrics"`
	// Step changes with the state of the rollout, but not with its progress. An explanation is valid for
	// one step.
	Step string `json:"step,omitempty"`
}

// A Stage is one stage of a rollout.
type Stage struct {
	Name string `json:"name"` // "canary", "wave 2", "final soak"
	Mark Mark   `json:"mark"`
	Open bool   `json:"open"` // the rollout is in this stage, or ended in it
	// Robots lists the robots that switch in this stage, and Run counts those that run the release.
	// Batch lists those that may switch now.
	Robots []string `json:"robots"`
	Run    int      `json:"run"`
	Batch  []string `json:"batch"`
	// Unknown counts the stage's robots without a report.
	Unknown int `json:"unknown,omitempty"`
	// All marks the final soak stage, in which no robot switches and all are monitored.
	All  bool   `json:"all,omitempty"`
	Rule string `json:"rule,omitempty"` // a description of the stage's gate
	// SoakEnds is the earliest end of the soak time, or zero if the stage is not soaking.
	SoakEnds    time.Time `json:"watch_ends,omitzero"`
	SoakSeconds uint32    `json:"watch_seconds"`
}

// A Member is a robot, a base node or a laptop.
type Member struct {
	Name   string            `json:"name"`
	Index  int               `json:"index"`
	Robot  bool              `json:"robot"`
	Voter  bool              `json:"voter"`
	Leader bool              `json:"leader"`
	Role   string            `json:"role"` // display text, such as "robot, leader"
	Labels map[string]string `json:"labels"`
	// Presence is the member's state as seen by the observing node, such as "online" or "shut
	// down". Since is when it last changed.
	Presence string    `json:"presence"`
	Since    time.Time `json:"since,omitzero"`
	// Health and State are those of node.MemberHealth. Detail gives the reason.
	Health node.Health `json:"health,omitempty"`
	State  string      `json:"state,omitempty"`
	Detail string      `json:"detail,omitempty"`
	// Link is the result of the function [Link], such as "relayed".
	Link string `json:"link,omitempty"`
	// Mark and Text describe the member's absence, or else the program that needs the most
	// attention.
	Mark     Mark      `json:"mark"`
	Text     string    `json:"text"`
	Programs []Program `json:"programs"`
	// Own is the member's latest view of itself. OwnError is the error if a later query failed.
	Own      *node.OwnView `json:"own,omitempty"`
	OwnError string        `json:"unsaid,omitempty"`
}

// A Program is one component on one robot.
type Program struct {
	Component string `json:"component"`
	Runs      string `json:"runs"`              // the installed version, or empty
	Release   string `json:"release,omitempty"` // the version that Phase refers to
	Phase     string `json:"phase"`
	Mark      Mark   `json:"mark"`
	Text      string `json:"text"`
	Progress  uint16 `json:"progress_permille"` // download progress of the image
	// State is the state of the program of the version Runs. It is empty if no report has it.
	State node.ProgramState `json:"state,omitempty"`
	// Pin describes the robot's pin of this component, such as "pinned to 1.4", or is empty.
	Pin string `json:"pin,omitempty"`
	// Batch is the batch of the component's rollout in which the robot was observed to switch, or
	// 0.
	Batch uint16 `json:"batch,omitempty"`
	// ReportedAt is the time of the robot's last report. At that time, it had been healthy for
	// HealthySeconds.
	ReportedAt     time.Time `json:"heard"`
	HealthySeconds uint32    `json:"well_seconds"`
	Crashes        uint16    `json:"crashes"`
	Failures       uint16    `json:"probe_failures"`
}

// PhaseValue returns Phase as a constant.
func (p *Program) PhaseValue() member.Phase { return terms.Parse[member.Phase](p.Phase) }

// A Mark is the status indicator of a member, a stage or a rollout. Each mark is drawn with a
// distinct shape.
type Mark string

// The marks, in increasing order of the attention that they need.
const (
	Done    Mark = "done"    // runs the rollout's release, or the stage has passed
	Idle    Mark = "idle"    // keeps its release, or its turn has not come
	Waiting Mark = "waiting" // waiting for its turn, its update lock, or an operator
	Busy    Mark = "busy"    // downloading, switching, on trial or soaking
	Failed  Mark = "failed"
	Offline Mark = "away" // offline or unreachable
)

var marks = []Mark{Done, Idle, Waiting, Busy, Failed, Offline}

// An Event is one entry of the timeline.
type Event struct {
	Time   time.Time `json:"time"`
	Kind   string    `json:"kind"` // a node.Event kind, or one of the Kind constants
	Member string    `json:"member,omitempty"`
	Mark   Mark      `json:"mark,omitempty"`
	Text   string    `json:"text"`
	// Shown is the time of the first frame after the event, if one followed soon. History sets it.
	Shown time.Time `json:"shown,omitzero"`
}

// The kinds of events that are derived from frames.
const (
	KindRobot    = "robot"    // a robot's program changed state
	KindPresence = "presence" // a member joined, went offline or returned
	KindRollout  = "rollout"
	KindFreeze   = "freeze"
	KindGap      = "gap" // events may have been missed
)

// Member returns the member with the given name, or nil.
func (f *Frame) Member(name string) *Member {
	return lists.First(f.Members, func(m *Member) bool { return m.Name == name })
}

// Rollout returns the rollout with the given ID, or nil.
func (f *Frame) Rollout(id uint64) *Rollout {
	return lists.FirstPointer(f.Head.Rollouts, func(r Rollout) bool { return r.ID == id })
}

// Program returns the member's program for a component, or nil. m may be nil.
func (m *Member) Program(component string) *Program {
	for i := 0; m != nil && i < len(m.Programs); i++ {
		if p := &m.Programs[i]; p.Component == component {
			return p
		}
	}
	return nil
}

// StatusValue returns Status as a constant.
func (r *Rollout) StatusValue() order.Status { return terms.Parse[order.Status](r.Status) }
