package model

import (
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// An Explanation gives the reason for the state of a rollout or a node, and the recommended next
// step.
type Explanation struct {
	Schema  string    `json:"schema"`
	Time    time.Time `json:"time"`
	SeenBy  member.ID `json:"seen_by"`
	Node    member.ID `json:"node,omitempty"` // empty if the explanation is about the rollout
	Rollout uint64    `json:"rollout,omitempty"`
	// Code is the machine-readable reason. For a rollout it is "running", "held", "halted",
	// "no_quorum", …; for a node it is "gate_closed", "fetching", "out_of_reach", "no_variant", …
	Code    string   `json:"code"`
	Text    string   `json:"text"`
	Details []string `json:"details"`
	Next    string   `json:"next"`
	// Until is the condition that ends the node's wait. It is absent if the node is not waiting.
	Until string `json:"until,omitempty"`
	// Target names the rule that has decided what the robot runs, for the component that Text describes. It
	// is absent without a report on that component, and on older agents.
	Target *Target `json:"target,omitempty"`
}

// CodeValue returns Code as a constant.
func (x *Explanation) CodeValue() ExplanationCode { return ExplanationCode(x.Code) }

// NoNextStep is the value of Explanation.Next if no action is needed.
const NoNextStep = "nothing"

// NextStep returns Next, or "" if no action is needed.
func (x *Explanation) NextStep() string {
	if x.Next == NoNextStep {
		return ""
	}
	return x.Next
}

// An ExplanationCode classifies an Explanation. If no constant applies to a rollout, the code is the
// name of its order.Status.
type ExplanationCode string

// The codes for the swarm.
const (
	ExplainNotJoined ExplanationCode = "not_joined"
	ExplainNoVoters  ExplanationCode = "no_voters"
	ExplainAlarm     ExplanationCode = "alarm"
	ExplainFrozen    ExplanationCode = "halted"
	ExplainNoRollout ExplanationCode = "none"
	ExplainNoQuorum  ExplanationCode = "no_quorum"
)

// The codes for a member that takes no part in updates, or whose state is unknown.
const (
	ExplainRevoked     ExplanationCode = "revoked"
	ExplainNoProgram   ExplanationCode = "no_payload"
	ExplainNoComponent ExplanationCode = "no_component"
	ExplainShutDown    ExplanationCode = "off"
	ExplainUnreachable ExplanationCode = "out_of_reach"
	ExplainNoReport    ExplanationCode = "unknown"
)

// The codes for a robot that keeps its release.
const (
	ExplainStays          ExplanationCode = "stays"
	ExplainPinned         ExplanationCode = "pinned"
	ExplainRolledBack     ExplanationCode = "rolled_back" // by a person
	ExplainTooOld         ExplanationCode = "too_old"
	ExplainBlocked        ExplanationCode = "blocked"
	ExplainNoVariant      ExplanationCode = "no_variant"
	ExplainNoUpgradePath  ExplanationCode = "no_upgrade_path"
	ExplainUnknownRelease ExplanationCode = "unknown_release"
)

// The codes for a problem of a robot's program.
const (
	ExplainUnhealthy ExplanationCode = "ill"
	ExplainFailed    ExplanationCode = "failed"
	ExplainStopped   ExplanationCode = "stopped"
)

// The codes for an update that is waiting or in progress.
const (
	ExplainBatchNotOpen   ExplanationCode = "batch_not_open"
	ExplainDownloading    ExplanationCode = "fetching"
	ExplainDownloadPaused ExplanationCode = "fetch_waits"
	ExplainDeferred       ExplanationCode = "deferred"
	ExplainLocked         ExplanationCode = "gate_closed"
	ExplainWindow         ExplanationCode = "window"
	ExplainWindowUnusable ExplanationCode = "window_unusable"
	ExplainGathering      ExplanationCode = "gathering"
	ExplainArmed          ExplanationCode = "armed"
	ExplainUpdating       ExplanationCode = "moving"
	ExplainTrial          ExplanationCode = "trial"
	ExplainRollingBack    ExplanationCode = "reverting"
)
