package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// A flowSwarm simulates a swarm whose downlinks are as narrow as its uplinks. Pieces are
// transferred concurrently at their fair share of the links, and messages have a delay.
type flowSwarm struct {
	nodes  []*flowNode // nodes[0] is the seed
	offers *Offers
	piece  float64 // bytes
	up     float64 // bytes per second, of every node
	down   float64
	delay  time.Duration // of messages
	now    time.Time
	told   []flowWord // messages in transit, ordered by at
	sent   int        // pieces sent by the seed
}

type flowNode struct {
	name     Peer
	fetch    *Fetch
	audience []int              // the nodes that receive its announcements
	queue    []*flowPiece       // requested pieces that it has not started to send
	slots    []*flowPiece       // pieces being sent or awaiting acknowledgement
	arriving map[int]*flowPiece // incomplete pieces that it is forwarding
	news     bool               // an event has occurred since its last Next
}

type flowPiece struct {
	from, to, piece int
	left, rate      float64 // bytes, and bytes per second
}

// A flowWord is a message in transit.
type flowWord struct {
	at  time.Time
	say func()
}

const (
	flowChunks = 3 // chunks per piece
	flowSlots  = 5 // pieces that a node sends at a time
	flowStep   = 5 * time.Millisecond
)

func newFlowSwarm(fetchers, sessions, pieces int, seed uint64) *flowSwarm {
	w := &flowSwarm{
		piece: 128 << 10, up: 1e6, down: 1e6, delay: 20 * time.Millisecond, now: time.Unix(0, 0),
		offers: NewOffers(pieces, rand.New(rand.NewPCG(seed, 0))),
	}
	r := rand.New(rand.NewPCG(seed, 1))
	var all manifest.Bitmap
	sizes := make([]int64, pieces)
	for i := range sizes {
		sizes[i], all = int64(w.piece), all.With(i)
	}
	w.offers.Mine(all)
	for i := range fetchers + 1 {
		n := &flowNode{name: Peer(fmt.Sprintf("%03d", i)), news: true, arriving: map[int]*flowPiece{}}
		if i > 0 {
			n.fetch = NewFetch(sizes, nil, rand.New(rand.NewPCG(seed, uint64(i))))
		}
		w.nodes = append(w.nodes, n)
	}
	for i, n := range w.nodes[1:] {
		w.offers.Join(n.name, nil)
		n.fetch.Join(w.nodes[0].name, all, true)
		for _, k := range r.Perm(fetchers) {
			if k != i && len(n.fetch.order) < sessions {
				n.fetch.Join(w.nodes[k+1].name, nil, false)
				w.nodes[k+1].audience = append(w.nodes[k+1].audience, i+1)
			}
		}
	}
	return w
}

func (w *flowSwarm) tell(say func()) { w.told = append(w.told, flowWord{w.now.Add(w.delay), say}) }

func (w *flowSwarm) index(p Peer) int {
	return slices.IndexFunc(w.nodes, func(n *flowNode) bool { return n.name == p })
}

// ask delivers a request or cancellation from node i to its peer.
func (w *flowSwarm) ask(i int, a Ask) {
	k := w.index(a.Peer)
	n, to := w.nodes[i], w.nodes[k]
	if !a.Abandon && !a.Recall {
		to.queue = append(to.queue, &flowPiece{from: k, to: i, piece: a.Piece, left: w.piece})
		return
	}
	match := func(p *flowPiece) bool { return p.to == i && p.piece == a.Piece }
	before := len(to.queue) + len(to.slots)
	to.queue = slices.DeleteFunc(to.queue, match)
	if a.Abandon {
		to.slots = slices.DeleteFunc(to.slots, match)
		if p := n.arriving[a.Piece]; p != nil && p.from == k {
			w.takeBack(n, a.Piece)
		}
	}
	if len(to.queue)+len(to.slots) < before {
		w.tell(func() { n.fetch.Refused(a.Peer, a.Piece); n.news = true })
	}
}

// takeBack retracts a piece that a node was forwarding but has stopped receiving.
func (w *flowSwarm) takeBack(n *flowNode, piece int) {
	if n.arriving[piece] == nil {
		return
	}
	delete(n.arriving, piece)
	for _, k := range n.audience {
		w.nodes[k].fetch.Lacks(n.name, []uint32{uint32(piece)})
		w.nodes[k].news = true
	}
	match := func(p *flowPiece) bool { return p.piece == piece }
	all := slices.Concat(n.queue, n.slots)
	n.queue, n.slots = slices.DeleteFunc(n.queue, match), slices.DeleteFunc(n.slots, match)
	for _, p := range all {
		if match(p) {
			w.nodes[p.to].fetch.Refused(n.name, piece)
			w.takeBack(w.nodes[p.to], piece)
		}
	}
}

// step advances the simulation by flowStep. It reports whether all nodes have finished.
func (w *flowSwarm) step() bool {
	w.now = w.now.Add(flowStep)
	for len(w.told) > 0 && !w.told[0].at.After(w.now) {
		w.told[0].say()
		w.told = w.told[1:]
	}
	for _, o := range w.offers.Next() {
		n := w.nodes[w.index(o.Peer)]
		w.tell(func() { n.fetch.Offered(w.nodes[0].name, o.Piece); n.news = true })
	}
	done := true
	for i, n := range w.nodes {
		if i > 0 && !n.fetch.Done() {
			done = false
			w.want(i)
		}
		w.begin(n)
	}
	w.share()
	for _, n := range w.nodes {
		for _, p := range n.slots {
			if p.left > 0 {
				w.flow(p)
			}
		}
	}
	return done
}

