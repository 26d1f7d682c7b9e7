package model

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
)

// A RolloutView describes one rollout. For a past rollout that is known only from the node's
// history, Counts is absent.
type RolloutView struct {
	ID        uint64       `json:"id"`
	Component string       `json:"component"`
	Release   ReleaseName  `json:"release"`
	From      *ReleaseName `json:"from,omitempty"`
	Plan      string       `json:"plan,omitempty"` // digest of the plan
	Status    string       `json:"status"`
	Final     bool         `json:"final"`
	Stage     string       `json:"stage"`
	Wave      uint8        `json:"wave,omitempty"`
	Batch     uint16       `json:"batch,omitempty"`
	Reason    string       `json:"reason,omitempty"`
	// Cause is the reason as a code with fields. It names at most four robots. Older agents omit it.
	Cause *cause.Cause `json:"cause,omitempty"`
	// Text describes the state and its reason in one sentence.
	Text   string   `json:"text"`
	Open   []string `json:"open"`   // names of the robots that may switch now
	Opened []string `json:"opened"` // names of the robots in the current and earlier batches
	// Missing lists the robots that are still pending after the rollout has ended. They do not run
	// the completed release yet, or still run the rolled-back release. It is absent when unknown:
	// before the rollout ends, and on nodes that do not receive all robots' reports.
	Missing []string `json:"missing,omitzero"`
	// Updated names the robots that Counts.Committed counts. Older agents omit it.
	Updated []string       `json:"updated,omitzero"`
	Counts  *RolloutCounts `json:"counts,omitempty"`
	// Settings is the release of the fleet configuration that the rollout carries, and SettingsFrom the
	// one that it replaces. They are absent if there is none, or if the node lacks the plan.
	Settings     *ReleaseName `json:"settings,omitempty"`
	SettingsFrom *ReleaseName `json:"settings_from,omitempty"`
}

// OfSettings returns r if it is a rollout of the fleet configuration. If r carries settings, it describes
// them as a rollout of their own. Otherwise it returns nil.
func (r *RolloutView) OfSettings() *RolloutView {
	if r.Component == fleetconfig.Component {
		return r
	}
	if r.Settings == nil {
		return nil
	}
	out := *r
	out.Component, out.Release, out.From, out.Settings, out.SettingsFrom = fleetconfig.Component, *r.Settings, r.SettingsFrom, nil, nil
	return &out
}

// Subject names what the rollout installs: "app 1.2", or "app 1.2 with settings version 4".
func (r *RolloutView) Subject() string {
	text := r.Component + " " + r.Release.String()
	if r.Settings != nil {
		text += " with " + fleetconfig.DescribeVersion(r.Settings.Version)
	}
	return text
}

// Code returns the code of the rollout's reason, or "" if it has no reason. Unlike Cause, it also
// works with an older agent and with older entries of the history.
func (r *RolloutView) Code() cause.Code {
	if r.Cause != nil {
		return r.Cause.Code
	}
	return legacy.ShownRolloutCode(r.Reason)
}

// RolloutCounts counts the robots of a rollout by state, as SeenBy sees them. Heard is the number
// of robots that have reported, and OldestSeconds is the age of the oldest of those reports. Voters
// and operators' nodes receive the reports of all robots; other nodes have only their own.
type RolloutCounts struct {
	SeenBy        member.ID `json:"seen_by"`
	Robots        int       `json:"robots"` // robots in the roster
	Apart         int       `json:"apart"`  // robots that the plan excludes; not counted by state
	Heard         int       `json:"heard"`
	OldestSeconds int64     `json:"oldest_seconds"`
	Opened        int       `json:"opened"` // robots in the current and earlier batches
	Open          int       `json:"open"`   // robots that may switch now
	Committed     int       `json:"committed"`
	Switching     int       `json:"switching"` // armed, on trial or rolling back
	Fetching      int       `json:"fetching"`  // downloading, or ready to switch
	Failed        int       `json:"failed"`
	Deferred      int       `json:"deferred"`

	// NotRunning counts the robots that have committed the release, but whose program is down,
	// crash-looping or stopped. They are not counted as Committed.
	NotRunning int `json:"not_running"`
	// Offline counts the robots among Committed that are offline, so their last report may be outdated.
	Offline int `json:"offline"`
	// Unknown counts the robots from which SeenBy has no report. They may be in any state.
	Unknown int `json:"unknown"`
}

// Rollouts lists the rollouts that this node knows, newest first.
type Rollouts struct {
	Schema   string        `json:"schema"`
	Time     time.Time     `json:"time"`
	SeenBy   member.ID     `json:"seen_by"`
	Started  uint64        `json:"started"` // total number of rollouts, plus one for each re-bootstrap of the swarm
	Rollouts []RolloutView `json:"rollouts"`
	// Selections are the completed partial rollouts that are still in force, as far as the node knows.
	Selections []SelectionView `json:"selections,omitempty"`
}

