package fabric

// Weakest finds the lossiest link that is needed to keep a group of connected hosts together. The
// argument from is the index of any host in the group. The results near and far name the ends of
// the link, and near is on the same side of the link as the given host. The result loss is the loss
// rate in the link's worse direction. It is 0 if no needed link loses packets.
func (n *Net) Weakest(from int) (near, far string, loss float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if from < 0 || from >= len(n.hosts) {
		return "", "", 0
	}
	// The result is the worst edge of a minimum spanning tree, built with Prim's algorithm.
	type candidate struct {
		over   *Host // the best known neighbour in the tree, or nil
		passes float64
		taken  bool
	}
	best := make([]candidate, len(n.hosts))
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
			if share := min(n.deliveryRate(a, b, n.staticRoute(a, b)), n.deliveryRate(b, a, n.staticRoute(b, a))); share > best[i].passes {
				best[i] = candidate{over: a, passes: share}
			}
			if best[i].over != nil && (next < 0 || best[i].passes > best[next].passes) {
				next = i
			}
		}
	}
	return near, far, loss
}