// want calls Next for node i if an event has occurred or its deadline has passed.
func (w *flowSwarm) want(i int) {
	n := w.nodes[i]
	if at := n.fetch.Deadline(); !n.news && (at.IsZero() || at.After(w.now)) {
		return
	}
	n.news = false
	for _, a := range n.fetch.Next(w.now) {
		w.tell(func() { w.ask(i, a) })
	}
}

// begin starts sending a node's queued pieces, one at a time to each receiver.
func (w *flowSwarm) begin(n *flowNode) {
	for len(n.slots) < flowSlots {
		k := slices.IndexFunc(n.queue, func(p *flowPiece) bool {
			return !slices.ContainsFunc(n.slots, func(q *flowPiece) bool { return q.to == p.to && q.left > 0 })
		})
		if k < 0 {
			return
		}
		p := n.queue[k]
		n.queue, n.slots = slices.Delete(n.queue, k, k+1), append(n.slots, p)
		to := w.nodes[p.to]
		w.tell(func() { to.fetch.Begun(n.name, p.piece, w.now); to.news = true })
		if n == w.nodes[0] {
			w.sent++
			w.offers.Asked(to.name, p.piece)
		}
	}
}

// flow transfers one step's worth of a piece. It sends announcements after the first chunk and when
// the piece is complete.
func (w *flowSwarm) flow(p *flowPiece) {
	from, to := w.nodes[p.from], w.nodes[p.to]
	to.fetch.Heard(from.name, w.now)
	if p.left -= p.rate * flowStep.Seconds(); p.left > 0 {
		if to.arriving[p.piece] == nil && w.chunks(p) > 0 {
			to.arriving[p.piece] = p
			w.tell(func() { w.announce(to, p.piece) })
		}
		return
	}
	delete(to.arriving, p.piece)
	to.fetch.Got(from.name, p.piece, w.now)
	to.news = true
	has := []uint32{uint32(p.piece)}
	w.tell(func() {
		from.slots = slices.DeleteFunc(from.slots, func(q *flowPiece) bool { return q == p })
		w.offers.Has(to.name, has)
		w.announce(to, p.piece)
	})
}

// chunks returns how many chunks of a piece have arrived.
func (w *flowSwarm) chunks(p *flowPiece) int { return int(flowChunks * (1 - p.left/w.piece)) }

func (w *flowSwarm) announce(n *flowNode, piece int) {
	for _, k := range n.audience {
		w.nodes[k].fetch.Has(n.name, []uint32{uint32(piece)})
		w.nodes[k].news = true
	}
}

// share assigns max-min fair rates to the active transfers. All rates grow equally until a link is
// full.
func (w *flowSwarm) share() {
	type link struct {
		left float64
		n    int
	}
	ups, downs := make([]link, len(w.nodes)), make([]link, len(w.nodes))
	var flows []*flowPiece
	for i := range w.nodes {
		ups[i].left, downs[i].left = w.up, w.down
	}
	for _, n := range w.nodes {
		for _, p := range n.slots {
			p.rate = 0
			if in := n.arriving[p.piece]; p.left > 0 && (in == nil || w.chunks(p) < w.chunks(in)) {
				ups[p.from].n++
				downs[p.to].n++
				flows = append(flows, p)
			}
		}
	}
	for len(flows) > 0 {
		grow := w.up + w.down
		for i := range w.nodes {
			for _, l := range []*link{&ups[i], &downs[i]} {
				if l.n > 0 {
					grow = min(grow, l.left/float64(l.n))
				}
			}
		}
		for _, p := range flows {
			p.rate += grow
			ups[p.from].left -= grow
			downs[p.to].left -= grow
		}
		flows = slices.DeleteFunc(flows, func(p *flowPiece) bool {
			full := ups[p.from].left < 1 || downs[p.to].left < 1
			if full {
				ups[p.from].n--
				downs[p.to].n--
			}
			return full
		})
	}
}

// run returns the duration as a multiple of the lower bound, and how many copies of the image the
// seed sent.
func (w *flowSwarm) run(t *testing.T) (ratio, sent float64) {
	pieces := len(w.offers.timesOffered)
	bytes := w.piece * float64(pieces)
	n := float64(len(w.nodes) - 1)
	bound := max(bytes/w.up, bytes/w.down, n*bytes/((n+1)*w.up))
	began := w.now
	for !w.step() {
		require.Less(t, w.now.Sub(began).Seconds(), 20*bound)
	}
	return w.now.Sub(began).Seconds() / bound, float64(w.sent) / float64(pieces)
}

// When downlinks are as narrow as uplinks, several senders share each receiver's link. The seed's
// pieces must still arrive quickly, so that others can forward them.
func TestSeedsPiecesArriveQuicklyOnNarrowDownlinks(t *testing.T) {
	slowtest.Skip(t)
	for _, c := range []struct {
		fetchers int
		down     float64
		most     float64 // time limit, as a multiple of the lower bound
	}{{16, 1e6, 1.16}, {100, 1e6, 1.24}, {12, 1e9, 1.12}} {
		w := newFlowSwarm(c.fetchers, 10, 128, 1)
		w.down = c.down
		ratio, sent := w.run(t)
		t.Logf("%d fetchers, %.0f bytes/s inwards: %.3f x the bound, the seed sent it %.3f times", c.fetchers, c.down, ratio, sent)
		require.LessOrEqual(t, ratio, c.most, "%d fetchers", c.fetchers)
		require.LessOrEqual(t, sent, 1.15, "%d fetchers: the seed repeats pieces only after its first copy", c.fetchers)
	}
}
