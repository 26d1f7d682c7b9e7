package artifacts_test

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/netsim/fabric"
)

// noiseImage makes an image that does not compress.
func noiseImage(mib int) *image {
	r := rand.NewChaCha8([32]byte{})
	im := &image{m: &manifest.Manifest{Format: manifest.Format, PieceBytes: manifest.MinPieceBytes}}
	for range mib << 20 / manifest.AverageChunkBytes {
		b := make([]byte, manifest.AverageChunkBytes)
		_, _ = r.Read(b) // never fails
		im.add(b)
	}
	im.m.Entries = []manifest.Entry{{Path: "image", Kind: manifest.File, Mode: 0o644, Bytes: uint64(im.m.Bytes())}}
	return im
}

func link(mbits float64, rtt time.Duration, loss float64) fabric.Radio {
	return fabric.Radio{Rate: mbits * 1e6, Latency: rtt / 2, Loss: loss}
}

func TestLossyLinks(t *testing.T) {
	slowtest.Skip(t)
	im := noiseImage(12)
	noBBR := memberOptions{noBBR: true}
	for name, c := range map[string]struct {
		link               fabric.Radio
		options            memberOptions
		robots             int
		most               float64 // time limit, as a multiple of the best possible time
		minDials, maxDials int32   // of the first robot
	}{
		"a clean link needs one connection": {link(10, 2*time.Millisecond, 0), noBBR, 1, 1.05, 1, 1},
		"a narrow link is not silent":       {link(0.3, 2*time.Millisecond, 0), noBBR, 1, 1.05, 1, 1},
		"a long link needs more requests":   {link(10, 150*time.Millisecond, 0), noBBR, 1, 1.5, 1, 1},
		"a distant canary":                  {link(5, 250*time.Millisecond, 0.15), memberOptions{}, 1, 1.7, 4, 12},
		"a distant canary without BBR":      {link(5, 250*time.Millisecond, 0.15), noBBR, 1, 5, 32, 64},
		"a swarm":                           {link(10, 70*time.Millisecond, 0.1), memberOptions{}, 4, 1.7, 4, 32},
		"a swarm without BBR":               {link(10, 70*time.Millisecond, 0.1), noBBR, 4, 3, 12, 4 * 32},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newLossyNet(t, c.link, slices.Repeat([]memberOptions{c.options}, 1+c.robots)...)
				took, dials := n.distribute(im, nil), n.members[1].dials.Load()
				t.Logf("%.2f times the best possible, %d dials", took, dials)
				require.Less(t, took, c.most)
				require.GreaterOrEqual(t, dials, c.minDials)
				require.LessOrEqual(t, dials, c.maxDials)
			})
		})
	}
}

func TestTheSeedSuppliesRobotsWithWeakUplinks(t *testing.T) {
	took := make([]float64, 3) // the choice of pieces is random, and so is the time
	for i := range took {
		synctest.Test(t, func(t *testing.T) {
			robots := slices.Repeat([]memberOptions{{uplink: 1e6}}, 4)
			n := newLossyNet(t, link(40, 50*time.Millisecond, 0.01), append([]memberOptions{{}}, robots...)...)
			took[i] = n.distribute(noiseImage(12), nil)
		})
	}
	slices.Sort(took)
	t.Logf("%.2f times one copy from the seed", took)
	require.Less(t, took[1], 1.15*4)
}

func TestRobotsKeepTheQueuesOfASharedChannelShort(t *testing.T) {
	const robots = 8
	synctest.Test(t, func(t *testing.T) {
		channel := link(10, 4*time.Millisecond, 0.01)
		channel.Shared = true
		n := newLossyNet(t, channel, make([]memberOptions, 1+robots)...)
		var mu sync.Mutex
		var trips []time.Duration
		took := n.distribute(noiseImage(4), func(int) {
			link, _ := n.members[1].host.Link(n.members[2].host.Key())
			mu.Lock()
			defer mu.Unlock()
			trips = append(trips, link.RTT)
		})
		slices.Sort(trips)
		t.Logf("%.2f copies, round trips %v %v", took, trips[len(trips)/2], trips[len(trips)*9/10])
		require.Less(t, took, 1.3*robots)
		require.Less(t, trips[len(trips)*9/10], 120*time.Millisecond)
	})
}

func TestReleasedNodesExchangeImagesWithTheseOnLossyLinks(t *testing.T) {
	im := noiseImage(4)
	old, now := memberOptions{released: true}, memberOptions{}
	for _, members := range [][]memberOptions{{old, now, now}, {now, old, now}} {
		synctest.Test(t, func(t *testing.T) {
			require.Less(t, newLossyNet(t, link(10, 100*time.Millisecond, 0.05), members...).distribute(im, nil), 5.0)
		})
	}
}

// Exponential backoff would retransmit 12.6 s and 25.4 s after the link has gone down.
func TestTransferResumesSoonAfterAFade(t *testing.T) {
	const fade = 13 * time.Second
	im := noiseImage(8)
	for name, o := range map[string]memberOptions{"capped backoff": {}, "new connection": {oldKernel: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newLossyNet(t, link(10, 10*time.Millisecond, 0), o, o)
				var once sync.Once
				took := n.distribute(im, func(permille int) {
					if permille < 300 {
						return
					}
					once.Do(func() {
						lift, err := n.net.Apply(fabric.Partition{Groups: [][]string{{"m0"}, {"m1"}}})
						if err != nil {
							t.Error(err)
							return
						}
						time.AfterFunc(fade, lift)
					})
				})
				lost := time.Duration((took - 1) * float64(im.m.Bytes()) / n.capacity() * float64(time.Second))
				require.Greater(t, lost, fade-time.Second)
				require.Less(t, lost, fade+3*time.Second)
			})
		})
	}
}

// The time to fill a socket's buffer is no measure of the link.
func TestMeasuredRatesMatchTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newLossyNet(t, link(2, 100*time.Millisecond, 0.02), memberOptions{}, memberOptions{})
		achieved := n.capacity() / n.distribute(noiseImage(3), nil)
		require.InEpsilon(t, achieved, n.members[0].x.Rates()[0].Up, 0.15)
		require.InEpsilon(t, achieved, n.members[1].x.Rates()[0].Down, 0.15)
		link, _ := n.members[0].host.Link(n.members[1].host.Key())
		loss, known := link.Loss()
		require.True(t, known)
		require.InDelta(t, 0.02, loss, 0.012)
		require.InEpsilon(t, 100*time.Millisecond, link.MinRTT, 0.1)
	})
}
