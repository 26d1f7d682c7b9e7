package fabric

import (
	"math"
	"slices"
	"time"
)

// hopPenalty is the fraction by which each hop reduces the quality of a route, in addition to its
// losses. Of two routes with equal loss, the shorter one is preferred because it needs less
// airtime. The value is that of batman-adv.
const hopPenalty = 30.0 / 255

// A graph is the mesh topology as the routing protocol has learned it.
type graph struct {
	version uint64    // Net.version when the graph was built
	next    [][]hop   // outgoing edges of each host, ordered by index
	trees   [][]*Host // shortest-path tree of each host, as predecessors; computed lazily
}

// A hop is an edge to a host in range. Its quality is the delivery rate times (1 - hopPenalty), and
// its cost is -ln(quality), so that adding costs multiplies qualities. The cheapest route is then
// the one that B.A.T.M.A.N. IV selects by transmit quality.
type hop struct {
	to   *Host
	cost float64
}

// route returns the hosts on the route from a to b, including both, or nil if there is no route.
// The route is valid until the returned time, unless the network changes first.
func (n *Net) route(a, b *Host, now time.Duration) (hops []*Host, until time.Duration) {
	if n.cfg.Routing != Mesh || n.direct(a, b) {
		return n.staticRoute(a, b), never
	}
	old := n.graph != nil && n.graph.version != n.version
	if until = n.changed + n.cfg.RouteLag; old && now < until {
		return n.graph.shortestPath(a, b), until
	}
	if n.graph == nil || old {
		n.graph = n.buildGraph()
	}
	return n.graph.shortestPath(a, b), never
}

// staticRoute returns the route that needs no routing protocol: direct, or through the hub of a
// star.
func (n *Net) staticRoute(a, b *Host) []*Host {
	hub := n.named[n.cfg.Hub]
	switch {
	case n.cfg.Routing == Star && hub == nil && a != b:
		return nil
	case n.cfg.Routing == Star && a != hub && b != hub && a != b:
		return []*Host{a, hub, b}
	}
	return []*Host{a, b}
}

// direct reports whether a single hop is the best route from a to b. That is the case if the hop is
// usable and its loss rate does not exceed the routing penalty for a second hop.
func (n *Net) direct(a, b *Host) bool {
	lost, ok := signal(a, b)
	return a == b || ok && lost <= hopPenalty && !n.blocked(a, b)
}

// buildGraph computes the current mesh topology.
func (n *Net) buildGraph() *graph {
	g := &graph{version: n.version, next: make([][]hop, len(n.hosts)), trees: make([][]*Host, len(n.hosts))}
	for i, a := range n.hosts {
		for _, b := range n.hosts {
			far, ok := signal(a, b)
			if !ok || a == b || n.blocked(a, b) {
				continue
			}
			near := 1 - (a.radio.Loss+b.radio.Loss)/2
			g.next[i] = append(g.next[i], hop{b, -math.Log((1 - far) * near * (1 - hopPenalty))})
		}
	}
	return g
}

// shortestPath returns the cheapest route from a to b, or nil if there is none.
func (g *graph) shortestPath(a, b *Host) []*Host {
	if max(a.index, b.index) >= len(g.trees) {
		return nil // the host was added after the graph was built
	}
	if g.trees[a.index] == nil {
		g.trees[a.index] = dijkstra(a, g.next)
	}
	prev := g.trees[a.index]
	if prev[b.index] == nil {
		return nil
	}
	out := []*Host{b}
	for h := b; h != a; {
		h = prev[h.index]
		out = append(out, h)
	}
	slices.Reverse(out)
	return out
}

// dijkstra returns the shortest-path tree from a (Dijkstra 1959). Ties go to the host that was
// reached first, and then to the lower index.
func dijkstra(a *Host, next [][]hop) (prev []*Host) {
	prev = make([]*Host, len(next))
	cost := make([]float64, len(next))
	for i := range cost {
		cost[i] = math.Inf(1)
	}
	var todo priorityQueue[searchNode]
	todo.push(searchNode{0, a, a})
	for len(todo) > 0 {
		r := todo.pop()
		if prev[r.at.index] != nil {
			continue // already reached by a cheaper route
		}
		prev[r.at.index] = r.from
		if r.at != a && !r.at.powered {
			continue // a host without power does not relay
		}
		for _, h := range next[r.at.index] {
			if c := r.cost + h.cost; prev[h.to.index] == nil && c < cost[h.to.index] {
				cost[h.to.index] = c
				todo.push(searchNode{c, h.to, r.at})
			}
		}
	}
	return prev
}

