package diagnostics

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
)

func TestSurveyWaitsOnlyForReachableRobots(t *testing.T) {
	const ms, never = time.Millisecond, time.Hour
	type robot struct{ responds, probed time.Duration } // response times
	fast := robot{10 * ms, 10 * ms}
	for name, c := range map[string]struct {
		robots    []robot
		takes     time.Duration
		responses int32
	}{
		"all respond":     {[]robot{fast, fast, fast, fast}, 10 * ms, 4},
		"two unreachable": {[]robot{fast, {never, never}, {never, never}, fast}, 10*ms + minSurveyGrace, 2},
		"a slow disk":     {[]robot{fast, fast, fast, {3000 * ms, 10 * ms}}, 3000 * ms, 4},
		"a stuck disk":    {[]robot{fast, fast, fast, {never, 10 * ms}}, surveyTimeout, 3},
		"slow links":      {[]robot{{900 * ms, 900 * ms}, {2500 * ms, 2500 * ms}}, 2500 * ms, 2},
		"own link fades":  {[]robot{{3000 * ms, 3000 * ms}, {3100 * ms, 3100 * ms}}, 3100 * ms, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				after := func(ctx context.Context, d time.Duration) bool {
					select {
					case <-time.After(d):
						return true
					case <-ctx.Done():
						return false
					}
				}
				var members []*member.Member
				for i := range c.robots {
					members = append(members, &member.Member{Index: member.Index(i), Key: envelope.Key{byte(i)}})
				}
				var responses atomic.Int32
				s := survey{
					probe: func(ctx context.Context, k envelope.Key) bool { return after(ctx, c.robots[k[0]].probed) },
					request: func(ctx context.Context, m *member.Member) {
						if after(ctx, c.robots[m.Index].responds) {
							responses.Add(1)
						}
					},
				}
				began := time.Now()
				require.NoError(t, s.run(t.Context(), members))
				require.Equal(t, c.takes, time.Since(began))
				require.Equal(t, c.responses, responses.Load())
			})
		})
	}
}

// A slow robot is given up only if the probe shows that it is unreachable.
func TestSurveyInterpretsTheErrorOfAProbe(t *testing.T) {
	membership, _ := clustertest.Gossip(t, 5)
	for probeErr, responses := range map[error]int{nil: 2, rpc.ErrRateLimited: 2, p2p.ErrUnreachable: 1} {
		synctest.Test(t, func(t *testing.T) {
			ip := &Inspector{Cluster: clustertest.Mixed(t), Log: clustertest.Log}
			ip.Cluster.Gossip = membership
			ip.Probe = func(context.Context, envelope.Key) (electorate.Response, error) {
				return electorate.Response{}, probeErr
			}
			v := ip.Cluster.View()
			robots := []member.Member{{Index: v.Self, ID: "fast"}, {Index: v.Self, ID: "slow"}} // this index is always online
			got, err := surveyRobots(t.Context(), ip, v, robots, "disk space", func(ctx context.Context, m *member.Member) (bool, error) {
				if m.ID == "slow" {
					async.Sleep(ctx, 3*time.Second)
				}
				return true, ctx.Err()
			})
			require.NoError(t, err)
			require.Len(t, got, responses, "%v", probeErr)
		})
	}
}
