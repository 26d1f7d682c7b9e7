package targets

import (
	"context"
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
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
		signer  byte
		refusal string
	}{
		"permitted":     {signer: 200},
		"other signer":  {signer: 66, refusal: "required signatures"},
		"refused":       {signer: 200, respond: func(_ *Permits, a *order.Ack) { a.OK = false }, refusal: "refused"},
		"replayed":      {signer: 200, respond: func(_ *Permits, a *order.Ack) { a.Armed[0]++ }, refusal: "another request"},
		"shutting down": {signer: 200, respond: func(pm *Permits, _ *order.Ack) { pm.Cluster.Leaving.Store(true) }, refusal: "shutting down"},
		"frozen":        {signer: 200, view: func(v *verified.View) { v.Halted = true }, refusal: "frozen"},
		"conflict":      {signer: 200, view: func(v *verified.View) { v.Alarm = "two states" }, refusal: "two states"},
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
				return
			}
			require.NoError(t, request())
			require.NoError(t, request())
			require.NotEqual(t, requests[0], requests[1], "an old response must not fit a new request")
		})
	}
}

func TestPinsAndUpgradePaths(t *testing.T) {
	keys := []ed25519.PrivateKey{clustertest.Key(1)}
	public, signers := []envelope.Key{envelope.KeyOf(keys[0])}, trust.Signers{Owner: keys, Operator: keys}
	release := func(version string, counter uint64, from ...string) *manifest.Release {
		return &manifest.Release{Format: 1, Component: "app", Version: version, Counter: counter, From: from, Variants: []manifest.Variant{
			{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
		}}
	}
	all := []*manifest.Release{release("1", 1), release("2", 2), release("3", 3, "2")}
	one, two, three := all[0].Ref(), all[1].Ref(), all[2].Ref()
	b, err := trust.Init(public, 1, public, signers, time.Unix(1e9, 0))
	require.NoError(t, err)
	b, err = trust.Publish(b, all, signers, time.Unix(1e9, 0))
	require.NoError(t, err)
	set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)

	for name, c := range map[string]struct {
		running, active, blocked, want manifest.Ref
		pin                            string
		err                            error
	}{
		"direct upgrade":              {running: two, active: three, want: three},
		"intermediate release":        {running: one, active: three, want: two},
		"blocked intermediate":        {running: one, active: three, blocked: two, err: model.ErrNoWay},
		"pinned":                      {running: two, active: three, pin: "2"},
		"pinned to another release":   {running: two, active: three, pin: "1", want: three},
		"pinned release, rolled back": {running: two, active: one, blocked: two, pin: "2", want: one},
	} {
		v := clustertest.View(7, func(o *order.Order) { o.Components[0].Active = c.active })
		if v.Self, v.Trust = 1, set; !c.blocked.IsZero() {
			v.Order.Quarantine = append(v.Order.Quarantine, c.blocked.Digest)
		}
		if c.pin != "" {
			v.Me().Labels[member.PinLabel("app")] = member.Pin{Version: c.pin}.Label()
		}
		state := clustertest.State(t, v)
		for _, r := range all {
			_, err := state.Docs.Put(join.ReleaseDocument, r.Encode())
			require.NoError(t, err)
		}
		ho := &Host{
			Cluster: state, Programs: &programs.Set{}, Documents: &documents.Fetcher{Config: documents.Config{Cluster: state}},
			Selections: func() rollout.Selections { return nil },
		}
		e, err := ho.Assigned(t.Context(), v, "app", c.running, 0)
		require.ErrorIs(t, err, c.err, name)
		w, _ := e.(update.Wanted)
		require.Equal(t, c.want, w.Release, name)
	}
}

func TestTargetAllowsDownloadOrSwitch(t *testing.T) {
	keys := []ed25519.PrivateKey{clustertest.Key(1)}
	public, signers := []envelope.Key{envelope.KeyOf(keys[0])}, trust.Signers{Owner: keys, Operator: keys}
	open := func(b *trust.Bundle, err error) *trust.Set {
		require.NoError(t, err)
		set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
		require.NoError(t, err)
		return set
	}
	release := &manifest.Release{Format: 1, Component: "app", Version: "1.1", Counter: 2, Variants: []manifest.Variant{
		{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
	}}
	blank := open(trust.Init(public, 1, public, signers, time.Now()))
	listed := open(trust.Publish(blank.Bundle(), []*manifest.Release{release}, signers, time.Now()))
	draft, err := trust.Draft(listed.Bundle(), listed.Withdrawal(listed.Releases(), false), time.Now())
	require.NoError(t, err)
	withdrawn := open(trust.CoSign(draft, signers, time.Now()))

	for want, changes := range map[string][]func(*verified.View, *rollout.Target){
		"switch": {
			func(*verified.View, *rollout.Target) {},
			func(v *verified.View, to *rollout.Target) { v.Halted, to.Cause = true, rollout.GoingBack },
		},
		"download": {
			func(v *verified.View, _ *rollout.Target) { v.Halted = true },
			func(v *verified.View, _ *rollout.Target) { v.Alarm = "two states" },
			func(_ *verified.View, to *rollout.Target) { to.May = rollout.MayFetch },
		},
		"stay":   {func(v *verified.View, _ *rollout.Target) { v.Trust = withdrawn }},
		"refuse": {func(v *verified.View, _ *rollout.Target) { v.Trust = blank }},
	} {
		for i, change := range changes {
			v, to := clustertest.View(7, nil), rollout.Target{Release: release.Ref(), Cause: rollout.CatchingUp, May: rollout.MayArm}
			v.Trust = listed
			change(v, &to)
			c := clustertest.State(t, v)
			_, err := c.Docs.Put(join.ReleaseDocument, release.Encode())
			require.NoError(t, err)
			ho := &Host{Cluster: c, Programs: &programs.Set{}, Documents: &documents.Fetcher{Config: documents.Config{Cluster: c}}}
			e, err := ho.Towards(t.Context(), v, "app", clustertest.Ref("1.0.0", 1), to, 0)
			got := "stay"
			switch w, wanted := e.(update.Wanted); {
			case err != nil:
				got = "refuse"
			case w.MayArm:
				got = "switch"
			case wanted:
				got = "download"
			}
			require.Equal(t, want, got, "case %d: %v", i, err)
		}
	}
}