// blocked reports whether a fault cuts the hop from a to b.
func (n *Net) blocked(a, b *Host) bool {
	return slices.ContainsFunc(n.faults, func(f *activeFault) bool { return f.fault.cuts() && f.covers(a.index, b.index) })
}

// Reach reports whether packets from the host with index a currently reach the host with index b.
// Both hosts must have power, and there must be a route without a partition, total loss or a clog
// (a fault that suspends traffic). Reach ignores Config.RouteLag. It reports false for an index
// that does not exist.
func (n *Net) Reach(a, b int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if min(a, b) < 0 || max(a, b) >= len(n.hosts) {
		return false
	}
	return n.reaches(n.hosts[a], n.hosts[b])
}

// Loss returns the mean fraction of packets that are currently lost from the host with index a to
// the host with index b. It is 1 if Reach reports false.
func (n *Net) Loss(a, b int) float64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	if min(a, b) < 0 || max(a, b) >= len(n.hosts) {
		return 1
	}
	from, to := n.hosts[a], n.hosts[b]
	return 1 - n.deliveryRate(from, to, n.exactRoute(from, to))
}

func (n *Net) reaches(a, b *Host) bool { return n.connected(a, b, n.exactRoute(a, b)) }

// exactRoute returns the hops from a to b in the current topology, regardless of Config.RouteLag.
func (n *Net) exactRoute(a, b *Host) []*Host {
	if n.cfg.Routing != Mesh || n.direct(a, b) {
		return n.staticRoute(a, b)
	}
	if n.exactGraph == nil || n.exactGraph.version != n.version {
		n.exactGraph = n.buildGraph()
	}
	return n.exactGraph.shortestPath(a, b)
}

// connected reports whether any packets get from a to b over the given hops.
func (n *Net) connected(a, b *Host, hops []*Host) bool { return n.deliveryRate(a, b, hops) > 0 }

// deliveryRate returns the fraction of packets that get from a to b over the given hops.
func (n *Net) deliveryRate(a, b *Host, hops []*Host) float64 {
	if !a.powered || !b.powered || a != b && len(hops) == 0 {
		return 0
	}
	if a != b { // fast path: in a large field, most pairs are out of range
		if _, inRange := signal(a, hops[1]); !inRange {
			return 0
		}
	}
	p := n.basePath(a, b, hops)
	if !p.ok || p.clog != nil {
		return 0
	}
	return 1 - p.meanLoss()
}

// Islands returns the connected components of the network. Each is a group of hosts that reach each
// other in both directions, directly or through other hosts. A path through other hosts counts even
// if the routing mode does not relay traffic. Hosts without power are omitted. Groups and their
// members are ordered by index.
func (n *Net) Islands() [][]int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.islands == nil {
		n.islands = n.findIslands()
	}
	out := slices.Clone(n.islands)
	for i := range out {
		out[i] = slices.Clone(out[i])
	}
	return out
}

func (n *Net) findIslands() (out [][]int) {
	seen := make([]bool, len(n.hosts))
	for i, h := range n.hosts {
		if seen[i] || !h.powered {
			continue
		}
		seen[i] = true
		island := []int{i}
		for k := 0; k < len(island); k++ {
			a := n.hosts[island[k]]
			for j, b := range n.hosts {
				if !seen[j] && n.connected(a, b, n.staticRoute(a, b)) && n.connected(b, a, n.staticRoute(b, a)) {
					seen[j] = true
					island = append(island, j)
				}
			}
		}
		slices.Sort(island)
		out = append(out, island)
	}
	return out
}

// A searchNode is a host that Dijkstra's algorithm has reached, with its predecessor.
type searchNode struct {
	cost     float64
	at, from *Host
}

// Before orders the search by cost and then by host index.
func (a searchNode) Before(b searchNode) bool {
	return a.cost < b.cost || a.cost == b.cost && a.at.index < b.at.index
}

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
			if best[i].passes < 1 { // no link beats a lossless one, which spares a large LAN most pairs
				if share := min(n.deliveryRate(a, b, n.staticRoute(a, b)), n.deliveryRate(b, a, n.staticRoute(b, a))); share > best[i].passes {
					best[i] = candidate{over: a, passes: share}
				}
			}
			if best[i].over != nil && (next < 0 || best[i].passes > best[next].passes) {
				next = i
			}
		}
	}
	return near, far, loss
}
