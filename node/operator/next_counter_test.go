package operator

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node"
)

func TestNextCounterIsAboveTheListedAndTheActiveRelease(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public, signers := []envelope.Key{envelope.KeyOf(key)}, trust.Signers{Owner: []ed25519.PrivateKey{key}, Operator: []ed25519.PrivateKey{key}}
	b, err := trust.Init(public, 1, public, signers, time.Now())
	require.NoError(t, err)
	variant := manifest.Variant{Name: "all", Driver: "data", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1}
	b, err = trust.Publish(b, []*manifest.Release{{Format: 1, Component: "nav", Version: "3", Counter: 3, Variants: []manifest.Variant{variant}}}, signers, time.Now())
	require.NoError(t, err)
	set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)

	for active, want := range map[uint64]uint64{2: 4, 5: 6} {
		nav := node.SwarmComponent{Name: "nav", Active: &node.ReleaseName{Component: "nav", Counter: active}}
		v := &Operator{Trust: set, Status: &node.Status{Components: []node.SwarmComponent{nav}}}
		require.Equal(t, want, v.NextCounter("nav"))
		require.EqualValues(t, 1, v.NextCounter("maps"))
	}
}
