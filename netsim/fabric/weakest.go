package fabric

// Weakest finds, on the island of host from, the lossiest link that the island cannot do without: near is its
// end on the side of from, and loss the share of packets that its worse direction loses. That is 0 if none loses any.
func (n *Net) Weakest(from int) (near, far string, loss float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if from < 0 || from >= len(n.hosts) {
		return "", "", 0
	}
	// It is the worst link of a minimum spanning tree, by Prim's algorithm.
	type way struct {
		over   *Host // nil while none is known
		passes float64
		taken  bool
	}
	best := make([]way, len(n.hosts))
	for next := from; next >= 0; {
		a, w := n.hosts[next], &best[next]
		if w.taken = true; w.over != nil && 1-w.passes > loss {
			near, far, loss = w.over.name, a.name, 1-w.passes
		}
		next = -1
		for i, b := range n.hosts {
			if best[i].taken {
				continue
			}
			if share := min(n.passes(a, b, n.fixed(a, b)), n.passes(b, a, n.fixed(b, a))); share > best[i].passes {
				best[i] = way{over: a, passes: share}
			}
			if best[i].over != nil && (next < 0 || best[i].passes > best[next].passes) {
				next = i
			}
		}
	}
	return near, far, loss
}
