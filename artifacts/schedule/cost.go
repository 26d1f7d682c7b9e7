package schedule

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Cost describes the path between this node and a peer, as a set of flags. Costs compare as
// numbers, so each flag outweighs all lower flags together. Zero is the cheapest path: a wired peer
// at the same site, or a peer about which nothing is known.
//
// A Fetch applies three rules:
//
//   - It requests a piece only from the cheapest peers that hold it or are downloading it.
//   - It requests nothing from a peer while a cheaper peer holds a piece that is not requested yet.
//   - It uses no peer of some cost while a cheaper peer that outranks this node supplies pieces.
//
// The last rule elects a gateway without extra messages. Only the highest-ranked downloader of a
// site downloads from other sites. If it supplies nothing, the next one takes over; see opensAt.
type Cost uint8

// The flags of a Cost.
const (
	// Wireless means that the peer is behind an access point, so its uploads take airtime.
	Wireless Cost = 1 << iota
	// Multihop means that the peer is not a direct neighbor in a mesh.
	Multihop
	// Remote means that the peer is at another site.
	Remote
	// Relayed means that the traffic passes through a third member.
	Relayed
	// Metered means that the peer's link is billed by volume.
	Metered
)

// ownLink selects the flags that describe a member's own link. All members agree on them.
const ownLink = Wireless | Metered

const (
	// takeoverMargin plus the duration of SetStarve is one takeover step: how long a member waits
	// for each cheap peer that outranks it, up to maxTakeoverSteps. The steps keep the members of a
	// site from taking over at the same time.
	takeoverMargin   = 3 * time.Second
	maxTakeoverSteps = 4

	// A peer is ignored if it announces missing pieces, but no piece arrives for overdueSteps
	// takeover steps plus the time to transfer one piece at minBytesPerSec.
	overdueSteps   = 6
	minBytesPerSec = 32 << 10
)

// sourceCost is the part of a peer's state that the rules of Cost use.
type sourceCost struct {
	cost       Cost
	barred     manifest.Bitmap // pieces that the rules forbid requesting from the peer, as of the last Next
	suppliedAt time.Time       // when the peer first joined, or last announced a missing piece
	owedSince  time.Time       // the first such announcement since any piece arrived; zero if none
	overdue    bool            // it does not count as a cheaper source until it delivers a piece
}

// fetchCost is the part of a Fetch's state that the rules of Cost use.
type fetchCost struct {
	own      Cost      // of this node's link
	began    time.Time // time of the first Next
	deadline time.Time // when barred pieces may next become allowed; zero if none are barred
}

// SetCost sets the cost of a peer that has joined. The default is zero.
func (f *Fetch) SetCost(p Peer, c Cost) {
	if s := f.peers[p]; s != nil {
		s.cost = c
	}
}

// SetOwnCost sets the flags Wireless and Metered for this node's own link.
func (f *Fetch) SetOwnCost(c Cost) { f.costs.own = c }

// Outranks reports whether a member with the given cost precedes this node as the gateway to more
// expensive sources. The member with the cheaper link ranks higher, and then the greater name.
func (f *Fetch) Outranks(p Peer, c Cost) bool {
	if theirs, own := c&ownLink, f.costs.own&ownLink; theirs != own {
		return theirs < own
	}
	return p > f.self
}

// Wants reports whether the fetch uses peers of the given cost, as of the last Next. The caller
// need not connect to other peers, except to seeds. A seed's offers are always considered.
func (f *Fetch) Wants(c Cost) bool { return !f.now.Before(f.opensAt(c)) }

// opensAt returns the time from which the fetch uses peers of cost c, unless cheaper peers supply
// more pieces first. The fetch waits for the cheaper peers that outrank this node or hold all
// missing pieces. Even the highest-ranked member waits one step before it uses a metered link.
func (f *Fetch) opensAt(c Cost) time.Time {
	since, steps, cheaper := f.costs.began, 0, false
	for _, p := range f.order {
		s := f.peers[p]
		if !s.reliable() || s.cost >= c {
			continue
		}
		if cheaper = true; f.Outranks(p, s.cost) || f.holdsRest(s) {
			steps++
			since = later(since, s.suppliedAt)
		}
	}
	if !cheaper {
		return time.Time{}
	}
	steps = min(steps, maxTakeoverSteps) + toInt(c&Metered != 0)
	return since.Add(time.Duration(steps) * f.takeoverStep())
}

func (f *Fetch) takeoverStep() time.Duration { return takeoverMargin + f.fallbackAfter }

