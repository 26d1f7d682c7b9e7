package diagnostics

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
)

// A voter's list of rollouts is not certified, so it must be safe to print.
func FuzzParseConcurrent(f *testing.F) {
	o := &order.Order{Format: order.Format, Swarm: "s", Generation: 1, Level: order.Level,
		Electorate: order.Electorate{Version: 1, Voters: []order.Voter{{Key: envelope.Key{1}, Server: "a"}}}}
	for _, r := range []order.Rollout{
		{Component: "app", Release: manifest.Ref{Version: "1.0"}, Reason: "paused\x1b[2J"},
		{Component: "app", Release: manifest.Ref{Version: "\x1b[2J"}},
		{Component: "app", Release: manifest.Ref{Version: "1.0"}, From: manifest.Ref{Version: "\x1b[2J", Counter: 1, Digest: manifest.Digest{1}}},
		{Component: "app", Release: manifest.Ref{Version: "1.0"}, From: manifest.Ref{Version: "\x1b[2J"}}, // no digest
		{Component: "\x1b[2J", Release: manifest.Ref{Version: "1.0"}},
	} {
		f.Add(canonical.Encode(concurrentMessage{Format: concurrentFormat, Rollouts: []order.Rollout{r}}))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := concurrentProtocol.Decode(data)
		if err != nil {
			return
		}
		open, _ := checkConcurrent(m, o)
		for _, r := range open {
			require.NotContains(t, r.Component+r.Release.Version+r.From.Version+r.Reason, "\x1b")
		}
	})
}

func TestValidRolloutsOfAVoterAreAccepted(t *testing.T) {
	o := &order.Order{Format: order.Format, Swarm: "s", Generation: 1, Level: order.Level,
		Electorate: order.Electorate{Version: 1, Voters: []order.Voter{{Key: envelope.Key{1}, Server: "a"}}}}
	open, err := checkConcurrent(&concurrentMessage{Rollouts: []order.Rollout{
		{Component: "app", Release: clustertest.Ref("1.1", 2), From: clustertest.Ref("1.0", 1)},
		{Component: "maps", Release: clustertest.Ref("1.0", 1)},
	}}, o)
	require.NoError(t, err)
	require.Len(t, open, 2)
}

// The order may not change for hours, and status would lack the other rollouts for that long.
func TestTheOpenRolloutsAreRequestedUntilAVoterResponds(t *testing.T) {
	for _, level := range []uint{feature.ConcurrentRollouts, order.Level} {
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.State(t, clustertest.View(1, func(o *order.Order) {
				o.Level, o.Rollout, o.Components = level, &order.Rollout{}, []order.Component{{Name: "app"}, {Name: "maps"}}
				o.Electorate.Voters = []order.Voter{{Member: 0}} // this node
			}))
			ro := &Rollouts{Cluster: c, RPC: &rpc.Client{Cluster: c}, Plans: &plans.Tracker{Cluster: c}, Log: clustertest.Log}
			var requests atomic.Int32
			ro.RPC.Register(concurrentProtocol.Serve(func(_ context.Context, _ envelope.Key, q *concurrentMessage) (*concurrentMessage, error) {
				if requests.Add(1) < 3 {
					return nil, errVoterBehind
				}
				return q, nil
			}))
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			require.NoError(t, ro.TrackConcurrent(ctx, func() {}))
			require.EqualValues(t, 3, requests.Load(), "level %d", level)
		})
	}
}
