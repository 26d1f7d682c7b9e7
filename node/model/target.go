package model

import "github.com/starling-swarm/starling/artifacts/lists"

// A Target is the release that the swarm assigns to one component of a robot. The observing node derives
// it with the rules that the robot applies, from its own state and the robot's last report.
type Target struct {
	Component string `json:"component"`
	// Release is absent if there is none that the robot may run. A rule such as "pinned" keeps the robot from it.
	Release *ReleaseName `json:"release,omitempty"`
	// Rule is the code of the rule that has decided, such as "stays", "rollout", "catch_up" or "pinned".
	Rule string `json:"rule"`
	// Pending reports that the robot is not known to have reached its target. It is false if an open rollout
	// has assigned the release, if the robot is pinned, and if the release has no variant for it.
	Pending bool `json:"pending,omitempty"`
	// Tentative reports that the observing node may have missed a partial rollout of a newer release.
	Tentative bool `json:"tentative,omitempty"`
}

// TargetOf returns the member's target for a component, or nil if it is unknown.
func (w *NodeView) TargetOf(component string) *Target {
	return lists.FirstPointer(w.Targets, func(t Target) bool { return t.Component == component })
}
