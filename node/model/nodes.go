package model

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/wording"
)

// Unheard is the State of a member with which this node has had no contact since it started. The
// other states are the names of the gossip.State values.
const Unheard = "unheard"

// Nodes lists all members of the roster as one node sees them.
type Nodes struct {
	Schema string     `json:"schema"`
	Time   time.Time  `json:"time"`
	SeenBy member.ID  `json:"seen_by"`
	Nodes  []NodeView `json:"nodes"` // sorted by index
}

// A NodeView describes one member. State is its gossip state, or "unheard" if this node has had no
// contact with it since starting. Voters and operators' nodes receive the reports of all robots. On
// other nodes, Reports is empty for every other member.
type NodeView struct {
	ID           member.ID         `json:"id"`
	Index        member.Index      `json:"index"`
	Role         string            `json:"role"`
	Labels       map[string]string `json:"labels"`
	Self         bool              `json:"self"`
	Revoked      bool              `json:"revoked"`
	NoVote       bool              `json:"no_vote"`
	Voter        bool              `json:"voter"`
	Leader       bool              `json:"leader"`
	State        string            `json:"state"` // "alive", "suspect", "dead", "left", "unheard"
	SinceSeconds int64             `json:"since_seconds"`
	Host         string            `json:"host,omitempty"`
	Level        uint              `json:"level,omitempty"`
	TooOld       bool              `json:"too_old"`
	Held         bool              `json:"held"` // its update lock is closed
	Halted       bool              `json:"halted"`
	Leaving      bool              `json:"leaving"`
	Reports      []ReportView      `json:"reports"`
	// Targets holds what a robot should run, by component. Older agents do not send it.
	Targets []Target `json:"targets,omitempty"`
	// NoComponents reports that Reports is empty because the member has no component to report on.
	NoComponents bool `json:"no_components,omitempty"`
	// AwaitedReports names the components that the robot had before its restart in the last minute, and on
	// which it has not reported since. Whether it still has them is unknown.
	AwaitedReports []string `json:"awaited_reports,omitempty"`
	// Goodbye reports that an offline member announced its shutdown, to this node or to another.
	Goodbye bool `json:"goodbye,omitempty"`
	// Relayed reports that the member is online through relays, because other members cannot connect
	// to it or because its link is metered. Such a member is not chosen as a voter.
	Relayed bool `json:"relayed,omitempty"`
	// Metered reports that the member is online over a metered link.
	Metered bool `json:"metered,omitempty"`
	// LostRelays names the relays whose failure separates the observing node from this member, which may
	// still be running. They are the member's last relays, or else those of the observing node.
	LostRelays []member.ID `json:"lost_relays,omitempty"`
}

// DescribeLostRelays returns a clause such as "relay base is offline", or "" if LostRelays is empty.
func (w *NodeView) DescribeLostRelays() string { return wording.DescribeLostRelays(w.LostRelays) }

// Online reports whether the member's gossip state is alive or suspect.
func (w *NodeView) Online() bool {
	return w.StateValue() == gossip.Alive || w.StateValue() == gossip.Suspect
}

// A Presence is a member's connectivity, in the words that all output uses.
type Presence string

// The presences.
const (
	PresenceOnline        Presence = "online"
	PresenceNotResponding Presence = "not responding" // it missed a probe, and is soon online or offline
	PresenceOffline       Presence = "offline"        // unreachable, without an announced shutdown
	PresenceShutDown      Presence = "shut down"
	PresenceNotSeen       Presence = "not seen yet" // since the observing node started
	PresenceRevoked       Presence = "revoked"
)

// Presence returns the member's connectivity. It fits after "NAME is".
func (w *NodeView) Presence() Presence {
	switch state := w.StateValue(); {
	case w.Revoked:
		return PresenceRevoked
	case w.Self:
		return PresenceOnline
	case w.Goodbye || w.Leaving || state == gossip.Left:
		return PresenceShutDown
	case state == gossip.Alive:
		return PresenceOnline
	case state == gossip.Suspect:
		return PresenceNotResponding
	case state == gossip.Dead:
		return PresenceOffline
	}
	return PresenceNotSeen
}

