package artifacts

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

// Documents that would miss their deadline or are canceled do not delay later documents.
func TestCanceledDocumentsDoNotDelayLaterOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newShaper(nil, Limits{Up: 40 << 10})
		wait := func(ctx context.Context, n int) (time.Duration, error) {
			at := time.Now()
			err := p.wait(ctx, pace.Manifest, "", n)
			return time.Since(at), err
		}
		soon, end := context.WithTimeout(t.Context(), 10*time.Second)
		defer end()
		took, err := wait(soon, 1<<20)
		require.NoError(t, err, "a document goes, however long it is")
		require.Zero(t, took)
		for range 100 {
			took, err := wait(soon, 4<<10)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.Zero(t, took, "it is known at once")
		}
		leaves, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		_, err = wait(leaves, 4<<10)
		require.ErrorIs(t, err, context.Canceled)
		took, err = wait(t.Context(), 4<<10)
		require.NoError(t, err)
		require.InDelta(t, 48.6, took.Seconds(), 0.1, "1,024 KiB at 20 KiB/s, after a burst of 32 KiB and a second")
	})
}

func TestFailedProbesSlowImagesOnlyIfThereIsAQueue(t *testing.T) {
	for rtt, slowed := range map[time.Duration]bool{20 * time.Millisecond: false, 500 * time.Millisecond: true} {
		synctest.Test(t, func(t *testing.T) {
			score := 0
			p := newShaper(func() pace.Look { score++; return pace.Look{Strain: pace.Strain{Score: score}} }, Limits{})
			for i := range 50 {
				p.observe("peer", tcpinfo.Stats{RTT: rtt + time.Duration(i), MinRTT: 10 * time.Millisecond}, false)
				require.NoError(t, p.wait(t.Context(), pace.Bulk, "peer", p.step(32<<10)))
				time.Sleep(100 * time.Millisecond)
			}
			_, got, _ := p.s.Rate()
			require.Equal(t, slowed, got, "round trip %v", rtt)
		})
	}
}

func TestQueueingDelayPacesImagesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &Exchange{upShaper: newShaper(func() pace.Look { return pace.Look{} }, Limits{})}
		for i := range 10 {
			x.upShaper.observe("peer", tcpinfo.Stats{RTT: time.Second + time.Duration(i), MinRTT: 10 * time.Millisecond, Unacked: 1 << 20}, false)
			time.Sleep(200 * time.Millisecond)
		}
		_, slowed, _ := x.Pace()
		require.True(t, slowed)
		require.Positive(t, x.upShaper.admit("peer", 1))
		began := time.Now()
		require.NoError(t, x.Wait(t.Context(), pace.Manifest, 1<<20))
		require.Zero(t, time.Since(began))
	})
}

// A measuredStream records its writes, and reports the given state of its link.
type measuredStream struct {
	corkingStream
	link tcpinfo.Stats
}

func (s *measuredStream) Link() tcpinfo.Stats { return s.link }

func TestFullWindowDelaysChunksButNotAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shape := newShaper(func() pace.Look { return pace.Look{} }, Limits{})
		s := &measuredStream{link: tcpinfo.Stats{RTT: time.Second, MinRTT: 10 * time.Millisecond, Unacked: 1 << 20}}
		for range 10 {
			s.link.RTT++ // an unchanged value is no new measurement
			shape.observe("peer", s.link, false)
			time.Sleep(200 * time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		w := &pacedWriter{ctx: ctx, s: s, shape: shape, peer: "peer"}

		_, err := w.Write(make([]byte, shortFrameBytes))
		require.NoError(t, err)
		chunk := make([]byte, 2*shortFrameBytes)
		_, err = w.Write(chunk)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, shortFrameBytes, s.left.Len())

		w.ctx, s.link.Unacked = t.Context(), 0
		_, err = w.Write(chunk)
		require.NoError(t, err)
		require.Equal(t, shortFrameBytes+len(chunk), s.left.Len())
	})
}

func TestSendersAreEstimatedFromTheServedMembers(t *testing.T) {
	x, err := New(Config{Peers: noPeers{}, Look: func() pace.Look { return pace.Look{Members: 70} }})
	require.NoError(t, err)
	estimate := func() int {
		x.upShaper.lastHealth = time.Time{}
		x.upShaper.refreshHealth()
		return x.upShaper.delay.Channel.Senders
	}
	require.True(t, x.admitStream(envelope.Key{0}))
	require.True(t, x.admitStream(envelope.Key{0}))
	require.Zero(t, estimate(), "one late robot is no crowd")
	for i := range byte(2 * MaxSessions) {
		require.True(t, x.admitStream(envelope.Key{1 + i}))
	}
	require.Equal(t, 70, estimate())
	for i := range byte(2*MaxSessions - 1) {
		x.releaseStream(envelope.Key{1 + i})
	}
	require.Equal(t, 35, estimate())
}

type noPeers struct{ Peers }
