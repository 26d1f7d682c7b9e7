package component

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/update"
)

// Changes of progress alone are rate-limited. All other changes are reported immediately.
func TestProgressReportsAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, n := newLone(t)
		r.env.ProgressInterval = time.Second
		s := update.Status{Phase: member.Fetching}
		for ; s.Progress < 1000; s.Progress += 50 {
			r.reportStatus(s)
			time.Sleep(time.Second / 10)
		}
		require.Equal(t, 2, n.told, "at the start, and after a second")
		r.reportStatus(s)
		s.Reason = "no space left"
		r.reportStatus(s)
		s.Phase = member.Staged
		r.reportStatus(s)
		require.Equal(t, 5, n.told)
	})
}

func TestARollbackNamesItsRollout(t *testing.T) {
	r, _ := newLone(t)
	r.current.Store(&Snapshot{Status: update.Status{Phase: member.Reverted, Result: member.Failed, Rollout: 25_000}})
	h := r.Health()
	h.MarkHeldTemporarily()
	require.Zero(t, h.HealthyBefore())
	require.False(t, h.RolledBackBefore(25_000))
	require.True(t, h.RolledBackBefore(25_001))

	r.current.Store(&Snapshot{Status: update.Status{Phase: member.Committed, Result: member.Failed, Rollout: 1}})
	require.False(t, r.Health().RolledBackBefore(2), "a running release that is unhealthy now counts in any rollout")
}
