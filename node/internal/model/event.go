package model

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/text"
)

// An Event is something that happened on this node, for people and for the audit.
// Numbers rise by one, so that whoever watches sees a gap.
type Event struct {
	Number uint64    `json:"number"`
	Time   time.Time `json:"time"`
	Kind   string    `json:"kind"` // "phase", "order", "leader", "joined", …
	Member string    `json:"member,omitempty"`
	Text   string    `json:"text"`
	// Component, Release and Phase are set for kind phase; Rollout, Status and Stage
	// for kind order when it is about a rollout.
	Component string `json:"component,omitempty"`
	Release   string `json:"release,omitempty"`
	Digest    string `json:"digest,omitempty"`
	Phase     string `json:"phase,omitempty"`
	Rollout   uint64 `json:"rollout,omitempty"`
	Status    string `json:"status,omitempty"`
	Stage     string `json:"stage,omitempty"`
	Reason    string `json:"reason,omitempty"` // why the rollout has this status
}

// OrderEvent is the Kind of events about what the swarm has decided.
const OrderEvent = "order"

// DescribeBootstrap is the start of a generation, for people: they never read of those.
func DescribeBootstrap(generation uint32) string {
	if generation == 1 {
		return "the swarm starts"
	}
	return fmt.Sprintf("the swarm starts anew (start %d)", generation)
}

// RosterEntry is the entry with this name, revoked or not; nil if there is none.
func RosterEntry(r *member.Roster, id member.ID) *member.Member {
	if i := slices.IndexFunc(r.Members, func(m member.Member) bool { return m.ID == id }); i >= 0 {
		return &r.Members[i]
	}
	return nil
}

// FormerName is what the entry of a computer that was replaced is called, with a number from the
// second on. It leaves room for that.
func FormerName(id member.ID) string { return text.Clip(string(id), 23) + ".old" }

const (
	// SignedTwiceEvent is the Kind of the event about a voter that signed two different orders.
	SignedTwiceEvent = "signed-twice"
	// RecentEvents is how long an event is shown as a warning.
	RecentEvents = time.Hour
)
