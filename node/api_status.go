package node

import (
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/status"
)

// Status returns the state of the swarm as this node sees it. It may be called at any time.
func (n *Node) Status() *Status {
	snap := n.rolloutSnapshot()
	s := snap.Status(n.machine(snap))
	if n.cfg.Amend != nil {
		n.cfg.Amend(s)
	}
	return s
}

// Changed is closed when something in Status has changed since it was called.
func (n *Node) Changed() <-chan struct{} { return n.history.Changed() }

// Explain says why the last rollout stands as it does, or why one node does or does
// not move. It returns ErrNoMember for an unknown name, and errNotReady before the
// node has joined.
func (n *Node) Explain(node string) (*Explanation, error) {
	if !n.cluster.IsReady() {
		s := n.Status()
		return &Explanation{Schema: ExplainSchema, Time: s.Time, Code: "not_joined", Text: s.Text, Details: []string{}, Next: "starling status"}, nil
	}
	return n.rolloutSnapshot().Explain(node)
}

// Nodes is every member of the roster as seen from here; empty before joining.
func (n *Node) Nodes() *Nodes { return n.snapshot().Nodes() }

// NodeByID is one member of Nodes, or ErrNoMember.
func (n *Node) NodeByID(id member.ID) (*NodeView, error) { return n.snapshot().NodeByID(id) }

// Releases lists the releases that the trust metadata names.
func (n *Node) Releases() *Releases { return n.snapshot().Releases() }

// Rollouts lists the rollout of the order and those that the history of this node
// has: the older ones as they were last seen from here.
func (n *Node) Rollouts() *Rollouts { return n.rolloutSnapshot().Rollouts() }

// Rollout is one of Rollouts with its history, or ErrNoRollout.
func (n *Node) Rollout(id uint64) (*RolloutDetail, error) { return n.rolloutSnapshot().Rollout(id) }

// Longest are the lengths of the longest health report and of the longest gossip
// metadata that this node has heard of anybody, in bytes.
func (n *Node) Longest() (report, meta int) {
	for _, r := range n.reports.Health.All() {
		report = max(report, len(r.Sealed))
	}
	for _, m := range n.cluster.Gossip.Members() {
		meta = max(meta, len(m.Meta.Encode()))
	}
	return report, meta
}

// MemberCounts are those of Status, for who asks often and needs no more.
func (n *Node) MemberCounts() MemberCounts {
	if v := n.cluster.ReadyView(); v != nil {
		return status.CountMembers(v, n.cluster.Members())
	}
	return MemberCounts{}
}

// Seeds are those of Status, for who asks often and needs no more.
func (n *Node) Seeds() []Seed {
	if v := n.cluster.ReadyView(); v != nil {
		return n.snapshot().Seeds(v)
	}
	return []Seed{}
}

// Events returns what happened here after the event with that number; 0 is as far
// back as memory goes.
func (n *Node) Events(since uint64) []Event { return n.history.Since(since) }
