package model

import (
	"runtime"
	"slices"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// MaxNamed is the maximum number of robots that one message lists by name.
const MaxNamed = 8

// WithMemberNames takes a message from package rollout and replaces the member indexes in it with
// member names.
func WithMemberNames(v *verified.View, sentence string) string {
	return order.NameRobots(sentence, v.Roster)
}

// MemberNames returns the names of the members in s.
func MemberNames(v *verified.View, s member.Set) []string {
	if v.Roster == nil || s.Count() == 0 {
		return []string{}
	}
	return v.Roster.Names(s)
}

// Platform returns this machine's platform, such as "linux/arm64".
func Platform() string { return runtime.GOOS + "/" + runtime.GOARCH }

// LabelsWithPlatform returns a copy of m's labels. The platform label defaults to this machine's
// platform.
func LabelsWithPlatform(m *member.Member) map[string]string {
	out := map[string]string{member.PlatformLabel: Platform()}
	for k, v := range policy.OrdinaryLabels(m.Labels) {
		out[k] = v
	}
	return out
}

// RosterEntry returns the member with the given name, even if that member is revoked. It returns
// nil if there is no such member.
func RosterEntry(r *member.Roster, id member.ID) *member.Member {
	if i := slices.IndexFunc(r.Members, func(m member.Member) bool { return m.ID == id }); i >= 0 {
		return &r.Members[i]
	}
	return nil
}

// FormerName returns the new name for the roster entry of a computer that was replaced. The name is
// id, shortened if necessary, followed by ".old". It is short enough that a number can be appended,
// which is done if the same member is replaced more than once.
func FormerName(id member.ID) string { return human.Clip(string(id), 23) + ".old" }
