package node

import (
	"github.com/starling-swarm/starling/node/internal/health/status"
	"github.com/starling-swarm/starling/node/internal/model"
)

// The result of Assess, and its parts.
type (
	Assessment    = status.Assessment
	Health        = status.Health
	HealthProblem = status.HealthProblem
	MemberHealth  = status.MemberHealth
	Presence      = model.Presence
	Subject       = model.Subject
	Verdict       = status.Verdict
)

// The classes of a robot's health.
const (
	HealthFailing  = status.HealthFailing
	HealthOffline  = status.HealthOffline
	HealthWarning  = status.HealthWarning
	HealthUnknown  = status.HealthUnknown
	HealthUpdating = status.HealthUpdating
	HealthHealthy  = status.HealthHealthy
)

// The verdicts on a swarm.
const (
	VerdictHealthy  = status.VerdictHealthy
	VerdictUpdating = status.VerdictUpdating
	VerdictResting  = status.VerdictResting
	VerdictCaveat   = status.VerdictCaveat
	VerdictProblem  = status.VerdictProblem
)

// The presences of a member.
const (
	PresenceOnline        = model.Online
	PresenceNotResponding = model.NotResponding
	PresenceOffline       = model.Offline
	PresenceShutDown      = model.ShutDown
	PresenceNotSeen       = model.NotSeen
	PresenceRevoked       = model.Revoked
)

// Assess assesses the health of a swarm from a node's status and its list of members. Both may come from
// the API of an older agent.
func Assess(s *Status, members []NodeView) *Assessment { return status.Assess(s, members) }
