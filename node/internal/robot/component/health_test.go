package component

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// A program that keeps failing its probes after the commit is reported as failed, until it has been
// healthy for equally long. A brief failure is not reported.
func TestUnhealthyCommittedReleaseIsReportedAsFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, n := newLone(t)
		release := func(version string, counter uint64) manifest.Ref {
			return manifest.Ref{Version: version, Counter: counter, Digest: manifest.Sum([]byte(version))}
		}
		runs := release("1.1.0", 2)
		stands := Snapshot{Status: update.Status{Phase: member.Committed, Release: runs, Running: runs, Result: member.Good}, Committed: runs}
		r.current.Store(&stands)
		says := func(result member.Result, reason string) {
			t.Helper()
			h := r.Health()
			require.Equal(t, result, h.Result)
			require.Equal(t, reason, h.Reason)
			require.NoError(t, h.Check())
		}
		feel := func(ok bool, seconds int) {
			for range seconds {
				time.Sleep(time.Second)
				r.trackHealth(update.Probe{OK: ok, Reason: "probe nav: no fix"})
			}
		}
		feel(true, 5)
		feel(false, 60)
		says(member.Good, "probe nav: no fix, since Jan 1 00:00 UTC")
		require.Zero(t, n.told)
		feel(true, 60) // a healthy minute resets the failure period
		feel(false, 30)
		feel(true, 59)
		says(member.Good, "")
		feel(false, 1)
		const why = "probe nav: no fix, since Jan 1 00:02 UTC"
		says(member.Failed, why)
		require.Equal(t, 1, n.told, "the swarm hears it at once")

		stopped := stands
		stopped.Stopped, stopped.Result = "stopped by hand", member.Deferred
		r.current.Store(&stopped)
		says(member.Deferred, "")
		next := stands
		next.Phase, next.Release, next.Result = member.Fetching, release("1.2.0", 3), member.Unknown
		r.current.Store(&next) // the report is about another release, which has not failed
		says(member.Unknown, "")

		back := stands
		back.Phase, back.Release, back.Result, back.Cause = member.Reverted, release("1.2.0", 3), member.Failed, cause.Text("did not start")
		r.current.Store(&back) // the rollback still counts for its rollout
		says(member.Failed, "did not start")
		n.view = &verified.View{Order: &order.Order{Quarantine: []manifest.Digest{back.Release.Digest}}}
		says(member.Failed, why)
		require.Equal(t, runs.Digest, r.Health().Release, "what it went back to is ill")
		r.current.Store(&stands)

		feel(true, 59)
		says(member.Failed, why)
		feel(true, 1)
		says(member.Good, "")
		require.Equal(t, []string{"payload-health: app is unhealthy: " + why, "payload-health: app is healthy again"}, n.notes)
	})
}