// A ReportView is a robot's latest health report for one component.
type ReportView struct {
	Component      string       `json:"component"`
	AgeSeconds     int64        `json:"age_seconds"` // time since the latest report
	Running        *ReleaseName `json:"running,omitempty"`
	Release        *ReleaseName `json:"release,omitempty"` // the release that Phase and Result refer to
	Phase          string       `json:"phase"`
	Progress       uint16       `json:"progress_permille"`
	Result         string       `json:"result"`
	Reason         string       `json:"reason,omitempty"`
	HealthySeconds uint32       `json:"healthy_seconds"`
	Crashes        uint16       `json:"crashes"`
	Failures       uint16       `json:"probe_failures"`
	Order          string       `json:"order"` // the newest order that the robot has verified, such as "g1/42"
	Held           bool         `json:"held"`
	Leaving        bool         `json:"leaving"`
	// Exits counts those of the Crashes that Running had after its trial. Older robots do not report it.
	Exits int `json:"exits,omitempty"`

	// ReasonCause is Reason as a code with fields. StopCause is the same for a manual stop of the program.
	// Older agents send neither.
	ReasonCause *cause.Cause `json:"cause,omitempty"`
	StopCause   *cause.Cause `json:"stop_cause,omitempty"`

	// Program is the state of the program of the release Running, which is installed but may not be
	// running. ProgramCause explains a failing or stopped program, if the cause is known. After a
	// rollback it differs from Reason, which is about the release that was rolled back.
	Program      ProgramState `json:"program"`
	ProgramCause string       `json:"program_cause,omitempty"`
	// Shortened reports that Reason or ProgramCause is incomplete, because this node could not fetch the
	// full text from the robot.
	Shortened bool `json:"shortened,omitempty"`
	// Modified reports that files of the release Running no longer match it. Older agents do not send it.
	Modified bool `json:"modified,omitempty"`
	// Unlisted reports that the observing node's trust metadata lacks the release Running. Older agents do not send it.
	Unlisted bool `json:"unlisted,omitempty"`
	// Stale reports that the robot is offline, so the report shows its last known state.
	Stale bool `json:"stale,omitempty"`
	// Announced reports that this is not a signed report, but the release that the robot announces to its
	// peers. Only Component and Running are known.
	Announced bool `json:"announced,omitempty"`
}

// Cause returns the reason for the report's phase and result. It is zero if there is none.
func (r *ReportView) Cause() cause.Cause { return causeOrLegacy(r.ReasonCause, r.Reason) }

// Why returns the sentence for Cause.
func (r *ReportView) Why() string { return cause.DescribeRobot(r.Cause()) }

// causeOrLegacy returns c, or converts the text that an older agent has sent in its place.
func causeOrLegacy(c *cause.Cause, text string) cause.Cause {
	if c != nil {
		return *c
	}
	return legacy.ParseReport(text)
}

// ReportOf returns the member's report for a component, or nil.
func (w *NodeView) ReportOf(component string) *ReportView {
	return lists.FirstPointer(w.Reports, func(r ReportView) bool { return r.Component == component })
}

// TrialWaits reports whether the release on trial is not running, either because it cannot be
// started or because it was stopped manually.
func (r *ReportView) TrialWaits() bool {
	return r.PhaseValue() == member.Trial && r.ResultValue() == member.Deferred && r.Cause().Code != cause.TrialResumed
}

// Runs reports whether the member has reported that it runs a release of a component.
func (w *NodeView) Runs(component string, release manifest.Digest) bool {
	return slices.ContainsFunc(w.Reports, func(r ReportView) bool {
		return r.Component == component && r.Running != nil && r.Running.Digest == release
	})
}

// AwaitsReport reports whether the member may have a component on which it has not reported yet.
func (w *NodeView) AwaitsReport(component string) bool {
	return len(w.Reports) == 0 && !w.NoComponents || slices.Contains(w.AwaitedReports, component)
}

// HasModifiedFiles reports whether the member has reported modified or damaged files of a component.
func (w *NodeView) HasModifiedFiles(component string) bool {
	r := w.ReportOf(component)
	return r != nil && (r.Modified || r.Cause().Code == cause.FilesModified)
}

// LacksNeed reports whether the robot defers its update because a required component is missing or
// too old.
func (r *ReportView) LacksNeed() bool {
	code := r.Cause().Code
	return r.ResultValue() == member.Deferred && (code == cause.AwaitsComponent || code == cause.MissingComponent)
}
