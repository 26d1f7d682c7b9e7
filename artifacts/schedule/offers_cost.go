package schedule

import "github.com/starling-swarm/starling/artifacts/manifest"

// SetCost sets the cost of the path to a peer that has joined. The default is zero. The seed offers
// pieces only to the cheapest peers that need them, because those peers forward them to the others.
func (o *Offers) SetCost(p Peer, c Cost) {
	if t := o.peers[p]; t != nil {
		t.cost = c
	}
}

// SetOwnCost sets the flags Wireless and Metered for the seed's own link.
func (o *Offers) SetOwnCost(c Cost) { o.own = c }

// lowestCost returns the lowest cost among the connected peers that lack pieces. It skips the peers
// whose offers are stale, so that they do not block the more expensive peers.
func (o *Offers) lowestCost() Cost {
	lowest := ^Cost(0)
	for _, t := range o.peers {
		if t.joined && t.cost < lowest && exceeds(o.held, t.have) && (o.completed-t.lastProgress < staleOfferAge || t.offered.Count() == 0) {
			lowest = t.cost
		}
	}
	return lowest
}

// forwards reports whether peers of cost c download from t instead of the seed. They do not if the
// seed is the cheaper source for them.
func (o *Offers) forwards(t *downloader, c Cost) bool {
	switch {
	case t.cost&Metered != 0:
		return o.own&Metered != 0
	case c >= Remote:
		return true
	case t.cost == Wireless:
		return o.own != 0
	}
	return t.cost&^Wireless <= c
}

// dueAt returns the pieces that are worth offering to peers of cost c: those of due, and those that
// only peers for which forwards is false hold or are about to receive.
func (o *Offers) dueAt(c Cost) manifest.Bitmap {
	due, all := o.due(), true
	for _, t := range o.peers {
		all = all && o.forwards(t, c)
	}
	if all {
		return due
	}
	uncovered := o.held
	for _, t := range o.peers {
		if o.forwards(t, c) {
			uncovered = uncovered.Minus(t.have).Minus(t.offered)
		}
	}
	return due.Union(uncovered)
}

// HoldRepeats sets whether Next offers only pieces that are due. Again repeats pieces either way.
func (o *Offers) HoldRepeats(hold bool) { o.noRepeats = hold }

// repeatsAt returns the pieces that a seed with spare capacity offers again to peers of cost c. That
// shortens the transfer only if the peers have fallen behind with forwarding, and the seed supplies a
// notable share of all pieces. A repeat over a metered link or several hops would cost more than it gains.
// Remote peers may share the link to their site, so they must forward far less than the seed sends.
func (o *Offers) repeatsAt(c Cost) manifest.Bitmap {
	const behindPercent, leastShare = 60, 5 // of what they could have forwarded; the inverse of the seed's share
	// A forwarded piece spends about as long in transit as an offered one, so the newest pieces do not count.
	forwardable := (len(o.peers) - 1) * (o.completed - o.inTransit())
	slow := 100*o.forwarded < behindPercent*forwardable && o.completed+o.forwarded < leastShare*o.completed
	if c >= Remote {
		slow = o.completed >= staleOfferAge && o.forwarded < o.completed/2
	}
	if (o.own|c)&(Metered|Multihop) != 0 || o.noRepeats || !slow {
		return nil
	}
	return o.lacking()
}

// inTransit returns the number of outstanding offers.
func (o *Offers) inTransit() (n int) {
	for _, t := range o.peers {
		n += t.offered.Count()
	}
	return n
}

// remoteIdleRounds is how many periods without progress must pass before a seed first repeats
// pieces to another site. That site's gateway is usually downloading them already, but a slow link
// delays its first pieces.
const remoteIdleRounds = 5

// repeatCost counts a period without progress. It returns the highest cost of the peers to which
// Again may offer pieces that other members hold.
func (o *Offers) repeatCost() Cost {
	if o.idleRounds = min(o.idleRounds+1, remoteIdleRounds); o.idleRounds < remoteIdleRounds {
		return Remote - 1
	}
	return ^Cost(0)
}
