package model

import (
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// LevelComponent is the component name in the report of a machine that runs no component. Such a
	// report only announces the machine's feature level, while the swarm's level is lower.
	LevelComponent = "starling.level"
	// NeedWaits is the prefix of a report's reason when the robot waits for a newer release of another
	// component. NeedNever is the prefix when the robot does not have that component.
	NeedWaits, NeedNever = "waits for ", "has no "
)

// Nodes is every member of the roster, as seen from one node.
type Nodes struct {
	Schema string     `json:"schema"`
	Time   time.Time  `json:"time"`
	SeenBy member.ID  `json:"seen_by"`
	Nodes  []NodeView `json:"nodes"` // by index
}

// A NodeView is one member. State is gossip's word, and "unheard" for one that was
// not heard in this run. Voters and operators hear every robot's reports, others
// only their own: then Reports is empty.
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
	Held         bool              `json:"held"` // its gate is closed
	Halted       bool              `json:"halted"`
	Leaving      bool              `json:"leaving"`
	Reports      []ReportView      `json:"reports"`
	// Goodbye says of a member that is off that it said so before, to this node or to another.
	Goodbye bool `json:"goodbye,omitempty"`
}

// A ReportView is what a robot last said of one component.
type ReportView struct {
	Component      string       `json:"component"`
	AgeSeconds     int64        `json:"age_seconds"` // since the member last said anything
	Running        *ReleaseName `json:"running,omitempty"`
	Release        *ReleaseName `json:"release,omitempty"` // what Phase and Result are about
	Phase          string       `json:"phase"`
	Progress       uint16       `json:"progress_permille"`
	Result         string       `json:"result"`
	Reason         string       `json:"reason,omitempty"`
	HealthySeconds uint32       `json:"healthy_seconds"`
	Crashes        uint16       `json:"crashes"`
	Failures       uint16       `json:"probe_failures"`
	Order          string       `json:"order"` // the newest that it has verified: "g1/42"
	Held           bool         `json:"held"`
	Leaving        bool         `json:"leaving"`
}

// ReportOf returns what the member said of a component, nil if nothing.
func ReportOf(w *NodeView, component string) *ReportView {
	for i := range w.Reports {
		if w.Reports[i].Component == component {
			return &w.Reports[i]
		}
	}
	return nil
}

// TrialWaits reports whether the release on trial does not run: it cannot be started, or somebody has stopped it.
func (r *ReportView) TrialWaits() bool {
	return r.Phase == member.Trial.String() && r.Result == member.Deferred.String() && r.Reason != update.TrialAgain
}

// Runs reports whether the member has reported that it runs a release of a component.
func (w *NodeView) Runs(component string, release manifest.Digest) bool {
	return slices.ContainsFunc(w.Reports, func(r ReportView) bool {
		return r.Component == component && r.Running != nil && r.Running.Digest == release
	})
}

// LacksNeed reports whether the robot does not switch for want of another component, or of a
// newer release of one.
func (r *ReportView) LacksNeed() bool {
	return r.Result == member.Deferred.String() && (strings.HasPrefix(r.Reason, NeedWaits) || strings.HasPrefix(r.Reason, NeedNever))
}
