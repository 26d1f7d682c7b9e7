package model

import (
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// RolloutView is one rollout. Of one that is over, only what the history of this
// node has may be known; then Counts is nil.
type RolloutView struct {
	ID        uint64       `json:"id"`
	Component string       `json:"component"`
	Release   ReleaseName  `json:"release"`
	From      *ReleaseName `json:"from,omitempty"`
	Plan      string       `json:"plan,omitempty"` // digest
	Status    string       `json:"status"`
	Final     bool         `json:"final"`
	Stage     string       `json:"stage"`
	Wave      uint8        `json:"wave,omitempty"`
	Batch     uint16       `json:"batch,omitempty"`
	Reason    string       `json:"reason,omitempty"`
	// Text is one sentence: where it stands and why.
	Text   string   `json:"text"`
	Open   []string `json:"open"`   // names of the robots that may switch now
	Opened []string `json:"opened"` // of those that were in a batch so far
	// Missing are the robots that the end of the rollout has not reached yet: they do not run a
	// release that is finished, or still run one that was taken back. It is absent where that is
	// not known: before the end, and on robots that do not hear all others.
	Missing []string       `json:"missing,omitzero"`
	Counts  *RolloutCounts `json:"counts,omitempty"`
}

// RolloutCounts are robots, as far as SeenBy knows: it has reports of Heard of
// them, the oldest from OldestSeconds ago. Voters and operators hear all robots,
// others only themselves.
type RolloutCounts struct {
	SeenBy        member.ID `json:"seen_by"`
	Robots        int       `json:"robots"` // in the roster
	Apart         int       `json:"apart"`  // of these, that the plan leaves out: what follows does not count them
	Heard         int       `json:"heard"`
	OldestSeconds int64     `json:"oldest_seconds"`
	Opened        int       `json:"opened"` // were in a batch; by the order
	Open          int       `json:"open"`   // may switch now; by the order
	Committed     int       `json:"committed"`
	Switching     int       `json:"switching"` // armed, on trial or going back
	Fetching      int       `json:"fetching"`  // or ready to switch
	Failed        int       `json:"failed"`
	Deferred      int       `json:"deferred"`
}

// Releases are what the owner has signed, as far as this node knows.
type Releases struct {
	Schema   string        `json:"schema"`
	Time     time.Time     `json:"time"`
	Trust    TrustView     `json:"trust"`
	Releases []ReleaseView `json:"releases"` // by component, then counter
}

// TrustView says which trust metadata this node has, and which the swarm has.
type TrustView struct {
	Root      uint64    `json:"root"`
	Targets   uint64    `json:"targets"`
	Digest    string    `json:"digest"`
	Expires   time.Time `json:"expires"`
	Expired   bool      `json:"expired"`
	Published bool      `json:"published"` // the voters have it too
}

// A ReleaseView is one release with how the swarm stands to it.
type ReleaseView struct {
	ReleaseName
	Active      bool     `json:"active"`
	Previous    bool     `json:"previous"`
	Rolling     bool     `json:"rolling"` // a rollout of it is under way
	Quarantined bool     `json:"quarantined"`
	Variants    []string `json:"variants"` // empty if the release document is not here
	Notes       string   `json:"notes,omitempty"`
	Held        []string `json:"held"` // variants whose image is served from here
}

// Rollouts are those that this node knows of, the newest first.
type Rollouts struct {
	Schema   string        `json:"schema"`
	Time     time.Time     `json:"time"`
	SeenBy   member.ID     `json:"seen_by"`
	Started  uint64        `json:"started"` // how many there ever were, by the order, and one for each new start of the swarm
	Rollouts []RolloutView `json:"rollouts"`
}

// A RolloutDetail is one rollout with what this node saw of it, oldest first.
type RolloutDetail struct {
	Schema string `json:"schema"`
	RolloutView
	Details []string `json:"details"` // what a voter knows beyond the order
	Events  []Event  `json:"events"`
}
