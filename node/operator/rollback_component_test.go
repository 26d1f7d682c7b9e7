package operator

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node"
)

func TestSettingsDoNotChangeWhatARollbackTargetMeans(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public, signers := []envelope.Key{envelope.KeyOf(key)}, trust.Signers{Owner: []ed25519.PrivateKey{key}, Operator: []ed25519.PrivateKey{key}}
	b, err := trust.Init(public, 1, public, signers, time.Now())
	require.NoError(t, err)
	for i, r := range [][2]string{{"nav", "1.4"}, {"nav", "2"}, {fleetconfig.Component, "1"}, {fleetconfig.Component, "2"}} {
		variant := manifest.Variant{Name: "all", Driver: "data", Manifest: manifest.Sum([]byte(r[1])), ManifestBytes: 1, Bytes: 1}
		b, err = trust.Publish(b, []*manifest.Release{{Format: 1, Component: r[0], Version: r[1], Counter: uint64(i + 1), Variants: []manifest.Variant{variant}}}, signers, time.Now())
		require.NoError(t, err)
	}
	set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)
	v := &Operator{Trust: set, Status: &node.Status{
		Rollout:    &node.RolloutView{ID: 4, Component: fleetconfig.Component, Status: "done", Final: true},
		Components: []node.SwarmComponent{{Name: fleetconfig.Component}, {Name: "nav"}},
	}}
	for version, want := range map[string]string{"1.4": "nav", "1": fleetconfig.Component} {
		got, err := v.componentOfTarget(version)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	_, err = v.Rollback(t.Context(), RollbackRequest{Version: "2"})
	require.ErrorContains(t, err, "fleet-config and nav each have a version 2")
	_, err = v.Rollback(t.Context(), RollbackRequest{Version: "1.3"})
	require.ErrorContains(t, err, "release nav 1.3 not found")

	v.Status.Rollout.Component = "nav"
	got, err := v.componentOfTarget("2")
	require.NoError(t, err)
	require.Empty(t, got, "the latest rollout decides")
}
