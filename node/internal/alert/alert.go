// Package alert decides what people are told of the conditions that a node sees, and when: once when
// one begins, and once when it is over.
//
//	t := alert.New(pace, toldBefore)
//	notices := t.Step(now, conditions, standing) // again and again
//	save(t.Told())
//
// A condition must hold for its time before it is an alert, and be gone for a while before it is over; one
// that comes back must be gone for longer. What cannot be looked at neither begins nor ends. All that one
// rule has to say at a time is one Notice, and a rule's notices keep a distance.
package alert

import (
	"cmp"
	"time"
)

// A Key tells an alert from all others.
type Key struct {
	Rule   string `json:"rule"`
	Member string `json:"member,omitempty"` // whom it is about; empty is the swarm
	Name   string `json:"name,omitempty"`   // which of several: a threshold, a rollout
}

func (k Key) compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Rule, o.Rule), cmp.Compare(k.Member, o.Member), cmp.Compare(k.Name, o.Name))
}

// Words are what people read of an alert.
type Words struct {
	Text string `json:"text"` // what is wrong
	Next string `json:"next"` // what to do
	Over string `json:"over"` // what is said when it has ended
}

// A Condition is something that is wrong now.
type Condition struct {
	Key
	Words
	For time.Duration // how long it must hold to be an alert
}

// A Standing is how it is with a condition that is not seen to hold.
type Standing int

// The standings.
const (
	Well      Standing = iota // it is seen not to hold
	Unknown                   // nobody can tell now
	Unwatched                 // nobody will look again: its rule is off, or its robot is no member
)

// An Alert is a condition that has held for long enough.
type Alert struct {
	Key
	Words
	Since time.Time `json:"since"` // when it was first seen
	// Unknown says that it could not be looked at in the last step.
	Unknown bool `json:"-"`
	// Passed says that it was seen not to hold then.
	Passed bool `json:"-"`
}

// A State is what a Notice says of its alerts.
type State string

// The states.
const (
	Begun   State = "begun"
	Over    State = "over"
	Dropped State = "dropped" // not watched any more, whether it is over or not
)

// A Notice is one thing to tell.
type Notice struct {
	Rule   string
	State  State
	Alerts []Alert // at least one, by key
}

// Pace is how patient a Tracker is. The zero value tells everything at once.
type Pace struct {
	// Gather is how long news waits for more of its kind.
	Gather time.Duration
	// Apart is the least time between two notices of one rule and state.
	Apart time.Duration
	// Calm is how long a condition must be gone to be over. It doubles each time that an alert comes back
	// within Memory, maxRelapses times at most.
	Calm   time.Duration
	Memory time.Duration
}
