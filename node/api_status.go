package node

import (
	"context"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/status"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
)

// Status returns the state of the swarm as this node sees it. It may be called at any time.
func (n *Node) Status() *Status {
	lastEvent := n.history.LastNumber() // first, so that the status is at least as new as this event
	snap := n.rolloutSnapshot()
	s := snap.Status(n.machine(snap))
	s.LastEvent = lastEvent
	if n.cfg.Amend != nil {
		n.cfg.Amend(s)
	}
	return s
}

// Changed returns a channel that is closed at the next change of Status.
func (n *Node) Changed() <-chan struct{} { return n.history.Changed() }

// Explain returns the reason why the named node is or is not updating. If the name is empty,
// Explain describes the state of the last rollout. If the name is unknown, it returns ErrNoMember.
// Until the local node has joined a swarm, the explanation has the code "not_joined".
func (n *Node) Explain(node string) (*Explanation, error) {
	if !n.cluster.IsReady() {
		s := n.Status()
		return &Explanation{Schema: ExplainSchema, Time: s.Time, Code: string(ExplainNotJoined), Text: s.Text, Details: []string{}, Next: "starling status"}, nil
	}
	return n.rolloutSnapshot().Explain(node)
}

// Nodes lists all members of the roster as this node sees them. The list is empty until the node
// has joined.
func (n *Node) Nodes() *Nodes { return n.snapshot().Nodes() }

// NodesWithReleases is like Nodes. On a robot, it adds the releases that peers without reports have announced.
func (n *Node) NodesWithReleases(ctx context.Context) *Nodes { return n.peers.Complete(ctx, n.Nodes()) }

// RobotState returns the state of this robot and its peers, or ErrNotReady.
func (n *Node) RobotState(ctx context.Context) (*RobotState, error) { return n.peers.State(ctx) }

// NodeByID returns the entry of Nodes for one member, or ErrNoMember.
func (n *Node) NodeByID(id member.ID) (*NodeView, error) { return n.snapshot().NodeByID(id) }

// Releases lists the releases in the trust metadata.
func (n *Node) Releases() *Releases {
	s := n.snapshot()
	s.IsSpare = cluster.IsSpare
	return n.images.MarkInUse(s.Releases())
}

// Rollouts lists the current rollouts and the past rollouts in this node's history. A past rollout
// has the last state that this node observed.
func (n *Node) Rollouts() *Rollouts { return n.rolloutSnapshot().Rollouts() }

// Rollout returns one entry of Rollouts together with its events, or ErrNoRollout.
func (n *Node) Rollout(id uint64) (*RolloutDetail, error) { return n.rolloutSnapshot().Rollout(id) }

// Longest returns the sizes, in bytes, of the largest health report and the largest gossip metadata
// that this node holds for any member.
func (n *Node) Longest() (report, meta int) {
	for _, r := range n.reports.Health.All() {
		report = max(report, len(r.Sealed))
	}
	for _, m := range n.cluster.Gossip.Members() {
		meta = max(meta, len(m.Meta.Encode()))
	}
	return report, meta
}

// MemberCounts returns Status.Members. It is cheaper than Status, for callers that poll.
func (n *Node) MemberCounts() MemberCounts {
	if v := n.cluster.ReadyView(); v != nil {
		return status.CountMembers(v, n.cluster.Members())
	}
	return MemberCounts{}
}

// Seeds returns Status.Seeds, the images that this node serves. It is cheaper than Status, for
// callers that poll.
func (n *Node) Seeds() []Seed {
	if v := n.cluster.ReadyView(); v != nil {
		return n.snapshot().Seeds(v)
	}
	return []Seed{}
}

// Events returns this node's events whose numbers are greater than the parameter since, oldest
// first. If that parameter is 0, it returns all events that are still in memory.
func (n *Node) Events(since uint64) []Event { return n.history.Since(since) }

// Assess assesses the health of a swarm from a node's status and its list of members. Both may come from
// the API of an older agent.
func Assess(s *Status, members []NodeView) *Assessment { return status.Assess(s, members) }
