package documents

import (
	"crypto/ed25519"
	"os"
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

var operator, outsider = clustertest.Key(1), clustertest.Key(66)

// trusting returns a view whose trust metadata names operator and lists the returned release.
func trusting(t *testing.T) (*verified.View, *manifest.Release) {
	keys := []ed25519.PrivateKey{operator}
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
	return v, signed
}

// planFor returns a valid plan for a release, with the signature of a key.
func planFor(r *manifest.Release, by ed25519.PrivateKey) *envelope.Envelope {
	p := rollout.DefaultPlan()
	p.Swarm, p.Release, p.Expires = "orchard", r.Ref(), 1
	return p.Seal().Sign(by)
}

// Voters choose the digests in the swarm state, so a matching digest does not authorize a document.
func TestReleasesAndPlansNeedTheirSignatures(t *testing.T) {
	v, signed := trusting(t)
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

	plan := envelope.New(envelope.Plan, 1, envelope.SwarmScope(v.Swarm), rollout.DefaultPlan()).Sign(outsider)
	_, err := df.Plan(t.Context(), v, store(join.PlanDocument, plan.Encode()))
	require.ErrorIs(t, err, envelope.ErrUnsigned)
}

func TestPushedDocumentsAreStoredOnlyIfBothAreSigned(t *testing.T) {
	v, signed := trusting(t)
	forged := *signed
	forged.Notes = "changed"
	for name, tt := range map[string]struct {
		view    *verified.View
		release *manifest.Release
		planBy  ed25519.PrivateKey
		stored  int
	}{
		"signed":            {v, signed, operator, 1},
		"unsigned release":  {v, &forged, operator, 0},
		"unsigned plan":     {v, signed, outsider, 0},
		"no trust metadata": {&verified.View{Swarm: v.Swarm}, signed, operator, 0},
	} {
		df := New(Config{Cluster: clustertest.State(t, tt.view)})
		err := df.StoreRolloutDocuments(tt.view, tt.release.Encode(), planFor(signed, tt.planBy).Encode())
		require.Equal(t, tt.stored == 1, err == nil, "%s: %v", name, err)
		for _, kind := range []join.DocumentKind{join.ReleaseDocument, join.PlanDocument} {
			all, err := df.Cluster.Docs.All(kind)
			require.NoError(t, err)
			require.Len(t, all, tt.stored, name)
		}
	}

	for _, unwritable := range []join.DocumentKind{join.ReleaseDocument, join.PlanDocument} {
		df := New(Config{Cluster: clustertest.State(t, v)})
		require.NoError(t, os.MkdirAll(df.Cluster.Dir.Path("docs"), 0o700))
		require.NoError(t, os.WriteFile(df.Cluster.Dir.Path("docs", string(unwritable)), nil, 0o600))
		require.Error(t, df.StoreRolloutDocuments(v, signed.Encode(), planFor(signed, operator).Encode()), unwritable)
	}
}

func TestAPlanWithDamagedSignaturesIsReplacedOnlyByAValidCopy(t *testing.T) {
	v, release := trusting(t)
	df, peer := connected(t, v)
	valid, damaged := planFor(release, operator), planFor(release, outsider)
	requireStored := func(want *envelope.Envelope) {
		t.Helper()
		got, err := df.Cluster.Docs.Get(join.PlanDocument, valid.Digest())
		require.NoError(t, err)
		require.Equal(t, want.Encode(), got)
	}
	_, err := df.Plan(t.Context(), v, valid.Digest())
	require.ErrorIs(t, err, verified.ErrNoDocument)
	_, err = df.Release(t.Context(), v, release.Ref())
	require.ErrorIs(t, err, verified.ErrNoDocument)

	require.NoError(t, df.Cluster.Docs.Replace(join.PlanDocument, damaged.Encode()))
	require.NoError(t, peer.Cluster.Docs.Replace(join.PlanDocument, planFor(release, clustertest.Key(67)).Encode()))
	_, err = df.Plan(t.Context(), v, valid.Digest())
	require.ErrorIs(t, err, envelope.ErrUnsigned)
	requireStored(damaged)

	require.NoError(t, peer.Cluster.Docs.Replace(join.PlanDocument, valid.Encode()))
	p, err := df.Plan(t.Context(), v, valid.Digest())
	require.NoError(t, err)
	require.Equal(t, release.Ref(), p.Release)
	requireStored(valid)

	require.NoError(t, os.RemoveAll(peer.Cluster.Dir.Path("docs")))
	_, err = df.Plan(t.Context(), v, valid.Digest())
	require.NoError(t, err, "a valid copy needs no member")
}

func TestABackgroundFetchVerifiesSignedDocuments(t *testing.T) {
	v, release := trusting(t)
	c, results := clustertest.State(t, v), make(chan error)
	require.NoError(t, verified.InitSwarm(string(c.Dir), v.Swarm, "op", v.Trust.Bundle(), operator))
	m, err := c.Dir.Membership()
	require.NoError(t, err)
	c.Keeper, err = verified.Open(c.Dir, m, m.Operator, clustertest.Log)
	require.NoError(t, err)
	df := New(Config{Cluster: c, Log: clustertest.Log, OnWanted: func(_ join.DocumentKind, err error) { results <- err }})
	background(t, c.Keeper.Run)
	background(t, df.FetchWanted)

	roster := envelope.New(envelope.Roster, c.View().Roster.Format, envelope.SwarmScope(v.Swarm), c.View().Roster).Sign(outsider)
	for _, kind := range []join.DocumentKind{join.PlanDocument, join.TrustDocument, join.RosterDocument} {
		require.True(t, df.Want(kind, manifest.Digest{1}))
		require.ErrorIs(t, <-results, verified.ErrNoDocument, kind)
	}
	for _, tt := range []struct {
		kind  join.DocumentKind
		data  []byte
		valid bool
	}{
		{join.PlanDocument, planFor(release, outsider).Encode(), false},
		{join.PlanDocument, planFor(release, operator).Encode(), true},
		{join.TrustDocument, []byte("not trust metadata"), false},
		{join.RosterDocument, roster.Encode(), false},
		{join.ReleaseDocument, release.Encode(), true},
	} {
		require.NoError(t, c.Docs.Replace(tt.kind, tt.data))
		d, err := tt.kind.Digest(tt.data)
		require.NoError(t, err)
		require.True(t, df.Want(tt.kind, d))
		err = <-results
		require.Equal(t, tt.valid, err == nil, "%s: %v", tt.kind, err)
	}
}
