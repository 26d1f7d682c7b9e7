package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// withHistory returns a bootstrapped operator's node that has imported n releases of app. The last
// one is active. Release i has a file with the text content(i).
func withHistory(t *testing.T, n int, content func(i int) string) (*swarm, []*manifest.Release) {
	s := newSwarm(t, 0)
	var all []*manifest.Release
	source, file := t.TempDir(), filepath.Join(s.dir, "app.star")
	for i := range n {
		require.NoError(t, os.WriteFile(filepath.Join(source, "run"), []byte(content(i)), 0o755))
		rel, err := bundle.Build(s.ctx, bundle.Spec{
			Component: "app", Version: fmt.Sprint("1.", i), Counter: uint64(i + 1), Variants: []bundle.VariantSpec{{Name: "all", Path: source}},
		}, s.owner, file, nil)
		require.NoError(t, err)
		_, err = s.op.Import(s.ctx, file)
		require.NoError(t, err)
		all = append(all, rel)
	}
	b, err := trust.Publish(s.op.cluster.View().Trust.Bundle(), all, s.signers(), time.Now())
	require.NoError(t, err)
	require.NoError(t, s.op.cluster.Keeper.OfferLocal(s.ctx, &join.MetaReply{Trust: b.Encode()}))
	require.NoError(t, s.op.Begin(s.ctx, 1))
	require.Equal(t, all[n-1].Ref(), s.op.cluster.View().Order.Component("app").Active)
	return s, all
}

// Alerting computes the status every few seconds.
func TestStatusDoesNotVisitOldReleases(t *testing.T) {
	t.Parallel()
	s, all := withHistory(t, 30, func(i int) string { return fmt.Sprint(i % 2) })
	sn, lookups := s.op.rolloutSnapshot(), 0
	sn.Release = func(d manifest.Digest) *manifest.Release {
		lookups++
		return s.op.cluster.Releases.Get(d)
	}
	seeds := sn.Status(s.op.machine(sn)).Seeds
	require.Len(t, seeds, 2)
	require.Equal(t, all[29].Ref(), seeds[1].Release.Ref())
	require.Less(t, lookups, 10)

	require.NoError(t, os.RemoveAll(s.op.cluster.Dir.Path("docs", string(join.ReleaseDocument))))
	require.Len(t, s.op.Status().Seeds, 2, "the status does not read release documents again")
}

func TestTheNumberOfCachedImagesIsBounded(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s, all := withHistory(t, 130, func(i int) string { return fmt.Sprint(i) })
	s.op.stop()
	<-s.op.gone
	cfg := s.op.cfg
	cfg.StoreHigh, cfg.StoreLow = Watermark{Permille: 1000}, Watermark{Permille: 1000}
	s.op = s.start(cfg)
	s.wait("a collection", func() bool {
		return slices.ContainsFunc(s.op.Events(0), func(e Event) bool { return e.Kind == "store" })
	})
	stored, err := s.op.Stored()
	require.NoError(t, err)
	require.Len(t, stored.Images, 96)
	require.Nil(t, s.op.images.Cache.At(all[0].Variants[0].Manifest), "the oldest image is removed")
	require.NotNil(t, s.op.images.Cache.At(all[129].Variants[0].Manifest))
}

// A component may keep one release while another component gets more than a thousand.
func TestDocumentsOfAnOldActiveReleaseAreNotEvicted(t *testing.T) {
	t.Parallel()
	s, all := withHistory(t, 2, func(i int) string { return fmt.Sprint(i) })
	_, err := s.op.Collect(s.ctx, false)
	require.NoError(t, err)
	documents := func(r *manifest.Release) map[join.DocumentKind]manifest.Digest {
		return map[join.DocumentKind]manifest.Digest{
			join.ReleaseDocument: r.Digest(), join.ManifestDocument: r.Variants[0].Manifest, join.ProvenanceDocument: r.Provenance,
		}
	}
	longAgo := time.Now().AddDate(-3, 0, 0)
	for _, rel := range all {
		for kind, d := range documents(rel) {
			require.NoError(t, os.Chtimes(s.op.cluster.Dir.Path("docs", string(kind), d.String()), longAgo, longAgo))
		}
	}
	for kind := range documents(all[0]) {
		for i := range 1024 {
			data := fmt.Append(nil, i)
			require.NoError(t, os.WriteFile(s.op.cluster.Dir.Path("docs", string(kind), manifest.Sum(data).String()), data, 0o600))
		}
	}
	file := filepath.Join(s.dir, "maps.star")
	s.buildOf("maps", "1.0.0", file)
	_, err = s.op.Import(s.ctx, file)
	require.NoError(t, err)

	for kind, d := range documents(all[0]) {
		_, err := s.op.cluster.Docs.Get(kind, d)
		require.ErrorIs(t, err, verified.ErrNoDocument, kind)
	}
	export, err := s.op.Export(s.ctx, "app", "1.1", false)
	require.NoError(t, err)
	require.NoError(t, export.Close())
}

func TestThePinnedReleaseIsKept(t *testing.T) {
	t.Parallel()
	s, _ := withHistory(t, 3, func(i int) string { return fmt.Sprint(i) })
	require.NoError(t, s.op.admin.Do(s.ctx, func(ctx context.Context, v *verified.View) error {
		next := *v.Roster
		next.Members = append(slices.Clone(next.Members), member.Member{
			Index: 1, ID: "r1", Key: envelope.KeyOf(newKey(t)), JoinedAt: 1, Labels: map[string]string{member.PinLabel("app"): member.Pin{Version: "1.0"}.Label()},
		})
		return s.op.admin.SignRoster(ctx, v, &next)
	}))
	require.Equal(t, "pinned on r1", s.op.Releases().Releases[0].InUse)
	collected, err := s.op.Collect(s.ctx, false)
	require.NoError(t, err)
	require.Len(t, collected.Removed, 1)
	require.Equal(t, []string{"app 1.1 all"}, collected.Removed[0].Releases)
}
