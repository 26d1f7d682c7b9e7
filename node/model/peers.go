package model

import "github.com/starling-swarm/starling/gossip/member"

// A RobotState holds what a robot's program needs to know about its robot and its peers.
type RobotState struct {
	Schema string `json:"schema"`
	// Tag changes with any other field.
	Tag    string            `json:"tag"`
	Name   member.ID         `json:"name"`
	Swarm  string            `json:"swarm"`
	Labels map[string]string `json:"labels"`
	// Releases maps each component to the version that it runs.
	Releases     map[string]string `json:"releases"`
	Frozen       bool              `json:"frozen"`
	FreezeReason string            `json:"freeze_reason,omitempty"`
	// UpdatesWaiting lists the components whose update lock keeps a release or new settings waiting.
	UpdatesWaiting []string `json:"updates_waiting,omitempty"`
	// Peers lists the other robots that are online.
	Peers []Peer `json:"peers"`
}

// A Peer is another robot, with the releases that it has announced. Any member of the swarm could forge them.
type Peer struct {
	Name   member.ID         `json:"name"`
	Labels map[string]string `json:"labels"`
	// Releases maps each component to the version that it runs. It is absent while that is unknown.
	Releases map[string]string `json:"releases,omitempty"`
	// Responding is false while the robot misses the probes of gossip, so that its releases may be outdated.
	Responding bool `json:"responding"`
}
