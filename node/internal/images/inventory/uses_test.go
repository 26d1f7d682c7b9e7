package inventory

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// The fallbacks of both the active release and the rollout's target are kept.
func TestFallbacksAreNeeded(t *testing.T) {
	docs := verified.NewDocuments(t.TempDir())
	known := verified.NewReleases(docs)
	c := New(t.TempDir(), docs, 0, func(join.DocumentKind, manifest.Digest) bool { return true }, slog.New(slog.DiscardHandler))
	put := func(r *manifest.Release) manifest.Ref {
		r.Format, r.Component, r.Provenance = manifest.ReleaseFormat, "app", manifest.Sum(nil)
		r.Variants = []manifest.Variant{{Name: "all", Driver: "dirslot", Manifest: manifest.Sum([]byte(r.Version)), ManifestBytes: 1, Bytes: 1}}
		require.NoError(t, r.Check())
		_, err := docs.Put(join.ReleaseDocument, r.Encode())
		require.NoError(t, err)
		return r.Ref()
	}
	lone, old, older := &manifest.Release{Version: "0", Counter: 1}, &manifest.Release{Version: "1", Counter: 2}, &manifest.Release{Version: "2", Counter: 3}
	put(lone)
	active := put(&manifest.Release{Version: "3", Counter: 4, Fallbacks: []manifest.Ref{put(old)}})
	next := put(&manifest.Release{Version: "4", Counter: 5, Fallbacks: []manifest.Ref{put(older)}})
	v := &verified.View{Order: &order.Order{
		Components: []order.Component{{Name: "app", Active: active}},
		Rollout:    &order.Rollout{Component: "app", Release: next},
	}}
	require.Equal(t, "fallback of the active release", c.Needs(v, known, nil).Of("app", old.Ref()).Reason)
	require.Equal(t, "fallback of the release being rolled out", c.Needs(v, known, nil).Of("app", older.Ref()).Reason)
	require.Empty(t, c.Needs(v, known, nil).Of("app", lone.Ref()).Reason)
	v.Order.Rollout.Status = order.Aborted
	require.Empty(t, c.Needs(v, known, nil).Of("app", older.Ref()).Reason)
}
