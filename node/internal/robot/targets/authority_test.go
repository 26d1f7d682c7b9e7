package targets

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

func TestARetryNeedsAPersonAndATicket(t *testing.T) {
	rt := &Retrier{Host: &Host{Cluster: clustertest.Mixed(t)}}
	clustertest.RequireOnly(t, func(peer envelope.Key) bool {
		a, err := rt.handle(t.Context(), peer, &retryRequest{Ticket: "unknown"})
		require.NoError(t, err)
		require.NotEmpty(t, a.Refusal)
		return a.Refusal == rpc.LateOrTwice
	}, clustertest.Person)
}

// The robot is its own voter here. The voter's response is the only way to get permission.
func TestASwitchNeedsAVotersFreshPermission(t *testing.T) {
	for name, c := range map[string]struct {
		view    func(*verified.View)
		respond func(*Permits, *order.Ack)
		leaving bool
		signer  byte
		refusal string
	}{
		"permitted":        {signer: 200},
		"other signer":     {signer: 66, refusal: "required signatures"},
		"refused":          {signer: 200, respond: func(_ *Permits, a *order.Ack) { a.OK = false }, refusal: "refused"},
		"replayed":         {signer: 200, respond: func(_ *Permits, a *order.Ack) { a.Armed[0]++ }, refusal: "another request"},
		"shutting down":    {signer: 200, respond: func(pm *Permits, _ *order.Ack) { pm.Cluster.Leaving.Store(true) }, refusal: "shutting down"},
		"shut down before": {signer: 200, leaving: true, refusal: "shutting down"},
		"frozen":           {signer: 200, view: func(v *verified.View) { v.Halted = true }, refusal: "frozen"},
		"conflict":         {signer: 200, view: func(v *verified.View) { v.Alarm = "two states" }, refusal: "two states"},
		"frozen since then": {signer: 200, refusal: "frozen", respond: func(pm *Permits, _ *order.Ack) {
			v := *pm.Cluster.View()
			v.Halted = true
			pm.Cluster.Keeper.SetView(v)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			v := clustertest.View(7, clustertest.InStage(order.Running, order.Canary, "", 0))
			v.Electorate.Voters = []order.Voter{{Key: envelope.KeyOf(clustertest.Key(200))}}
			if c.view != nil {
				c.view(v)
			}
			pm := &Permits{Cluster: clustertest.State(t, v), RPC: &rpc.Client{}, Freezes: &metadata.Freezes{}, Programs: &programs.Set{}, Reports: &reports.Service{}}
			pm.Freezes.Cluster = pm.Cluster
			pm.Cluster.MarkReady()
			pm.Cluster.Leaving.Store(c.leaving)
			var requests [][]byte
			pm.RPC.Register(rpc.Protocol{Name: voter.ArmProtocol, Handler: func(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
				requests = append(requests, request)
				_, e, err := order.OpenArmed(request, v.Swarm, peer)
				if err != nil {
					return nil, err
				}
				ack := &order.Ack{Format: order.ArmFormat, Armed: e.Digest(), Generation: 1, Index: 7, OK: true}
				if c.respond != nil {
					c.respond(pm, ack)
				}
				return ack.Seal(v.Swarm).Sign(clustertest.Key(c.signer)).Encode(), nil
			}})
			request := func() error { return pm.Request(t.Context(), "app", v.Order.Rollout.Release, false) }
			if c.refusal != "" {
				require.ErrorContains(t, request(), c.refusal)
				if c.leaving || c.view != nil {
					require.Empty(t, requests, "a needless grant would delay other robots")
				}
				return
			}
			require.NoError(t, request())
			require.NoError(t, request())
			require.NotEqual(t, requests[0], requests[1], "an old response must not fit a new request")
		})
	}
}

// A voter that switches without the lock could leave the swarm without a quorum.
func TestAVoterRequestsTheLockBeforeItSwitches(t *testing.T) {
	v := clustertest.View(7, clustertest.InStage(order.Running, order.Canary, "", 1))
	v.Self, v.Electorate.Voters[0].Key = 1, envelope.KeyOf(clustertest.Key(200))
	pm := &Permits{Cluster: clustertest.State(t, v), Programs: &programs.Set{}, Reports: &reports.Service{}}
	pm.Cluster.MarkReady()
	pm.RPC = &rpc.Client{Cluster: pm.Cluster}
	pm.RPC.Register(rpc.Protocol{Name: voter.QueueProtocol, Handler: func(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
		_, e, err := order.OpenArmed(request, v.Swarm, peer)
		require.NoError(t, err)
		ack := &order.Ack{Format: order.ArmFormat, Voter: 1, Armed: e.Digest(), Generation: 1, Index: 7, Reason: "r02 is updating"}
		return append([]byte{voter.LockHeld}, ack.Seal(v.Swarm).Sign(pm.Cluster.PrivateKey).Encode()...), nil
	}})
	err := pm.Request(t.Context(), "app", v.Order.Rollout.Release, false)
	require.ErrorContains(t, err, "2 of 2 voters must agree")
	require.True(t, denial(err).Turn)
}
