package model

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/text"
)

// An Event is an entry in a node's history, for display and for the audit. Numbers increase by one,
// so a client can detect missed events.
type Event struct {
	Number uint64    `json:"number"`
	Time   time.Time `json:"time"`
	Kind   string    `json:"kind"` // "phase", "order", "leader", "joined", …
	Member string    `json:"member,omitempty"`
	Text   string    `json:"text"`
	// Component, Release and Phase are set for kind "phase". Rollout, Status and Stage are set for
	// kind "order" if the event concerns a rollout.
	Component string `json:"component,omitempty"`
	Release   string `json:"release,omitempty"`
	Digest    string `json:"digest,omitempty"`
	Phase     string `json:"phase,omitempty"`
	Rollout   uint64 `json:"rollout,omitempty"`
	Status    string `json:"status,omitempty"`
	Stage     string `json:"stage,omitempty"`
	Reason    string `json:"reason,omitempty"` // why the rollout has this status
}

// OrderEvent is the Kind of events about the swarm's decisions.
const OrderEvent = "order"

// DescribeBootstrap describes the start of a generation, avoiding that internal term.
func DescribeBootstrap(generation uint32) string {
	if generation == 1 {
		return "the swarm starts"
	}
	return fmt.Sprintf("the swarm starts anew (start %d)", generation)
}

// RosterEntry returns the member with the given name, even if it is revoked, or nil.
func RosterEntry(r *member.Roster, id member.ID) *member.Member {
	if i := slices.IndexFunc(r.Members, func(m member.Member) bool { return m.ID == id }); i >= 0 {
		return &r.Members[i]
	}
	return nil
}

// FormerName returns the name that the roster entry of a replaced computer gets. The result is
// short enough for the number that is appended from the second replacement on.
func FormerName(id member.ID) string { return text.Clip(string(id), 23) + ".old" }

const (
	// SignedTwiceEvent is the Kind of the event about a voter that signed two different orders.
	SignedTwiceEvent = "signed-twice"
	// RecentEvents is how long an event is shown as a warning.
	RecentEvents = time.Hour
)
