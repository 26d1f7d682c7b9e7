package daemon

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProcessorCountFollowsTheLoad(t *testing.T) {
	one := false
	for i, c := range []struct {
		used float64
		want bool
	}{{0, false}, {0.01, false}, {0.9, false}, {0.6, false}, {0.3, true}, {0.6, true}, {0.9, false}, {1.7, false}, {0.4, true}, {0.01, false}} {
		one = oneIsEnough(one, c.used)
		require.Equal(t, c.want, one, "second %d", i)
	}
}

func TestProcessorTimeIsMeasured(t *testing.T) {
	before := processorTime()
	for began := time.Now(); processorTime() == before; {
		require.Less(t, time.Since(began), time.Minute)
	}
}

// An explicit GOMAXPROCS is respected.
func TestExplicitGOMAXPROCSIsRespected(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	adaptGOMAXPROCS(context.Background(), []string{"GOMAXPROCS=3"})
	require.Equal(t, before, runtime.GOMAXPROCS(0))
}
