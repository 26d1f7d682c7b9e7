package artifacts

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/schedule"
)

// Costs rates the paths to other members. Its methods are called often and must not block.
type Costs interface {
	// Cost returns the cost of transfers between this node and a member. For Config.Self, it
	// describes this node's own link.
	Cost(envelope.Key) schedule.Cost
	// IsSeed reports whether a member is a seed. A download connects to seeds whatever they cost,
	// because they count the copies of each piece.
	IsSeed(envelope.Key) bool
}

// equalCosts is the default for Config.Costs.
type equalCosts struct{}

func (equalCosts) Cost(envelope.Key) schedule.Cost { return 0 }
func (equalCosts) IsSeed(envelope.Key) bool        { return false }

// A tier is the candidates and sessions of one cost. Each tier has its own limits on sessions, so
// that cheap members without the image cannot keep a fetch from reaching expensive members.
type tier struct {
	cost       schedule.Cost
	candidates []envelope.Key
	live       []*session
}

// tiers updates the costs of the sessions, and groups them and the candidates by cost, cheapest
// first.
func (f *fetch) tiers() (tiers []*tier) {
	of := func(k envelope.Key) *tier {
		c := f.x.cfg.Costs.Cost(k)
		i, found := slices.BinarySearchFunc(tiers, c, func(t *tier, c schedule.Cost) int { return cmp.Compare(t.cost, c) })
		if !found {
			tiers = slices.Insert(tiers, i, &tier{cost: c})
		}
		return tiers[i]
	}
	candidates := f.x.cfg.Peers.Candidates()
	f.peers = len(candidates)
	for _, k := range candidates {
		if f.live[k] == nil && !f.scheduler.Out(peerOf(k)) {
			t := of(k)
			t.candidates = append(t.candidates, k)
		}
	}
	for k, s := range f.live {
		t := of(k)
		t.live = append(t.live, s)
		f.scheduler.SetCost(peerOf(k), t.cost)
	}
	f.scheduler.SetOwnCost(f.x.cfg.Costs.Cost(f.x.cfg.Self))
	return tiers
}

// connect opens download sessions with members that may have the image, cheapest first. It closes
// the sessions with expensive members that the scheduler no longer wants.
func (f *fetch) connect(ctx context.Context, g *errgroup.Group) {
	now := time.Now()
	if now.Before(f.nextLookup) {
		return
	}
	f.nextLookup = now.Add(f.x.cfg.Retry)
	tiers := f.tiers()
	searching, cheaper := false, 0 // for the tiers so far
	f.deferring = false
	for i, t := range tiers {
		wanted := f.scheduler.Wants(t.cost)
		if !wanted {
			t.endUnused()
		}
		if !wanted || searching {
			f.deferring = true
			t.candidates = slices.DeleteFunc(t.candidates, func(k envelope.Key) bool { return !f.x.cfg.Costs.IsSeed(k) })
		}
		limit := MaxSessions
		if cheaper > 0 {
			limit = enoughSessions + reservedSessions
		}
		var gateway *session
		if i < len(tiers)-1 {
			if gateway = f.gateway(t); gateway == nil {
				f.seekGateway(ctx, g, t, now)
			}
		}
		f.fill(ctx, g, t, limit, gateway, now)
		for _, s := range t.live {
			searching = searching || !s.established && s.fails == 0 && now.Sub(f.began) < searchRetries*f.x.cfg.Retry
			if s.established && !s.seed.Load() {
				cheaper++
			}
		}
	}
}

// searchRetries limits how long a fetch tries only cheap members before it first connects to more
// expensive ones, in multiples of Config.Retry.
const searchRetries = 2

// endUnused ends the sessions without outstanding requests, except those with seeds.
func (t *tier) endUnused() {
	for _, s := range t.oldestFirst() {
		if _, pending := s.lastActivity(); s.established && !pending && !s.seed.Load() {
			s.end()
		}
	}
}

