package documents

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// Voters choose the digests in the swarm state, so a matching digest does not authorize a document.
func TestReleasesAndPlansNeedTheirSignatures(t *testing.T) {
	keys := []ed25519.PrivateKey{clustertest.Key(1)}
	public, signers := []envelope.Key{envelope.KeyOf(keys[0])}, trust.Signers{Owner: keys, Operator: keys}
	signed := &manifest.Release{Format: 1, Component: "app", Version: "1.0", Counter: 1, Variants: []manifest.Variant{
		{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
	}}
	b, err := trust.Init(public, 1, public, signers, time.Now())
	require.NoError(t, err)
	b, err = trust.Publish(b, []*manifest.Release{signed}, signers, time.Now())
	require.NoError(t, err)
	v := &verified.View{Swarm: "orchard"}
	v.Trust, err = trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)
	df := &Fetcher{Config: Config{Cluster: clustertest.State(t, v), OnPlan: func() {}}}
	store := func(kind join.DocumentKind, data []byte) manifest.Digest {
		d, err := df.Cluster.Docs.Put(kind, data)
		require.NoError(t, err)
		return d
	}

	forged := *signed
	forged.Variants = []manifest.Variant{signed.Variants[0]}
	forged.Variants[0].Manifest[0]++
	for release, valid := range map[*manifest.Release]bool{signed: true, &forged: false} {
		store(join.ReleaseDocument, release.Encode())
		_, err := df.Release(t.Context(), v, release.Ref())
		require.Equal(t, valid, err == nil, err)
	}

	plan := envelope.New(envelope.Plan, 1, envelope.SwarmScope(v.Swarm), rollout.DefaultPlan()).Sign(clustertest.Key(66))
	_, err = df.Plan(t.Context(), v, store(join.PlanDocument, plan.Encode()))
	require.ErrorIs(t, err, envelope.ErrUnsigned)
}
