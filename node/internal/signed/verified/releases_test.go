package verified

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/join"
)

// releaseOf returns a release of "app" that requires one of the versions in from.
func releaseOf(version string, counter uint64, from ...string) *manifest.Release {
	return &manifest.Release{Format: manifest.PlainReleaseFormat, Component: "app", Version: version, Counter: counter, From: from, Variants: []manifest.Variant{
		{Name: "all", Match: map[string]string{}, Manifest: manifest.Sum([]byte(version)), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
	}}
}

// viewListing returns a view whose trust metadata lists the releases.
func viewListing(t *testing.T, releases ...*manifest.Release) *View {
	l := newLaptop(t)
	b, err := trust.Publish(l.start, releases, l.signers(), time.Now())
	require.NoError(t, err)
	l.adopts(b)
	return l.View()
}

func storing(t *testing.T, releases ...*manifest.Release) *Releases {
	d := NewDocuments(t.TempDir())
	for _, r := range releases {
		mustPut(t, d, join.ReleaseDocument, r.Encode())
	}
	return NewReleases(d)
}

// A robot may install a release on the upgrade path, so only signed documents may define the path.
func TestUpgradePathsFollowOnlySignedReleases(t *testing.T) {
	type releases = []*manifest.Release
	first, second, third := releaseOf("1.1", 1), releaseOf("1.2", 2, "1.1"), releaseOf("1.3", 3, "0.9", "1.2")
	left, right := releaseOf("2.1", 4, "2.2"), releaseOf("2.2", 5, "2.1")
	forged := releaseOf("1.3", 3, "1.1")
	signed := viewListing(t, first, second, third, left, right)
	blocked := *signed
	blocked.Order = signed.Order.WithBlocked([]manifest.Digest{second.Digest()})

	for name, tt := range map[string]struct {
		view                 *View
		active               *manifest.Release
		stored, path, wanted releases
	}{
		"complete":          {signed, third, releases{first, second, third}, releases{second, first}, nil},
		"missing document":  {signed, third, releases{third}, releases{second}, releases{second}},
		"unsigned document": {signed, forged, releases{first, forged}, nil, nil},
		"blocked step":      {&blocked, third, releases{first, second, third}, nil, nil},
		"no trust metadata": {&View{Order: &order.Order{}}, third, releases{first, second, third}, nil, nil},
		"cycle":             {signed, right, releases{left, right}, releases{left, right}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var path, wanted []manifest.Digest
			want := func(_ join.DocumentKind, d manifest.Digest) bool {
				wanted = append(wanted, d)
				return true
			}
			r := storing(t, tt.stored...)
			for d := range r.Intermediates(tt.view, tt.active.Ref(), want) {
				path = append(path, d)
				require.Less(t, len(path), 10)
			}
			has := func(r *manifest.Release, d manifest.Digest) bool { return r.Digest() == d }
			require.True(t, slices.EqualFunc(tt.path, path, has), "path %v", path)
			require.True(t, slices.EqualFunc(tt.wanted, wanted, has), "requested %v", wanted)
			for _, step := range (releases{first, second, third}) {
				require.Equal(t, slices.Contains(tt.path, step), r.Intermediate(tt.view, tt.active.Ref(), step.Digest(), want), step.Version)
			}
		})
	}
}

func TestANameRefersToTheSignedRelease(t *testing.T) {
	signed, rebuilt, later, other := releaseOf("1.1", 1), releaseOf("1.1", 2), releaseOf("1.2", 3), releaseOf("1.1", 4)
	other.Component = "maps"
	v, r := viewListing(t, signed), storing(t, signed, rebuilt, later, other)
	require.Equal(t, signed, r.Named(v, "app", "1.1"))
	require.Equal(t, later, r.Named(v, "app", "1.2"))
	require.Nil(t, r.Named(v, "app", "1.3"))
	require.Equal(t, rebuilt, r.Named(nil, "app", "1.1"))
	require.Equal(t, rebuilt, r.Named(&View{}, "app", "1.1"))
	require.Equal(t, rebuilt, storing(t, rebuilt).Named(v, "app", "1.1"))
}

func TestDamagedReleasesAreNotProvided(t *testing.T) {
	rel, other := releaseOf("1.1", 1), releaseOf("1.2", 2)
	r := storing(t, rel)
	require.NoError(t, os.WriteFile(r.docs.file(join.ReleaseDocument, rel.Digest()), other.Encode(), 0o600))
	malformed := mustPut(t, r.docs, join.ReleaseDocument, []byte("not a release"))
	for _, d := range []manifest.Digest{rel.Digest(), other.Digest(), malformed} {
		require.Nil(t, r.Get(d))
	}
	require.Empty(t, r.WithImage(other.Variants[0].Manifest))
}

// An image without a release may be deleted, so the index must not keep an incomplete result.
func TestTheIndexOfImagesFollowsTheStore(t *testing.T) {
	rel := releaseOf("1.1", 1)
	rel.Variants = append(rel.Variants, rel.Variants[0])
	rel.Variants[0].Match = map[string]string{"model": "mk1"}
	rel.Variants[1].Name, rel.Variants[1].Match = "mk2", map[string]string{"model": "mk2"}
	image, want := rel.Variants[0].Manifest, []StoredRelease{{rel, rel.Ref()}}
	r := storing(t)
	require.Empty(t, r.WithImage(image))
	file := r.docs.file(join.ReleaseDocument, mustPut(t, r.docs, join.ReleaseDocument, rel.Encode()))
	require.Equal(t, want, r.WithImage(image))

	for _, unreadable := range []string{file, filepath.Dir(file)} {
		r, saved := NewReleases(r.docs), filepath.Join(t.TempDir(), "saved")
		require.NoError(t, os.Rename(unreadable, saved))
		require.NoError(t, os.Symlink(unreadable, unreadable))
		require.Empty(t, r.WithImage(image))
		require.NoError(t, os.Remove(unreadable))
		require.NoError(t, os.Rename(saved, unreadable))
		require.Equal(t, want, r.WithImage(image), unreadable)
	}
}

func TestOnlyAWithdrawnReleaseIsWithdrawn(t *testing.T) {
	l := newLaptop(t)
	l.adopts(l.changes(l.View().Trust.Withdrawal([]trust.Listed{{Component: "app", Ref: appRelease(1)}}, false)))
	require.True(t, l.View().Withdrawn(appRelease(1).Digest))
	require.False(t, l.View().Withdrawn(appRelease(2).Digest))
	require.False(t, new(View).Withdrawn(appRelease(1).Digest))
}
