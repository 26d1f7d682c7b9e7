// Package alertstate turns observed conditions into notifications: one when an alert fires and one when
// it is resolved.
//
//	t := alertstate.New(timing, notifiedBefore)
//	notices := t.Step(now, conditions, evaluate) // call periodically
//	save(t.Notified())
//
// A condition must hold for a minimum time before it fires, and be absent for some time before it
// is resolved. A flapping condition must be absent for longer. A condition that cannot be evaluated
// neither fires nor resolves. Changes of one rule are grouped into one Notice, and each rule's
// notices are rate-limited.
package alertstate

import (
	"cmp"
	"time"
)

// A Key identifies an alert.
type Key struct {
	Rule   string `json:"rule"`
	Member string `json:"member,omitempty"` // the affected member; empty means the whole swarm
	Name   string `json:"name,omitempty"`   // distinguishes alerts of one rule, such as a threshold or a rollout
}

func (k Key) compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Rule, o.Rule), cmp.Compare(k.Member, o.Member), cmp.Compare(k.Name, o.Name))
}

// A Description is the human-readable text of an alert.
type Description struct {
	Text string `json:"text"` // the problem
	Next string `json:"next"` // the suggested next step
	Over string `json:"over"` // the message when the alert is resolved
	// Code identifies the condition. It is empty in alerts that an older build has saved.
	Code string `json:"code,omitempty"`
	// Robots names the robots that are involved in an alert about the whole swarm.
	Robots []string `json:"robots,omitempty"`
}

// A Condition is a problem that is currently observed.
type Condition struct {
	Key
	Description
	For time.Duration // how long it must hold before it fires
}

// An Evaluation classifies a tracked condition that is absent from the current observations: the
// problem is gone, its state is unknown, or it is no longer monitored.
type Evaluation int

// Evaluations of an absent condition.
const (
	Healthy   Evaluation = iota // the condition is known not to hold
	Unknown                     // the condition cannot be evaluated at present
	Unwatched                   // the rule is disabled, or the robot has left the swarm
)

// An Alert is a condition that has held long enough to fire.
type Alert struct {
	Key
	Description
	Since time.Time `json:"since"` // when the condition was first observed
	// Unknown is true if the condition could not be evaluated in the last step.
	Unknown bool `json:"-"`
	// Passed is true if the condition was known not to hold in the last step.
	Passed bool `json:"-"`
}

// A State is the transition that a Notice reports for its alerts.
type State string

// States of a Notice.
const (
	Begun   State = "begun"
	Over    State = "over"
	Dropped State = "dropped" // no longer monitored, whether resolved or not
)

// A Notice is one notification to send.
type Notice struct {
	Rule   string
	State  State
	Alerts []Alert // at least one, sorted by key
}

// Timing configures the delays of a Tracker. With the zero value, every change is notified at once.
type Timing struct {
	// GroupWait is how long a change waits for others of the same rule and state.
	GroupWait time.Duration
	// MinInterval is the minimum time between two notices of one rule and state.
	MinInterval time.Duration
	// ResolveAfter is how long a condition must be absent to be resolved. It doubles each time the
	// alert fires again within FlapWindow, at most maxFlaps times.
	ResolveAfter time.Duration
	FlapWindow   time.Duration
}
