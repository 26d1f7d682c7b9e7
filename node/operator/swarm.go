package operator

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A Swarm is a snapshot of a swarm as the operator's node sees it.
type Swarm struct {
	Status *node.Status
	Roster *member.Roster
}

// Active returns the active release of a component, or the zero value if it has none.
func (s Swarm) Active(component string) manifest.Ref { return s.componentNamed(component).Active.Ref() }

// componentNamed returns the state of a component. It is zero if the swarm has no such component.
func (s Swarm) componentNamed(name string) node.SwarmComponent {
	return lists.First(s.Status.Components, func(c node.SwarmComponent) bool { return c.Name == name })
}

// OpenRollout returns the rollout of a component that has not ended, or nil.
func (s Swarm) OpenRollout(component string) *node.RolloutView {
	return lists.First(s.Status.Open(), func(r *node.RolloutView) bool { return r.Component == component })
}

// CheckCanRotate returns an error if a change of keys that re-bootstraps the swarm would end a rollout.
// Only the removal of a stolen key may do that.
func (s Swarm) CheckCanRotate() error {
	open := s.Status.Open()
	if len(open) == 0 {
		return nil
	}
	return problem(api.Refused, fmt.Sprintf("if the key was stolen, add --stolen. Otherwise, try again after: starling rollout wait %d", open[0].ID),
		"cannot change keys now: the change would end rollout %d (%s), which is still in progress", open[0].ID, &open[0].Release)
}

// Voters returns the voters in the form that package rollout needs to assign robots to stages.
func (s Swarm) Voters() order.Electorate {
	e := order.Electorate{Version: 1}
	for _, voter := range s.Status.Quorum.Voters {
		if m := s.Roster.At(voter.Index); m != nil {
			e.Voters = append(e.Voters, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
		}
	}
	return e
}

// Pinned returns the robots that are pinned to their version of a component.
func (s Swarm) Pinned(component string) (pinned member.Set) {
	for _, m := range s.Roster.Robots() {
		if m.Labels[member.PinLabel(component)] != "" {
			pinned = pinned.With(int(m.Index))
		}
	}
	return pinned
}

// maxListedLabels is the maximum number of labels in one message.
const maxListedLabels = 12

// LabelsInUse lists the robots' labels for a message, such as "model=mk1 site=north".
func (s Swarm) LabelsInUse() string {
	used := map[string]bool{}
	for _, m := range s.Roster.Robots() {
		for key, value := range m.Labels {
			if !strings.HasPrefix(key, member.PinLabel("")) {
				used[human.FormatLabels(map[string]string{key: value})] = true
			}
		}
	}
	if len(used) == 0 {
		return "none"
	}
	return human.JoinFirst(slices.Sorted(maps.Keys(used)), maxListedLabels, " ")
}

// robot returns the robot with a name, or nil if there is none or it is revoked.
func (s Swarm) robot(name string) *member.Member {
	if m := s.Roster.ByID(member.ID(name)); m != nil && m.Role == member.Robot && !m.Revoked {
		return m
	}
	return nil
}
