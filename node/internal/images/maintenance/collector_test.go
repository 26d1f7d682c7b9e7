package maintenance

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestAnUnchangedCacheIsRarelyScanned(t *testing.T) {
	var s scanSchedule
	now, in := time.Unix(1e9, 0), scanInputs{view: &verified.View{}, cached: 3}
	scansIn := func(d time.Duration) (n int) {
		for end := now.Add(d); now.Before(end); now = now.Add(30 * time.Second) {
			if s.due(now, in) {
				n++
			}
		}
		return n
	}
	require.Less(t, scansIn(2*time.Hour), 12)
	require.Equal(t, 24, scansIn(24*time.Hour))
	for _, change := range []func(){
		func() { in.diskFull = true },
		func() { in.cached++ },
		func() { in.view = &verified.View{} },
	} {
		scansIn(10 * time.Minute)
		change()
		require.Equal(t, 1, scansIn(time.Second))
	}
}
