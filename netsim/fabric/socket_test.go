package fabric

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBBRIgnoresRandomLoss(t *testing.T) {
	const size = 12 << 20
	bubble(t, Config{Seed: 1}, func(t *testing.T, w world) {
		r := plain
		r.Rate, r.Latency, r.Loss = 8e6, 20*time.Millisecond, 0.1
		x, y := w.stream(w.host(r), w.host(r))
		s := x.(Socket)
		require.ErrorIs(t, s.SetCongestionControl("vegas"), ErrNoAlgorithm)
		require.NoError(t, s.SetCongestionControl("bbr"))
		about(t, 1e6*0.9*1460/1500, size/w.transfer(x, y, size).Seconds(), 0.05, "bytes per second")
		info, err := s.TCPInfo()
		require.NoError(t, err)
		about(t, 0.1, float64(info.Retransmitted)/float64(info.Packets), 0.1, "retransmissions")
		about(t, 0.040, info.MinRTT.Seconds(), 0.05, "round trip")
	})
}

func TestCappedBackoffGivesUpSooner(t *testing.T) {
	require.Equal(t, giveUp, giveUpAfter(maxRetry))
	require.Equal(t, 14400*time.Millisecond, giveUpAfter(time.Second))
}
