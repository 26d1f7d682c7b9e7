package model

import (
	"maps"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// LevelComponent is the component name in the report of a machine that runs no component. Such a
// report only announces the machine's feature level, while the swarm's level is lower.
const LevelComponent = "starling.level"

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
	// NoComponents reports that Reports is empty because the member has no component to report on.
	NoComponents bool `json:"no_components,omitempty"`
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
func (w *NodeView) DescribeLostRelays() string { return DescribeLostRelays(w.LostRelays) }

// DescribeLostRelays is like the method of NodeView.
func DescribeLostRelays(relays []member.ID) string {
	switch len(relays) {
	case 0:
		return ""
	case 1:
		return "relay " + JoinRelays(relays) + " is offline"
	}
	return "relays " + JoinRelays(relays) + " are offline"
}

// JoinRelays lists the relays of one member, as in "base and r2".
func JoinRelays(relays []member.ID) string {
	return strings.Join(lists.Strings(relays), " and ")
}

// Online reports whether the member's gossip state is alive or suspect.
func (w *NodeView) Online() bool {
	return w.StateValue() == gossip.Alive || w.StateValue() == gossip.Suspect
}

// A Presence is a member's connectivity, in the words that all output uses.
type Presence string

// The presences.
const (
	Online        Presence = "online"
	NotResponding Presence = "not responding" // it missed a probe, and is soon online or offline
	Offline       Presence = "offline"        // unreachable, without an announced shutdown
	ShutDown      Presence = "shut down"
	NotSeen       Presence = "not seen yet" // since the observing node started
	Revoked       Presence = "revoked"
)

// Presence returns the member's connectivity. It fits after "NAME is".
func (w *NodeView) Presence() Presence {
	switch state := w.StateValue(); {
	case w.Revoked:
		return Revoked
	case w.Self:
		return Online
	case w.Goodbye || w.Leaving || state == gossip.Left:
		return ShutDown
	case state == gossip.Alive:
		return Online
	case state == gossip.Suspect:
		return NotResponding
	case state == gossip.Dead:
		return Offline
	}
	return NotSeen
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

// OptionalCause returns c as the value of an optional JSON field.
func OptionalCause(c cause.Cause) *cause.Cause {
	if c.Code == "" {
		return nil
	}
	return &c
}

// ReportOf returns a member's report for a component, or nil.
func ReportOf(w *NodeView, component string) *ReportView {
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

// LacksNeed reports whether the robot defers its update because a required component is missing or
// too old.
func (r *ReportView) LacksNeed() bool {
	code := r.Cause().Code
	return r.ResultValue() == member.Deferred && (code == cause.AwaitsComponent || code == cause.MissingComponent)
}

// MaxNamed is the maximum number of robots that one message lists by name.
const MaxNamed = 8

// MemberNames returns the names of the members in s.
func MemberNames(v *verified.View, s member.Set) []string {
	if v.Roster == nil || s.Count() == 0 {
		return []string{}
	}
	return v.Roster.Names(s)
}

// Platform returns this machine's platform, such as "linux/arm64".
func Platform() string { return runtime.GOOS + "/" + runtime.GOARCH }

// LabelsWithPlatform returns a copy of m's labels. The platform label defaults to this machine's
// platform.
func LabelsWithPlatform(m *member.Member) map[string]string {
	out := map[string]string{member.PlatformLabel: Platform()}
	maps.Copy(out, policy.OrdinaryLabels(m.Labels))
	return out
}

// RosterEntry returns the member with the given name, even if that member is revoked. It returns
// nil if there is no such member.
func RosterEntry(r *member.Roster, id member.ID) *member.Member {
	return lists.FirstPointer(r.Members, func(m member.Member) bool { return m.ID == id })
}

// FormerName returns the new name for the roster entry of a computer that was replaced. The name is
// id, shortened if necessary, followed by ".old". It is short enough that a number can be appended,
// which is done if the same member is replaced more than once.
func FormerName(id member.ID) string { return human.Clip(string(id), 23) + ".old" }

// A Reachability states whether other members can connect to a node.
type Reachability string

// The values of Reachability.
const (
	ReachabilityUnknown Reachability = "unknown" // no member has checked the current address yet
	Reachable           Reachability = "reachable"
	OutboundOnly        Reachability = "outbound-only" // as checked by members, or as configured
)

// RelayState describes a node's use of relays.
type RelayState struct {
	Reachability Reachability
	// Wanted is set if the node should be relayed: it is outbound-only, or it is metered and no voter.
	Wanted bool
	// Relays are the members with which it has a session.
	Relays []member.Index
	// Problem is why it has no relay although it has tried to find one, such as "r01 refuses the
	// connection". It is empty otherwise.
	Problem string
}
