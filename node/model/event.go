package model

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
)

const (
	// OrderEvent is the Kind of events about the swarm's decisions.
	OrderEvent = "order"
	// SignedTwiceEvent is the Kind of the event about a voter that signed two different orders.
	SignedTwiceEvent = "signed-twice"
)

// An Event is an entry in a node's history, for display and for the audit. Numbers increase by one,
// so a client can detect missed events.
type Event struct {
	Number uint64    `json:"number"`
	Time   time.Time `json:"time"`
	Kind   string    `json:"kind"` // "phase", "order", "leader", "joined", …
	Member string    `json:"member,omitempty"`
	Text   string    `json:"text"`
	// Component, Release, Phase and Result are set for kind "phase". Rollout, Status and Stage are set for
	// kind "order" if the event concerns a rollout.
	Component string `json:"component,omitempty"`
	Release   string `json:"release,omitempty"`
	Digest    string `json:"digest,omitempty"`
	Phase     string `json:"phase,omitempty"`
	Rollout   uint64 `json:"rollout,omitempty"`
	Status    string `json:"status,omitempty"`
	Stage     string `json:"stage,omitempty"`
	Reason    string `json:"reason,omitempty"` // why the rollout has this status, or why updates are frozen
	Result    string `json:"result,omitempty"` // for kind "phase": the update's result so far, such as "failed"
	Frozen    bool   `json:"frozen,omitempty"` // for kind "halt": true for a freeze, and false for its end
	// Key is the short form of Member's key. It is set for SignedTwiceEvent.
	Key string `json:"key,omitempty"`
	// Cause is the reason as a code with fields; see RolloutView.
	Cause *cause.Cause `json:"cause,omitempty"`
	// Settings is the version of the fleet configuration that the rollout carries, if any.
	Settings string `json:"settings,omitempty"`
}
