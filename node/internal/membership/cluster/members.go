package cluster

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sort"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// Founder is the index of the member that created the swarm. It is the only operator node that
// bootstraps the first generation automatically. Otherwise two operator nodes that had not yet
// found each other could each bootstrap the swarm, and the two conflicting histories would stop it.
const Founder member.Index = 0

// SpareLabel marks a spare operator node that is kept in a backup. The swarm never waits for its
// reports.
const SpareLabel = policy.SpareLabel

// SpareCI is the value of SpareLabel on the operator's node of a CI job.
const SpareCI = policy.SpareCI

// IsJob reports whether m is the node of a CI job, which runs only for minutes and keeps no state.
func IsJob(m *member.Member) bool {
	return m != nil && m.Role == member.Operator && m.Labels[SpareLabel] == SpareCI
}

// PersonLabel names the operator to whom a member belongs; see operator.PersonLabel.
const PersonLabel = policy.PersonLabel

// MayVote reports whether a member may be one of the initial voters.
func MayVote(m *member.Member) bool { return m.Role != member.Operator && !m.NoVote && !m.Revoked }

func IsSpare(m *member.Member) bool { return m != nil && m.Labels[SpareLabel] != "" }

// ReportRecipients returns the members to send reports to: all other voters, plus the other
// operators' nodes and base stations that are alive or suspect in gossip. Those raise the alerts.
func (cl *State) ReportRecipients() []envelope.Key {
	v := cl.View()
	out := v.OtherVoters()
	for _, m := range cl.Gossip.Members() {
		key := v.KeyOf(m.Index)
		if m.Index == v.Self || m.State > gossip.Suspect || key.IsZero() || v.Roster.At(m.Index).Role == member.Robot {
			continue
		}
		if v.Electorate == nil || v.Electorate.Seat(key) < 0 {
			out = append(out, key)
		}
	}
	return out
}

// MayBeOnline reports whether a member is alive or suspect in gossip.
func (cl *State) MayBeOnline(peer envelope.Key) bool {
	m := cl.View().Member(peer)
	return m != nil && cl.MayBeOnlineAt(m.Index)
}

// MayBeOnlineAt is like MayBeOnline, for a member's index.
func (cl *State) MayBeOnlineAt(i member.Index) bool {
	g, known := cl.Gossip.Lookup(i)
	return known && g.State <= gossip.Suspect
}

// IsMetered reports whether a member has announced that its link is metered.
func (cl *State) IsMetered(peer envelope.Key) bool {
	m := cl.View().Member(peer)
	if m == nil {
		return false
	}
	g, _ := cl.Gossip.Lookup(m.Index)
	return g.Metered
}

// MissesMembers reports whether other members of the roster are offline. If the parameter any is
// false, all other members must be offline. If it is true, one offline member is enough.
func (cl *State) MissesMembers(v *verified.View, any bool) bool {
	alive := lists.Count(cl.Gossip.Members(), func(m gossip.Member) bool { return m.State <= gossip.Suspect && m.Index != v.Self })
	members := 0
	if v.Roster != nil {
		members = lists.Count(v.Roster.Members, func(m member.Member) bool { return !m.Revoked && m.Index != v.Self })
	}
	return members > 0 && (alive == 0 || (any && alive < members))
}

// Candidates lists the members to send a request to, in order of preference. Operators come first,
// because they are the original source of releases. The other live members follow, nearest first.
// Members that gossip marks as suspect come last. They are included because a node suspects healthy
// members after an outage of its own link, and clearing the suspicion takes several probe
// intervals. Robots and base stations with a metered link are the last resort.
func (cl *State) Candidates() []envelope.Key {
	if !cl.IsReady() {
		return nil // gossip has not started
	}
	v := cl.View()
	operators, others := cl.membersIn(v, gossip.Alive)
	all := append(operators, ByRoundTrip(others)...)
	operators, others = cl.membersIn(v, gossip.Suspect)
	all = append(append(all, operators...), ByRoundTrip(others)...)
	var metered []Distance
	for _, m := range cl.Gossip.Members() {
		if !m.Metered || m.State > gossip.Suspect || m.Index == v.Self {
			continue
		}
		if key := v.KeyOf(m.Index); !key.IsZero() && v.Roster.At(m.Index).Role != member.Operator {
			metered = append(metered, Distance{Key: key})
		}
	}
	return append(all, ByRoundTrip(metered)...)
}

// OnlineOperators lists the other operator nodes that are alive.
func (cl *State) OnlineOperators(v *verified.View) []envelope.Key {
	operators, _ := cl.membersIn(v, gossip.Alive)
	return operators
}

// membersIn lists the other members that have the given gossip state. The result others omits metered
// members.
func (cl *State) membersIn(v *verified.View, state gossip.State) (operators []envelope.Key, others []Distance) {
	for _, m := range cl.Gossip.Members() {
		if m.State != state || m.Index == v.Self {
			continue
		}
		switch key := v.KeyOf(m.Index); {
		case key.IsZero():
		case v.Roster.At(m.Index).Role == member.Operator:
			operators = append(operators, key)
		case !m.Metered:
			others = append(others, Distance{key, cl.Gossip.RoundTrip(m.Index)})
		}
	}
	return operators, others
}

// Reachable returns the other members that are not revoked and are alive or suspect in gossip.
func (cl *State) Reachable(v *verified.View) []envelope.Key {
	there := cl.Members()
	var out []envelope.Key
	for _, m := range v.Roster.Members {
		if g, heard := there[m.Index]; m.Index != v.Self && !m.Revoked && heard && g.State <= gossip.Suspect {
			out = append(out, m.Key)
		}
	}
	return out
}

// Members returns the gossip state of the members, by index.
func (cl *State) Members() map[member.Index]gossip.Member {
	all := cl.Gossip.Members()
	out := make(map[member.Index]gossip.Member, len(all))
	for _, m := range all {
		out[m.Index] = m
	}
	return out
}

// A Distance is a member and the round-trip time to it. A round-trip time of zero means unknown.
type Distance struct {
	Key       envelope.Key
	RoundTrip time.Duration
}

// randomCandidateInterval is how often ByRoundTrip picks a member at random instead of by distance:
// once in this many picks. The random picks let image pieces also travel between distant groups of
// robots.
const randomCandidateInterval = 4

// ByRoundTrip returns the members' keys, sorted roughly by round-trip time. Near sources are
// preferred because each hop in a mesh costs airtime. Random jitter keeps all robots from choosing
// the same few sources. An unknown round-trip time counts as the median. ByRoundTrip modifies the
// slice that it is given.
func ByRoundTrip(all []Distance) []envelope.Key {
	known := make([]time.Duration, 0, len(all))
	for _, m := range all {
		if m.RoundTrip > 0 {
			known = append(known, m.RoundTrip)
		}
	}
	middle := time.Millisecond
	if len(known) > 0 {
		slices.Sort(known)
		middle = known[len(known)/2]
	}
	for i := range all {
		trip := float64(cmp.Or(all[i].RoundTrip, middle))
		all[i].RoundTrip = time.Duration(trip * (0.5 + rand.Float64()))
	}
	sort.Slice(all, func(i, j int) bool { return all[i].RoundTrip < all[j].RoundTrip })
	keys := make([]envelope.Key, len(all))
	for i := range all {
		if i%randomCandidateInterval == randomCandidateInterval-1 {
			j := i + rand.IntN(len(all)-i)
			all[i], all[j] = all[j], all[i]
		}
		keys[i] = all[i].Key
	}
	return keys
}
