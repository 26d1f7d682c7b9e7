package model

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/wording"
)

// An Assessment is the health of a swarm. Commands, the web page and Prometheus only display it.
type Assessment struct {
	Headline string // such as "Swarm orchard needs attention: 1 problem"
	Verdict  Verdict
	// Problems holds the node's warnings, and the problems that they do not cover yet: the node warns
	// about an offline robot only after a delay.
	Problems []HealthProblem
	Members  []MemberHealth // in the order of the list of members
}

// A Verdict classifies the headline of an Assessment.
type Verdict string

// The verdicts.
const (
	VerdictHealthy  Verdict = "healthy"
	VerdictUpdating Verdict = "updating"
	VerdictResting  Verdict = "resting" // robots with intermittent power are offline, and all others are healthy
	VerdictCaveat   Verdict = "caveat"  // no problem is known, but the swarm is not known to be healthy
	VerdictProblem  Verdict = "problem"
)

// names returns the names of the members that satisfy the predicate.
func (a *Assessment) names(such func(*MemberHealth) bool) (out []string) {
	for i := range a.Members {
		if m := &a.Members[i]; such(m) {
			out = append(out, string(m.ID))
		}
	}
	return out
}

// Robots returns the names of the unrevoked robots with the given health.
func (a *Assessment) Robots(h Health) []string {
	return a.names(func(m *MemberHealth) bool { return m.Robot && m.Health == h })
}

// DescribeHealth counts the robots by their health, as in "1 failing, 4 healthy".
func (a *Assessment) DescribeHealth() string {
	var parts []string
	for _, h := range Healths {
		if n := len(a.Robots(h)); n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, h))
		}
	}
	return strings.Join(parts, ", ")
}

// Absences lists the presences of members that are not online, in the order of display.
var Absences = []Presence{PresenceOffline, PresenceNotSeen, PresenceNotResponding, PresenceShutDown}

// DescribePresence counts the robots that are online and names the others, as in "2 of 3 online;
// offline: r3".
func (a *Assessment) DescribePresence() string {
	all := len(a.names(func(m *MemberHealth) bool { return m.Robot }))
	online := len(a.names(func(m *MemberHealth) bool { return m.Robot && m.Presence == PresenceOnline }))
	text := fmt.Sprintf("%d of %d online", online, all)
	for _, p := range Absences {
		if names := a.names(func(m *MemberHealth) bool { return m.Robot && m.Presence == p }); len(names) > 0 {
			text += fmt.Sprintf("; %s: %s", p, human.JoinFirst(names, wording.MaxNamed, ", "))
		}
	}
	return text
}

// A Health is the class by which robots are counted.
type Health string

// The classes of health.
const (
	HealthFailing  Health = "failing" // a program is down, crash-looping or unhealthy
	HealthOffline  Health = "offline" // any presence other than online
	HealthWarning  Health = "warning"
	HealthUnknown  Health = "unknown"
	HealthUpdating Health = "updating"
	HealthHealthy  Health = "healthy"
)

// Healths lists the classes of health, the most urgent first.
var Healths = []Health{HealthFailing, HealthOffline, HealthWarning, HealthUnknown, HealthUpdating, HealthHealthy}

// A MemberHealth is the assessment of one member.
type MemberHealth struct {
	ID       member.ID
	Presence Presence
	// Health is empty for a revoked member, and for a laptop or base station without programs or
	// warnings. State refines it, as in "crash-looping" or "shut down".
	Health Health
	State  string
	// Component or Warning is the reason for State: the report on that component, or the warning with
	// that text.
	Component, Warning string
	Robot              bool // the member is a robot, and is not revoked
}

// A HealthProblem is a root cause, with the warnings that follow from it.
type HealthProblem struct {
	Warning
	Consequences []Warning `json:"consequences,omitempty"`
}
