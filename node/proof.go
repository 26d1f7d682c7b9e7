package node

// Leads reports whether this node's replica leads, and in which raft term. It is
// the replica's own word, not what gossip says.
func (n *Node) Leads() (term uint64, leads bool) {
	r := n.voter.replica.Load()
	if r == nil {
		return 0, false
	}
	term = r.Term()
	return term, r.IsLeader() && r.Term() == term // it may have stepped down in between
}

// Longest are the lengths of the longest health report and of the longest gossip
// metadata that this node has heard of anybody, in bytes.
func (n *Node) Longest() (report, meta int) {
	for _, r := range n.health.All() {
		report = max(report, len(r.Sealed))
	}
	for _, m := range n.gossip.Members() {
		meta = max(meta, len(m.Meta.Encode()))
	}
	return report, meta
}

// MemberCounts are those of Status, for who asks often and needs no more.
func (n *Node) MemberCounts() MemberCounts {
	if v := n.view(); v != nil {
		return counts(v, n.heardOf())
	}
	return MemberCounts{}
}

// Seeds are those of Status, for who asks often and needs no more.
func (n *Node) Seeds() []Seed {
	if v := n.view(); v != nil {
		return n.seeds(v)
	}
	return []Seed{}
}
