package transfer

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// siteLabel is the label that names a member's site.
const siteLabel = "site"

// Paths describes the paths to other members.
type Paths interface {
	// To returns what is known about the path to a member. It does not block.
	To(envelope.Key) network.Path
	// Learn requests a member's description of its interfaces, unless it is known.
	Learn(context.Context, envelope.Key) error
}

// costs rates the paths to other members for the exchange. It is safe for concurrent use.
type costs struct {
	ts *Service

	mu      sync.Mutex // guards current and its costs
	current *survey
}

// A survey holds the inputs that all routes share, and the costs computed from them. It is valid
// for Timing.FetchRetry.
type survey struct {
	at    time.Time
	view  *verified.View
	own   route // to this node itself
	costs map[envelope.Key]schedule.Cost
}

// IsSeed implements artifacts.Costs.
func (c *costs) IsSeed(k envelope.Key) bool {
	return c.ts.Cluster.IsReady() && c.ts.Cluster.IsOperator(k)
}

// Cost implements artifacts.Costs.
func (c *costs) Cost(k envelope.Key) schedule.Cost {
	if !c.ts.Cluster.IsReady() {
		return 0
	}
	s := c.survey()
	m := s.view.Member(k)
	switch {
	case m == nil:
		return 0
	case m.Index == s.view.Self:
		return s.own.cost() & (schedule.Wireless | schedule.Metered)
	}
	c.mu.Lock()
	cost, known := s.costs[k]
	c.mu.Unlock()
	if known {
		return cost
	}
	r := c.routeTo(s, m)
	if r.Peer == "" && m.Role != member.Robot { // Paths.To may be requesting its kind of link
		return r.cost()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s.costs[k] = r.cost()
	return s.costs[k]
}

// survey returns the current survey, and replaces it if it has expired.
func (c *costs) survey() *survey {
	c.mu.Lock()
	s := c.current
	c.mu.Unlock()
	cl := c.ts.Cluster
	if s != nil && time.Since(s.at) < cl.Timing.FetchRetry {
		return s
	}
	v := cl.View()
	s = &survey{at: time.Now(), view: v, costs: map[envelope.Key]schedule.Cost{}}
	s.own = route{ownSite: siteOf(v.Member(cl.Key())), mesh: c.isMesh(), ownMetered: cl.Metered.Load()}
	for _, p := range c.ts.Plans.OpenPlans() {
		s.own.uploadLimited = s.own.uploadLimited || p.Transfer.UpBytesPerSec > 0
	}
	for _, g := range cl.Gossip.Members() {
		k := v.KeyOf(g.Index)
		if g.Index == v.Self {
			s.own.outboundOnly = g.Relayed
		}
		if g.Index == v.Self || k.IsZero() || g.State > gossip.Suspect {
			continue
		}
		if s.own.mesh {
			s.own.nearest = least(s.own.nearest, c.roundTrip(k, g.Index))
		}
		if !s.own.hasLocal { // the link to the local network counts, if there is one
			p := c.ts.Paths.To(k)
			s.own.Own, s.own.hasLocal = p.Own, p.Local
			s.own.peerMetered = s.own.ownMetered && !(p.Local && g.Metered)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current = s
	return s
}

// isMesh reports whether the profile is for robots that share a radio channel.
func (c *costs) isMesh() bool { return !c.ts.Cluster.Timing.Direct }

// routeTo collects what is known about the way to a member.
func (c *costs) routeTo(s *survey, m *member.Member) route {
	g, _ := c.ts.Cluster.Gossip.Lookup(m.Index) // zero if the member is unknown to gossip
	r := s.own
	r.Path, r.peerSite, r.peerMetered = c.ts.Paths.To(m.Key), siteOf(m), g.Metered
	r.roundTrip, r.outboundOnly = c.roundTrip(m.Key, m.Index), r.outboundOnly || g.Relayed
	r.relayed = c.ts.RPC.Bulk.Relayed(m.Key)
	return r
}

// siteOf returns a member's site label. The label of an operator is ignored, because laptops move.
func siteOf(m *member.Member) string {
	if m == nil || m.Role == member.Operator {
		return ""
	}
	return m.Labels[siteLabel]
}

// roundTrip returns the shortest round trip that gossip or TCP has measured, or zero.
func (c *costs) roundTrip(k envelope.Key, i member.Index) time.Duration {
	d := c.ts.Cluster.Gossip.RoundTrip(i)
	for _, h := range []*p2p.Host{c.ts.RPC.Control, c.ts.RPC.Bulk} {
		if l, ok := h.Link(k); ok {
			d = least(d, l.MinRTT)
		}
	}
	return d
}

// least returns the lower of two round trips or rate limits. Zero means that there is none.
func least[N ~int64](a, b N) N {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// forget discards the computed cost of a member. A new connection has measured the round trip, for
// example.
func (c *costs) forget(k envelope.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil {
		delete(c.current.costs, k)
	}
}

// learnDownloader lets a base station or an operator's node find out whether a downloader is
// wireless. Robots need not know that about each other.
func (c *costs) learnDownloader(ctx context.Context, k envelope.Key) {
	v := c.ts.Cluster.ReadyView()
	if v == nil || c.isMesh() {
		return
	}
	if self := v.Member(c.ts.Cluster.Key()); self == nil || self.Role == member.Robot {
		return
	}
	if p := c.ts.Paths.To(k); p.Own == "" || p.Peer != "" {
		return
	}
	if err := c.ts.Paths.Learn(ctx, k); err != nil {
		c.ts.Log.Debug("cannot determine the link type", "peer", k.Short(), "err", err)
	}
	c.forget(k)
}

const (
	// localRoundTrip is the round-trip time below which a member is nearby, whatever the path.
	localRoundTrip = 2 * time.Millisecond
	// remoteRoundTrip is the round-trip time from which a member in another subnet counts as being
	// at another site.
	remoteRoundTrip = 10 * time.Millisecond
	// neighborPercent is the longest round trip to a direct neighbor in a mesh, as a percentage of
	// the shortest round trip to any member. Two hops take at least twice as long as one.
	neighborPercent = 180
)

// A route is what this node knows about the way to one member.
type route struct {
	network.Path
	ownSite, peerSite       string        // the labels; empty if unset
	roundTrip               time.Duration // zero is unknown
	nearest                 time.Duration // the shortest round trip to any member
	hasLocal                bool          // some member is on this node's local network
	mesh                    bool          // the profile is for a shared radio without access point
	uploadLimited           bool          // a plan limits the upload rate of every member
	outboundOnly            bool          // at least one end cannot be dialed
	relayed                 bool          // the connection passes through a relay
	ownMetered, peerMetered bool
}

// cost rates the route.
func (r route) cost() (c schedule.Cost) {
	// Under an upload limit, one wired member would be much slower than all robots together. A peer
	// that has not described its link is assumed to have the same kind as this node.
	if !r.mesh && !r.uploadLimited && cmp.Or(r.Peer, r.Own) == model.InterfaceWireless {
		c |= schedule.Wireless
	}
	if r.isRemote() {
		c |= schedule.Remote
	}
	if r.mesh && !r.isNeighbor() {
		c |= schedule.Multihop
	}
	if r.relayed {
		c |= schedule.Relayed
	}
	// Members behind one metered router reach each other for free.
	if r.peerMetered && !(r.ownMetered && r.Local) {
		c |= schedule.Metered
	}
	return c
}

// isRemote reports whether the member is at another site.
func (r route) isRemote() bool {
	switch {
	case r.ownSite != "" && r.peerSite != "":
		return r.ownSite != r.peerSite
	case r.Local || r.roundTrip > 0 && r.roundTrip < localRoundTrip:
		return false
	case r.Tunnel || r.outboundOnly:
		return true
	case r.mesh: // in a routed mesh, long round trips come from the hops
		return false
	case r.roundTrip == 0: // the local members are the safer choice until gossip has measured it
		return r.hasLocal
	}
	return r.roundTrip >= remoteRoundTrip
}

// isNeighbor reports whether the member is one hop away in a mesh.
func (r route) isNeighbor() bool {
	return r.roundTrip > 0 && r.roundTrip <= max(localRoundTrip, r.nearest*neighborPercent/100)
}
