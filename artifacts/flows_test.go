package artifacts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFlowMeasuresTheRecentRate(t *testing.T) {
	var f flow
	now := time.Unix(1_800_000_000, 0)
	for range 100 {
		f.add(now, 500)
		now = now.Add(100 * time.Millisecond)
		if now.Unix() > 1_800_000_004 {
			require.EqualValues(t, 5000, f.perSecond(now))
		}
	}
	require.Zero(t, f.perSecond(now.Add(flowSeconds*time.Second)))
	require.Zero(t, f.perSecond(now.Add(-time.Hour)), "the clock went back")
}
