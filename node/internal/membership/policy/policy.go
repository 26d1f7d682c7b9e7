// Package policy reads and writes the operator's swarm-wide choices.
//
// The choices are labels of the roster's first entry, which belongs to the node that created the
// swarm. They count even after that member is revoked. Every build stores, verifies and spreads a
// roster, so the choices need no feature level, and they survive a re-bootstrap.
package policy

import (
	"maps"
	"runtime"
	"slices"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// The labels that Starling itself sets.
const (
	VotersLabel, votersFixed      = "swarm.voters", "fixed"
	powerLabel, powerIntermittent = "swarm.power", "intermittent"
	purposeLabel, development     = "swarm.purpose", "development"
	// EpochsLabel records the rosters that an operator's node has signed; see package rostermerge.
	EpochsLabel = "swarm.epochs"
	// SpareLabel, SpareCI and PersonLabel are described in package cluster.
	SpareLabel, SpareCI, PersonLabel = "spare", "ci", "operator"
)

// A Policy holds the operator's choices. The zero value is the default.
type Policy struct {
	// FixedVoters is true if the operator has chosen the voters. They are then replaced only if
	// they are revoked.
	FixedVoters bool
	// IntermittentPower is true if the operator has declared that the robots' power is cut
	// routinely. To find out how the swarm behaves, use ExpectsPowerCuts.
	IntermittentPower bool
	// Development is true in a swarm for trying changes, whose robots use shorter trials.
	Development bool
}

// Of returns the choices in r, which may be nil.
func Of(r *member.Roster) Policy {
	if r == nil || len(r.Members) == 0 {
		return Policy{}
	}
	labels := r.Members[0].Labels
	return Policy{FixedVoters: labels[VotersLabel] == votersFixed, IntermittentPower: labels[powerLabel] == powerIntermittent, Development: labels[purposeLabel] == development}
}

// Store writes p into the members of a roster that is not signed yet. It does not modify the label
// maps, which rosters share.
func (p Policy) Store(members []member.Member) {
	labels := map[string]string{}
	maps.Copy(labels, members[0].Labels)
	delete(labels, VotersLabel)
	delete(labels, powerLabel)
	if p.FixedVoters {
		labels[VotersLabel] = votersFixed
	}
	if p.IntermittentPower {
		labels[powerLabel] = powerIntermittent
	}
	if p.Development {
		labels[purposeLabel] = development
	}
	members[0].Labels = labels
}

// IsLabel reports whether the label with this name is reserved, and hidden from users.
func IsLabel(name string) bool {
	return name == VotersLabel || name == powerLabel || name == EpochsLabel || name == purposeLabel
}

// OrdinaryLabels returns a member's labels without the reserved ones. The result may be the
// argument itself.
func OrdinaryLabels(labels map[string]string) map[string]string {
	if labels[VotersLabel] == "" && labels[powerLabel] == "" && labels[EpochsLabel] == "" && labels[purposeLabel] == "" {
		return labels
	}
	labels = maps.Clone(labels)
	maps.DeleteFunc(labels, func(name, _ string) bool { return IsLabel(name) })
	return labels
}

// ExpectsPowerCuts reports whether a robot that stops reporting has probably been switched off. That
// is the case if the operator has said so, or has chosen only laptops as the voters. Both arguments
// may be nil.
func ExpectsPowerCuts(r *member.Roster, e *order.Electorate) bool {
	p := Of(r)
	if p.IntermittentPower || !p.FixedVoters || e == nil {
		return p.IntermittentPower
	}
	return !slices.ContainsFunc(e.Voters, func(v order.Voter) bool {
		return int(v.Member) >= len(r.Members) || r.Members[v.Member].Role != member.Operator
	})
}

// Platform returns this machine's platform, such as "linux/arm64".
func Platform() string { return runtime.GOOS + "/" + runtime.GOARCH }

// LabelsWithPlatform returns a copy of m's labels. The platform label defaults to this machine's
// platform.
func LabelsWithPlatform(m *member.Member) map[string]string {
	out := map[string]string{member.PlatformLabel: Platform()}
	maps.Copy(out, OrdinaryLabels(m.Labels))
	return out
}

// LaptopsTakeTurns reports whether the swarm is a development swarm whose only voter is a laptop. Any other
// laptop then takes the seat when it needs a decision and that voter is offline. Both arguments may be nil.
func LaptopsTakeTurns(r *member.Roster, e *order.Electorate) bool {
	if p := Of(r); !p.Development || !p.FixedVoters || e == nil || len(e.Voters) != 1 {
		return false
	}
	i := int(e.Voters[0].Member)
	return i < len(r.Members) && r.Members[i].Role == member.Operator
}
