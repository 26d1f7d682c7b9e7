package schedule

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// crowdedFetch returns a fetch of eight pieces, with a seed that holds all of them but offers none.
func crowdedFetch(othersFetch bool) *Fetch {
	f := NewFetch([]int64{1, 1, 1, 1, 1, 1, 1, 1}, nil, rand.New(rand.NewPCG(1, 2)))
	f.Join("seed", all(8), true)
	if othersFetch {
		f.Join("other", nil, false)
	}
	return f
}

// A fetch that is alone with a seed sends as many fallback requests as it can after a second. While
// other peers are downloading, it requests one piece at a time with growing backoff, until those
// peers have pieces to share.
func TestFallbackRequests(t *testing.T) {
	begin := time.Unix(1000, 0)
	alone := crowdedFetch(false)
	require.Empty(t, alone.Next(begin))
	require.Len(t, alone.Next(begin.Add(Starve)), PerPeer)

	f, now := crowdedFetch(true), begin
	var waited []time.Duration
	for range maxBackoff + 2 {
		require.Empty(t, f.Next(now))
		due := f.Deadline()
		for due.Sub(now) < f.fallbackDelay() { // an earlier deadline, in case other peers can help
			require.Empty(t, f.Next(due))
			due = f.Deadline()
		}
		waited = append(waited, due.Sub(now))
		now = due
		asks := f.Next(now)
		require.Len(t, asks, 1)
		f.Got("seed", asks[0].Piece, now)
	}
	require.Equal(t, []time.Duration{2 * Starve, 4 * Starve, 8 * Starve, 16 * Starve, 16 * Starve}, waited)

	piece := f.rarest(f.requestable(true))
	f.Has("other", []uint32{uint32(piece)})
	require.Equal(t, []Ask{{Peer: "other", Piece: piece}}, f.Next(now))
	require.Equal(t, 2*Starve, f.fallbackDelay(), "they pass on what they get")

	f.Has("other", []uint32{0, 1, 2, 3, 4, 5, 6, 7})
	require.Equal(t, Starve, f.fallbackDelay(), "nobody else fetches")
}

// A peer that resumes sending after its timeout raises the timeout for all peers. The increase
// decays, and a peer that never responds has no effect.
func TestTimeoutAdaptsToObservedStalls(t *testing.T) {
	f, now := NewFetch([]int64{1, 1, 1, 1}, nil, rand.New(rand.NewPCG(1, 2))), time.Unix(1000, 0)
	f.Join("a", all(4), false)
	f.Join("dead", all(4), false)
	require.Len(t, f.Next(now), 4)
	now = now.Add(MinPatience)
	gone := 0
	for _, a := range f.Next(now) {
		gone += toInt(a.Abandon)
	}
	require.Equal(t, 4, gone)
	require.Equal(t, MinPatience, f.timeout())

	now = now.Add(5 * time.Second)
	f.Heard("a", now)
	require.Equal(t, 2*(MinPatience+5*time.Second), f.timeout())
	f.Heard("a", now)
	f.Heard("a", now.Add(time.Second))
	require.Equal(t, 20*time.Second, f.timeout(), "the longest counts")

	f.Next(now.Add(stallHalfLife))
	require.Equal(t, 10*time.Second, f.timeout())
	f.Next(now.Add(20 * stallHalfLife))
	require.Equal(t, MinPatience, f.timeout())
	f.stallHistory.record(time.Hour)
	require.Equal(t, MaxPatience, f.timeout())
}

// On a narrow channel, a healthy peer needs many seconds for its first chunk.
func TestSlowLinksWaitLonger(t *testing.T) {
	f, now := NewFetch([]int64{1}, nil, rand.New(rand.NewPCG(1, 2))), time.Unix(1000, 0)
	f.SetStarve(90 * time.Second)
	f.Join("a", all(1), false)
	require.Len(t, f.Next(now), 1)
	require.Empty(t, f.Next(now.Add(44*time.Second)))
	require.Equal(t, []Ask{{Peer: "a", Abandon: true}}, f.Next(now.Add(45*time.Second)))
}

// The silence of a peer without pending requests does not count as a stall.
func TestSilenceOfAnIdlePeerIsNotAStall(t *testing.T) {
	f, now := NewFetch([]int64{1}, nil, rand.New(rand.NewPCG(1, 2))), time.Unix(1000, 0)
	f.Join("a", nil, false)
	f.Next(now)
	f.Heard("a", now.Add(time.Second))
	f.Heard("a", now.Add(time.Hour))
	require.Zero(t, f.stallHistory.longest)
	f.Has("a", []uint32{0})
	require.Len(t, f.Next(now.Add(2*time.Hour)), 1)
	f.Heard("a", now.Add(2*time.Hour+time.Second))
	require.Equal(t, time.Second, f.stallHistory.longest, "from when it was asked")
}

// all returns the set of the first n pieces.
func all(n int) manifest.Bitmap {
	b := manifest.NewBitmap(n)
	for i := range n {
		b = b.With(i)
	}
	return b
}
