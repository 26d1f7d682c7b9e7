package artifacts_test

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/schedule"
)

// costsOf rates the members of a swarm from the position of one of them.
type costsOf struct {
	m    *node
	cost func(from, to int) schedule.Cost
}

func (c costsOf) Cost(k envelope.Key) schedule.Cost { return c.cost(c.m.i, c.m.w.index(k)) }
func (c costsOf) IsSeed(k envelope.Key) bool        { return c.m.w.index(k) == 0 }

// newCostSwarm creates n members that upload 1 MiB/s each. cost rates the path between two members.
func newCostSwarm(t *testing.T, n int, cost func(from, to int) schedule.Cost) *swarm {
	return newSwarm(t, n, func(_ int, c *artifacts.Config) {
		m := c.Peers.(*node)
		c.Self, c.Costs, c.UploadBytesPerSec, c.Retry = m.key, costsOf{m, cost}, 1<<20, 0
	})
}

// twoSites puts the members below firstFar at one site, and the others at a second site.
func twoSites(firstFar int) func(from, to int) schedule.Cost {
	return func(from, to int) schedule.Cost {
		if (from < firstFar) != (to < firstFar) {
			return schedule.Remote
		}
		return 0
	}
}

// copies returns how many copies of the image the members have received over the selected paths.
func (w *swarm) copies(im *image, path func(from, to int) bool) float64 {
	pieces := 0
	for _, m := range w.nodes {
		pieces += m.verified(func(from envelope.Key) bool { return !from.IsZero() && path(w.index(from), m.i) })
	}
	return float64(pieces) / float64(len(im.m.Pieces()))
}

func TestOneCopyCrossesBetweenSites(t *testing.T) {
	im := newImage(64)
	for name, c := range map[string]struct {
		members, firstFar int
		stages            [][]int
	}{
		"all at once":                 {9, 5, [][]int{upTo(8)}},
		"a canary near the seed":      {9, 5, [][]int{{1}, upTo(8)[1:]}},
		"a canary far from the seed":  {9, 5, [][]int{{8}, upTo(7)}},
		"the seed alone at its site":  {7, 1, [][]int{upTo(6)}},
		"more members than sessions":  {26, 2, [][]int{{1}, upTo(25)[1:]}},
		"the far site in three waves": {9, 2, [][]int{{1}, {2, 3}, {4, 5, 6, 7, 8}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cost := twoSites(c.firstFar)
				w := newCostSwarm(t, c.members, cost)
				w.nodes[0].x.Hold(im.full(t))
				began := time.Now()
				for _, stage := range c.stages {
					_, wait := w.fetch(im, stage...)
					wait()
				}
				crossed := w.copies(im, func(from, to int) bool { return cost(from, to) != 0 })
				t.Logf("%.2f copies crossed in %v", crossed, time.Since(began))
				require.GreaterOrEqual(t, crossed, 1.0)
				require.Less(t, crossed, 1.3)
			})
		})
	}
}

func TestSiteCompletesWithoutItsGateway(t *testing.T) {
	im := newImage(40)
	for name, fail := range map[string]func(t *testing.T, w *swarm, gateway *node){
		"of another model": func(*testing.T, *swarm, *node) {},
		"paused":           func(_ *testing.T, _ *swarm, gateway *node) { gateway.x.Hold(im.empty()) },
		"offline": func(_ *testing.T, w *swarm, gateway *node) {
			w.partition(func(a, b int) bool { return a == gateway.i || b == gateway.i })
		},
		"unable to upload": func(t *testing.T, _ *swarm, gateway *node) {
			gateway.x.Hold(im.full(t))
			gateway.x.SetLimits(artifacts.Limits{Up: 100})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCostSwarm(t, 6, twoSites(2))
				w.nodes[1].x.Hold(im.full(t))
				gateway := slices.MaxFunc(w.nodes[2:], func(a, b *node) int { return bytes.Compare(a.key[:], b.key[:]) })
				fail(t, w, gateway)
				began := time.Now()
				_, wait := w.fetch(im, slices.DeleteFunc(upTo(5)[1:], func(i int) bool { return i == gateway.i })...)
				wait()
				t.Logf("%.2f copies crossed in %v", w.copies(im, func(from, _ int) bool { return from == 1 }), time.Since(began))
				require.Less(t, time.Since(began), time.Minute)
			})
		})
	}
}

func TestRobotsBehindAnAccessPointUseWiredSources(t *testing.T) {
	im := newImage(60)
	for name, wired := range map[string]int{"a wired seed": 0, "a wired base": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCostSwarm(t, 8, func(_, to int) schedule.Cost {
					if to == wired {
						return 0
					}
					return schedule.Wireless
				})
				w.nodes[0].x.Hold(im.full(t))
				// The base starts first. Each robot that reaches the seed before it gets its first pieces there.
				_, waitForBase := w.fetch(im, 1)
				synctest.Wait()
				_, wait := w.fetch(im, upTo(7)[1:]...)
				wait()
				waitForBase()
				require.Less(t, w.copies(im, func(from, to int) bool { return from != wired && to != wired }), 0.5)
			})
		})
	}
}

// A seed cannot know that a base station will connect, so its first offers may go to robots. That must
// cost a few pieces, and not a share of the image.
func TestRobotsThatStartWithTheWiredBaseTakeOnlyTheFirstOffersFromTheSeed(t *testing.T) {
	im := newImage(240)
	synctest.Test(t, func(t *testing.T) {
		const base = 1
		w := newCostSwarm(t, 8, func(_, to int) schedule.Cost {
			if to == base {
				return 0
			}
			return schedule.Wireless
		})
		w.nodes[0].x.Hold(im.full(t))
		_, wait := w.fetch(im, upTo(7)...)
		wait()
		pieces := w.copies(im, func(from, to int) bool { return from != base && to != base }) * float64(len(im.m.Pieces()))
		t.Logf("%.0f of %d pieces went from one wireless member to another", pieces, len(im.m.Pieces()))
		require.LessOrEqual(t, pieces, float64(schedule.MaxOpenOffers))
	})
}

func TestMeteredMemberIsTheLastResort(t *testing.T) {
	im := newImage(20)
	synctest.Test(t, func(t *testing.T) {
		const metered = 1
		w := newCostSwarm(t, 5, func(_, to int) schedule.Cost {
			if to == metered {
				return schedule.Metered
			}
			return 0
		})
		w.nodes[metered].x.Hold(im.full(t))
		w.nodes[2].x.Hold(im.full(t))
		_, wait := w.fetch(im, 3)
		wait()
		require.Zero(t, w.nodes[metered].opens())

		w.partition(func(a, b int) bool { return a != metered && b != metered })
		_, wait = w.fetch(im, 4)
		wait()
	})
}