// oldestFirst sorts the sessions by age, and then by key to make simulations repeatable.
func (t *tier) oldestFirst() []*session {
	slices.SortFunc(t.live, func(a, b *session) int {
		return cmp.Or(a.began.Compare(b.began), slices.Compare(a.peer[:], b.peer[:]))
	})
	return t.live
}

// gateway returns a session with a member that outranks this node, or nil.
func (f *fetch) gateway(t *tier) *session {
	for _, s := range t.oldestFirst() {
		if f.scheduler.Outranks(peerOf(s.peer), t.cost) && !f.x.cfg.Costs.IsSeed(s.peer) {
			return s
		}
	}
	return nil
}

// seekGateway opens a session with a member that outranks this node, even if the tier is full. In a
// large site, about every tenth member would otherwise outrank all its peers and act as a gateway.
func (f *fetch) seekGateway(ctx context.Context, g *errgroup.Group, t *tier, now time.Time) {
	i := slices.IndexFunc(t.candidates, func(k envelope.Key) bool {
		return f.isDue(k, now) && f.scheduler.Outranks(peerOf(k), t.cost) && !f.x.cfg.Costs.IsSeed(k)
	})
	if i >= 0 && len(t.live) <= MaxSessions {
		f.start(ctx, g, t, t.candidates[i], now)
		t.candidates = slices.Delete(t.candidates, i, i+1)
	}
}

// isDue reports whether member k may be tried now.
func (f *fetch) isDue(k envelope.Key, now time.Time) bool {
	return !now.Before(f.retries[k].at) && !f.x.bannedSenders.banned(k, now)
}

// fill opens sessions with the tier's candidates, up to limit. If the tier is full and no peer has
// a useful piece, fill closes the oldest session other than keep to make room.
func (f *fetch) fill(ctx context.Context, g *errgroup.Group, t *tier, limit int, keep *session, now time.Time) {
	reserved := f.reservedFor(t.candidates)
	for _, k := range t.candidates {
		if !f.isDue(k, now) {
			continue
		}
		if t.opening() >= max(maxOpening, min(swarmOpening/f.peers, f.scheduler.Missing())) {
			return
		}
		if len(t.live) >= limit {
			old := t.oldestFirst()[slices.IndexFunc(t.live, func(s *session) bool { return s != keep })]
			if f.scheduler.Idle(now) && now.Sub(old.began) >= minSessionRetries*f.x.cfg.Retry {
				old.end()
			}
			return
		}
		if f.retries[k].fails == 1 {
			reserved = max(0, reserved-1)
		} else if len(t.live)+reserved >= limit {
			continue
		}
		f.start(ctx, g, t, k, now)
	}
}

// start opens a session with member k.
func (f *fetch) start(ctx context.Context, g *errgroup.Group, t *tier, k envelope.Key, now time.Time) {
	sctx, end := context.WithCancel(ctx)
	s := newSession(f, k, now, end)
	f.live[k], t.live = s, append(t.live, s)
	g.Go(func() error {
		defer end()
		s.run(ctx, sctx)
		return nil
	})
}

// reservedFor returns how many sessions to keep free for retries. These sessions are for a second
// attempt to download from candidates that did not have the image at the first attempt.
func (f *fetch) reservedFor(candidates []envelope.Key) (n int) {
	n = lists.Count(candidates, func(k envelope.Key) bool { return f.retries[k].fails == 1 })
	return min(n, reservedSessions)
}

// opening counts the sessions whose peer has not responded yet.
func (t *tier) opening() int {
	return lists.Count(t.live, func(s *session) bool { return !s.established })
}

// offerAtCost is like offer, and also updates the costs of the seed and of a peer. They change when
// a member moves or more is known about its link.
func (h *servedImage) offerAtCost(peer envelope.Key, change func(*schedule.Offers)) {
	if h.offers == nil {
		return
	}
	own, cost := h.x.cfg.Costs.Cost(h.x.cfg.Self), h.x.cfg.Costs.Cost(peer)
	h.offer(func(o *schedule.Offers) {
		change(o)
		o.SetOwnCost(own)
		o.SetCost(peerOf(peer), cost)
	})
}
