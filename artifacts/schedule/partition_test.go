package schedule

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// partition disconnects the members up to half from the others. heal reconnects them.
func (w *slotSwarm) partition(half int) {
	w.crossLinks(half, func(n, m *slotNode) { n.fetch.Leave(m.name) })
	w.half = half
	for i, n := range w.nodes {
		if i > half {
			w.offers.Leave(n.name)
		}
		var stay []slotAsk
		for _, q := range n.queue {
			if (q.from > half) == (i > half) {
				stay = append(stay, q)
			}
		}
		n.queue = stay
	}
}

func (w *slotSwarm) heal(half int) {
	w.half = 0
	w.crossLinks(half, func(n, m *slotNode) { n.fetch.Join(m.name, m.held(), m.fetch == nil) })
	for i, n := range w.nodes {
		if i > half {
			w.offers.Join(n.name, n.held())
		}
	}
}

// crossLinks calls f for each pair of a downloader and a linked member in the other partition.
func (w *slotSwarm) crossLinks(half int, f func(n, m *slotNode)) {
	for i, n := range w.nodes[1:] {
		for k, m := range w.nodes {
			if (i+1 > half) != (k > half) && w.linked(i+1, k) {
				f(n, m)
			}
		}
	}
}

// held returns the pieces that a member holds.
func (n *slotNode) held() manifest.Bitmap {
	if n.fetch == nil {
		return n.have
	}
	return n.fetch.have.Clone()
}

func numbers(b manifest.Bitmap) (out []uint32) {
	for _, i := range b.All() {
		out = append(out, uint32(i))
	}
	return out
}

// announceCrossing announces the pieces that each member is downloading from the other partition to
// its own side.
func (w *slotSwarm) announceCrossing(half int) {
	for i, n := range w.nodes[1:] {
		crossing := n.fetch.Crossing()
		for k, m := range w.nodes[1:] {
			if i == k || (i+1 > half) != (k+1 > half) || !w.linked(k+1, i+1) {
				continue
			}
			m.fetch.Lacks(n.name, numbers(n.announced.Minus(crossing).Minus(n.held())))
			m.fetch.Soon(n.name, numbers(crossing))
		}
		n.announced = crossing
	}
}

// healedHalves returns a swarm whose partition has just healed. One half has the whole image, and
// the other has 40 % of it. knows reports which members have sessions with each other. Nil means
// all.
func healedHalves(t *testing.T, each, pieces int, knows func(i, k int) bool) (w *slotSwarm, lacked int) {
	w = newSlotSwarm(t, 2*each, pieces, uint64(each))
	w.knows = knows
	for i, n := range w.nodes[1:] {
		n.fetch.SetSelf(n.name)
		for k, m := range w.nodes {
			if k != i+1 && !w.linked(i+1, k) {
				n.fetch.Leave(m.name)
			}
		}
	}
	for w.sent < pieces*4/10 {
		w.step()
	}
	w.partition(each)
	for range 2 * pieces { // the half with the seed finishes, the other idles
		w.step()
	}
	lacked = w.nodes[each+1].fetch.Missing()
	require.InDelta(t, pieces*6/10, lacked, float64(pieces)/10)
	w.heal(each)
	w.crossing = func(from, to int) bool { return from <= each && to > each }
	return w, lacked
}

// finish runs until all members have the image, and returns the number of time slots that took.
func (w *slotSwarm) finish(each int) (slots int) {
	for slots = 1; !w.step(); slots++ {
		w.announceCrossing(each)
		require.Less(w.t, slots, 10*w.pieces, "the swarm stalls")
	}
	return slots
}

// The pieces that one half lacks cross the partition about once. That takes no longer than
// one member would need to send them.
func TestOneCopyCrossesAfterHealing(t *testing.T) {
	for _, each := range []int{1, 2, 4, 8} {
		w, lacked := healedHalves(t, each, 400, nil)
		slots := w.finish(each)
		t.Logf("%d and %d members: %d pieces crossed for %d that were lacked, in %d slots", each, each, w.crossed, lacked, slots)
		require.LessOrEqual(t, float64(w.crossed), 1.04*float64(lacked), "%d members each", each)
		require.LessOrEqual(t, float64(slots), float64(lacked), "%d members each", each)
	}
}

// In a larger swarm, sessions are limited, so members are connected to only part of their
// partition. They may duplicate the downloads of members that they are not connected to.
func TestFewCopiesCrossALargeSwarm(t *testing.T) {
	slowtest.Skip(t)
	const each = 20
	w, lacked := healedHalves(t, each, 400, func(i, k int) bool {
		if i <= each || k == 0 { // the complete half, or the seed
			return true
		}
		away := (k - i + 4*each) % (2 * each)
		return k > each && (away <= 4 || away >= 2*each-4) || k+each == i
	})
	slots := w.finish(each)
	t.Logf("%d pieces crossed for %d that were lacked, in %d slots", w.crossed, lacked, slots)
	require.LessOrEqual(t, float64(w.crossed), 4*float64(lacked))
}

// A member of the incomplete half keeps announcing that it is downloading all missing pieces, but
// downloads nothing. The others wait only once, for twice Starve.
func TestClaimsCostBoundedTime(t *testing.T) {
	const each = 4
	honest, lacked := healedHalves(t, each, 400, nil)
	least := honest.finish(each)
	w, _ := healedHalves(t, each, 400, nil)
	liar := w.nodes[each+1]
	liar.liar, liar.queue = true, nil
	slots := 1
	for ; !w.step(); slots++ {
		w.announceCrossing(each)
		for _, n := range w.nodes[each+2:] {
			n.fetch.Soon(liar.name, numbers(w.nodes[0].have))
		}
		require.Less(t, slots, 10*w.pieces, "the swarm stalls")
	}
	t.Logf("%d slots, %d without the liar; %d crossed for %d", slots, least, w.crossed, lacked)
	require.GreaterOrEqual(t, slots, int(2*Starve/slot), "nobody believed the liar: the test tests nothing")
	require.LessOrEqual(t, slots, 2*least+int(3*Starve/slot))
}