// reliable reports whether the fetch may wait for the peer instead of using a more expensive one.
func (s *source) reliable() bool { return s.joined && s.stalls == 0 && !s.overdue }

// holdsRest reports whether the peer holds all missing pieces.
func (f *Fetch) holdsRest(s *source) bool { return s.have.Minus(f.have).Count() == f.missing }

// exceeds reports whether b has an element that c lacks. Unlike Minus, it does not allocate.
func exceeds(b, c manifest.Bitmap) bool {
	for i, x := range b {
		if i < len(c) {
			x &^= c[i]
		}
		if x != 0 {
			return true
		}
	}
	return false
}

// costRange returns the lowest cost among the reliable peers, and the highest among all connected
// peers. If the first is not less than the second, costs restrict no request.
func (f *Fetch) costRange() (lowest, highest Cost) {
	lowest = ^Cost(0)
	for _, p := range f.order {
		s := f.peers[p]
		if s.reliable() {
			lowest = min(lowest, s.cost)
		}
		if s.joined {
			highest = max(highest, s.cost)
		}
	}
	return lowest, highest
}

// applyCosts updates the pieces that must not be requested from each peer.
func (f *Fetch) applyCosts(now time.Time) {
	f.trackSupply(now)
	f.costs.deadline = time.Time{}
	lowest, _ := f.costRange()
	for _, p := range f.order {
		s := f.peers[p]
		if s.barred = nil; s.joined && s.cost > lowest {
			s.barred = f.barredFrom(s)
		}
	}
}

// trackSupply records which peers announce missing pieces, and which of them are overdue.
func (f *Fetch) trackSupply(now time.Time) {
	if f.costs.began.IsZero() {
		f.costs.began = now
	}
	for _, p := range f.order {
		s := f.peers[p]
		supplies := exceeds(s.have, f.have) || exceeds(s.incoming, f.have)
		if supplies || s.joined && s.suppliedAt.IsZero() {
			s.suppliedAt = now
		}
		if !supplies {
			continue
		}
		if s.owedSince.IsZero() {
			s.owedSince = now
		}
		s.overdue = s.overdue || !now.Before(f.overdueAt(s))
	}
}

// overdueAt returns when a peer that announces missing pieces becomes overdue. Pieces have about
// equal sizes, so the first one stands for all.
func (f *Fetch) overdueAt(s *source) time.Time {
	return s.owedSince.Add(overdueSteps*f.takeoverStep() + time.Duration(f.sizes[0])*time.Second/minBytesPerSec)
}

// delivered records that a new piece has arrived from peer p.
func (f *Fetch) delivered(p Peer) {
	for _, s := range f.peers {
		s.owedSince = time.Time{}
		s.overdue = s.overdue && s.name != p
	}
}

// barredFrom returns the pieces that the rules of Cost forbid requesting from s. It also records
// when that may change without an event.
func (f *Fetch) barredFrom(s *source) manifest.Bitmap {
	wakeAt := func(t time.Time) {
		if t.After(f.now) && (f.costs.deadline.IsZero() || t.Before(f.costs.deadline)) {
			f.costs.deadline = t
		}
	}
	var held, incoming manifest.Bitmap // by cheaper peers
	for _, p := range f.order {
		if t := f.peers[p]; t.reliable() && t.cost < s.cost {
			held, incoming = held.Union(t.have), incoming.Union(t.incoming)
			if !t.owedSince.IsZero() {
				wakeAt(f.overdueAt(t))
			}
		}
	}
	barred := held.Union(incoming)
	for piece := range f.inFlight {
		held = held.Without(piece)
	}
	opens := f.opensAt(s.cost)
	if wakeAt(opens); f.now.Before(opens) || exceeds(held, f.have) {
		return barred.Union(s.have.Minus(s.offered))
	}
	return barred
}

// recallExpensive cancels the requests that have not started if a cheaper peer now holds the piece,
// or outranks this node and is downloading it.
func (f *Fetch) recallExpensive() (out []Ask) {
	if lowest, highest := f.costRange(); lowest >= highest {
		return nil
	}
	for _, piece := range f.inFlightPieces() {
		req := f.inFlight[piece]
		if req.recalled || !req.begun.IsZero() || !f.peers[req.peer].barred.Has(piece) {
			continue
		}
		if slices.ContainsFunc(f.order, func(p Peer) bool {
			s := f.peers[p]
			return s.reliable() && s.cost < f.peers[req.peer].cost && (s.have.Has(piece) || s.incoming.Has(piece) && f.Outranks(p, s.cost))
		}) {
			out = append(out, f.recall(piece))
		}
	}
	return out
}
