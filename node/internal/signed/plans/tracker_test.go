package plans

import (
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
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

var (
	operator = clustertest.Key(1)
	listed   = &manifest.Release{Format: 1, Component: "app", Version: "1.0", Counter: 1, Variants: []manifest.Variant{
		{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
	}}
)

// trusting returns a view whose trust metadata names operator and lists one release.
func trusting(t *testing.T) *verified.View {
	keys, public := []ed25519.PrivateKey{operator}, []envelope.Key{envelope.KeyOf(operator)}
	signers := trust.Signers{Owner: keys, Operator: keys}
	b, err := trust.Init(public, 1, public, signers, time.Now())
	require.NoError(t, err)
	b, err = trust.Publish(b, []*manifest.Release{listed}, signers, time.Now())
	require.NoError(t, err)
	v := &verified.View{Swarm: "orchard", Learnt: time.Now()}
	v.Trust, err = trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)
	return v
}

func TestAStoredPlanNeedsItsSignature(t *testing.T) {
	v, plan := trusting(t), rollout.DefaultPlan()
	plan.Swarm, plan.Release, plan.Expires = v.Swarm, listed.Ref(), 1
	pt, r := &Tracker{Cluster: clustertest.State(t, v)}, &order.Rollout{Plan: plan.Seal().Digest()}
	store := func(by ed25519.PrivateKey) {
		require.NoError(t, pt.Cluster.Docs.Replace(join.PlanDocument, plan.Seal().Sign(by).Encode()))
	}
	require.Nil(t, pt.Plan(v, r))
	store(clustertest.Key(66))
	require.Nil(t, pt.Plan(v, r))
	require.Nil(t, pt.CarriedSettings(v, r))
	store(operator)
	require.Equal(t, plan.Release, pt.Plan(v, r).Release)
	require.Nil(t, pt.CarriedSettings(v, r))

	plan.Waves = nil
	store(operator)
	require.Nil(t, pt.Plan(v, &order.Rollout{Plan: plan.Seal().Digest()}), "it is signed, but invalid")
}

func TestAConcurrentRolloutIsTrackedUntilItEnds(t *testing.T) {
	maps := &order.Rollout{ID: 3, Component: "maps", Release: clustertest.Ref("7", 7), Status: order.Running}
	discards := func(kind verified.DecisionKind, release manifest.Ref) func(*verified.View) {
		return func(v *verified.View) { v.Split.Discarded = []verified.Discarded{{Kind: kind, Release: release}} }
	}
	for name, tt := range map[string]struct {
		change func(*verified.View)
		open   bool
	}{
		"another rollout is discarded": {discards(verified.RolloutDecision, clustertest.Ref("8", 8)), true},
		"its pause is discarded":       {discards(verified.PauseDecision, maps.Release), true},
		"discarded":                    {discards(verified.RolloutDecision, maps.Release), false},
		"from another history":         {func(v *verified.View) { v.Order.Rollouts, v.Order.Rollout.ID = 2, 2 }, false},
		"completed":                    {func(v *verified.View) { v.Order.Components[1].Active = maps.Release }, false},
		"blocked":                      {func(v *verified.View) { v.Order.Quarantine = []manifest.Digest{maps.Release.Digest} }, false},
		"ended by a bootstrap":         {func(v *verified.View) { v.Genesis.Order.Rollouts = 3 }, false},
	} {
		pt := &Tracker{Cluster: clustertest.State(t, clustertest.View(1, func(o *order.Order) { o.Rollouts, o.Rollout = 3, maps }))}
		require.Empty(t, pt.OpenPlans())
		v := clustertest.View(2, clustertest.InStage(order.Running, order.Canary, ""))
		v.Order.Level, v.Order.Rollouts, v.Order.Components = order.Level, 4, append(v.Order.Components, order.Component{Name: "maps"})
		tt.change(v)
		pt.Cluster.Keeper.SetView(*v)
		require.Equal(t, tt.open, len(pt.ConcurrentViews(v)) == 1, name)
		require.Equal(t, tt.open, pt.RolloutFor(maps.Release.Digest) != nil, name)
	}
}

func TestAPinHoldsOnlyTheSignedReleaseThatRuns(t *testing.T) {
	v, runs := trusting(t), listed.Digest()
	labelled := func(pin string) *member.Member {
		return &member.Member{Labels: map[string]string{member.PinLabel("app"): pin}}
	}
	pinned := func(v *verified.View, m *member.Member, runs manifest.Digest) bool {
		_, ok := Pinned(v, m, "app", runs)
		return ok
	}
	for pin, want := range map[string]bool{"1.0": true, "1.0 2999-01-01": true, "1.0 2001-01-01": false, "1.0 soon": false, "1.1": false, "": false} {
		require.Equal(t, want, pinned(v, labelled(pin), runs), pin)
	}
	require.False(t, pinned(v, nil, runs))
	require.False(t, pinned(&verified.View{}, labelled("1.0"), runs))
	require.False(t, pinned(v, labelled("1.0"), manifest.Digest{}))
	require.False(t, pinned(v, labelled("1.0"), manifest.Digest{1}))
}