// A SelectionView names the robots that a partial rollout has selected for a release. A robot runs the
// newest of its releases, and returns to the other one in a rollback.
type SelectionView struct {
	Release ReleaseName `json:"release"`
	Robots  []string    `json:"robots"`
}

// A RolloutDetail is one rollout with the events that this node recorded for it, oldest first.
type RolloutDetail struct {
	Schema string `json:"schema"`
	RolloutView
	Details []string `json:"details"` // further sentences about its progress; most complete on a voter
	Events  []Event  `json:"events"`
}

// A Wait describes what the update of a component is waiting for.
type Wait struct {
	Component string `json:"component"`
	Reason    string `json:"reason"`
	Until     string `json:"until"` // the condition that ends the wait
	// Ends is the expected end of the wait. It is absent if the end does not depend on time alone.
	Ends time.Time `json:"ends,omitzero"`
}

// String returns the reason and the end condition. The text contains no times, so it stays the same
// during the wait.
func (w Wait) String() string { return w.Reason + "; waiting until " + w.Until }

// A PendingRollback is a rollback that was signed without a quorum. Robots follow it, and the rest of
// the status includes its effect, but the voters have not recorded it yet.
type PendingRollback struct {
	Release ReleaseName  `json:"release"`
	To      *ReleaseName `json:"to,omitempty"`
	Reason  string       `json:"reason,omitempty"`
}

// A RollbackDelivery lists the other members by whether they have received a rollback without a quorum.
type RollbackDelivery struct {
	Schema   string   `json:"schema"`
	Received []string `json:"received"`
	Offline  []string `json:"offline"` // other members pass it on when these return
	TooOld   []string `json:"too_old"` // these roll back only after the voters have recorded it
}

// A Course describes all stages of a rollout, as reported by the voter in ToldBy.
type Course struct {
	Schema  string    `json:"schema"`
	Time    time.Time `json:"time"`
	ToldBy  member.ID `json:"told_by"`
	Rollout uint64    `json:"rollout"`
	// Stages lists the stages in order. Skipped stages are omitted.
	Stages []CourseStage `json:"stages"`
	// InUse is true if soak time counts only while a robot is in use.
	InUse bool `json:"in_use"`
	// Metrics lists the metrics that the plan monitors.
	Metrics []CourseMetric `json:"metrics"`
}

// A CourseStage lists the robots that update in one stage, and the requirements of its gate.
type CourseStage struct {
	Stage string `json:"stage"` // as in RolloutView
	Wave  uint8  `json:"wave,omitempty"`
	// Robots lists the robots that update in this stage. In the soak stage it lists all monitored
	// robots.
	Robots  []string `json:"robots"`
	MayFail int      `json:"may_fail"`
	// Each robot must be healthy for SoakSeconds, and their healthy times must add up to
	// ExposureSeconds.
	SoakSeconds     uint32 `json:"soak_seconds"`
	ExposureSeconds uint64 `json:"exposure_seconds"`
}

// StageValue returns Stage as a constant.
func (s *CourseStage) StageValue() order.Stage { return terms.Parse[order.Stage](s.Stage) }

// A CourseMetric is a metric that a plan monitors.
type CourseMetric struct {
	Name          string `json:"name"`
	LimitPermille int16  `json:"limit_permille"` // the allowed increase or, if negative, decrease
	// Finding describes the result of the newest comparison, and is empty before the first. Holds
	// is true if that result holds the rollout.
	Finding string `json:"finding,omitempty"`
	Holds   bool   `json:"holds"`
}

// A Halting is the result of distributing a freeze token.
type Halting struct {
	Schema  string   `json:"schema"`
	Halted  bool     `json:"halted"`
	Counter uint64   `json:"counter"`
	Told    []string `json:"told"`    // members that have received the token
	Unheard []string `json:"unheard"` // members that did not respond; other members forward it
	// Apart lists the members in Told whose separate freeze service has responded. Only daemon.Halt
	// contacts these services.
	Apart []string `json:"apart,omitempty"`
}

// A DiscardedDecision was made in a history of the swarm that has lost against another.
type DiscardedDecision struct {
	// Kind is rollout, rollback, outdated_rollback, pause, revocation, member_list or voters.
	Kind    string       `json:"kind"`
	Release *ReleaseName `json:"release,omitempty"`
	// Robots have followed the decision or run its release, as far as this node knows.
	Robots []member.ID `json:"robots"`
	Text   string      `json:"text"`
	Next   string      `json:"next"`
}
