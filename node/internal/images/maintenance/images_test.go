package maintenance

import (
	"context"
	"crypto/ed25519"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

// imageBytes is the size of each image of a rig.
const imageBytes = 1000

var signers = trust.Signers{Owner: []ed25519.PrivateKey{clustertest.Key(1)}, Operator: []ed25519.PrivateKey{clustertest.Key(1)}}

// A rig is a ready node that has imported releases of app.
type rig struct {
	*Images
	t        *testing.T
	releases map[int]*manifest.Release // by version, which equals the counter
}

// newRig imports the releases 1 to n, in that order. Release n is active.
func newRig(t *testing.T, n int) *rig {
	c := clustertest.State(t, clustertest.View(1, nil))
	c.MarkLoaded()
	c.MarkReady()
	dir := c.Dir.Path("images")
	cache := inventory.New(dir, c.Docs, 0, func(join.DocumentKind, manifest.Digest) bool { return true }, clustertest.Log)
	cache.Hold = func(artifacts.Store) func() { return func() {} }
	t.Cleanup(func() { require.NoError(t, errors.Join(cache.Close(), store.Remove(dir))) })
	r := &rig{&Images{
		Cluster: c, Cache: cache, Plans: &plans.Tracker{Cluster: c}, Programs: &programs.Set{Cluster: c}, History: clustertest.History(t), Log: clustertest.Log,
	}, t, map[int]*manifest.Release{}}
	for version := 1; version <= n; version++ {
		_, err := r.Import(t.Context(), r.build(version, byte(version)))
		require.NoError(t, err)
		imported := time.Unix(1e9+int64(version), 0)
		require.NoError(t, os.Chtimes(c.Dir.Path("images", r.image(version).String()+".pooled"), imported, imported))
	}
	r.run(r.releases[n].Ref(), manifest.Ref{})
	return r
}

// build returns the .star file of a release. Equal seeds give equal images.
func (r *rig) build(version int, seed byte) (path string) {
	dir, path, data := r.t.TempDir(), filepath.Join(r.t.TempDir(), "app.star"), make([]byte, imageBytes)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data)
	require.NoError(r.t, os.WriteFile(filepath.Join(dir, "data"), data, 0o644))
	spec := bundle.Spec{Component: "app", Version: strconv.Itoa(version), Counter: uint64(version), Plain: true, Variants: []bundle.VariantSpec{{Name: "all", Path: dir}}}
	rel, err := bundle.Build(r.t.Context(), spec, clustertest.Key(1), path, nil)
	require.NoError(r.t, err)
	r.releases[version] = rel
	return path
}

func (r *rig) image(version int) manifest.Digest { return r.releases[version].Variants[0].Manifest }

// run sets the active and the previous release.
func (r *rig) run(active, previous manifest.Ref) {
	r.Cluster.Keeper.SetView(*clustertest.View(1, func(o *order.Order) {
		o.Components = []order.Component{{Name: "app", Active: active, Previous: previous}}
	}))
}

// list gives the node trust metadata in which the owner has signed all releases and then removed some.
func (r *rig) list(removed ...int) *trust.Set {
	public := []envelope.Key{envelope.KeyOf(clustertest.Key(1))}
	b, err := trust.Init(public, 1, public, signers, time.Now())
	require.NoError(r.t, err)
	for version := 1; version <= len(r.releases); version++ {
		b, err = trust.Publish(b, []*manifest.Release{r.releases[version]}, signers, time.Now())
		require.NoError(r.t, err)
	}
	for _, version := range removed {
		b, err = trust.Replace(b, []trust.Listed{trust.Listing(r.releases[version])}, nil, signers, time.Now())
		require.NoError(r.t, err)
	}
	v := *r.Cluster.View()
	v.Root = manifest.Sum(b.Roots[0])
	v.Trust, err = trust.Open(v.Root, b, nil, time.Time{})
	require.NoError(r.t, err)
	r.Cluster.Keeper.SetView(v)
	return v.Trust
}

// collectOnce runs the periodic collection for one interval. Call it in a synctest bubble.
func (r *rig) collectOnce() {
	ctx, cancel := context.WithTimeout(r.t.Context(), r.Cluster.Timing.Pull*3/2)
	defer cancel()
	require.NoError(r.t, r.CollectPeriodically(ctx))
}

// stored returns the versions whose images are complete.
func (r *rig) stored() (versions []int) {
	for version := 1; version <= len(r.releases); version++ {
		if r.Cache.Complete(r.image(version)) {
			versions = append(versions, version)
		}
	}
	return versions
}

func TestCollectKeepsNeededImages(t *testing.T) {
	r := newRig(t, 5)
	collect := func(dryRun bool) (removed int) {
		out, err := r.Collect(t.Context(), dryRun)
		require.NoError(t, err)
		return len(out.Removed)
	}
	r.run(r.releases[4].Ref(), r.releases[3].Ref())
	done := r.Cache.Refs.Hold(r.image(2))
	require.Equal(t, 1, collect(true))
	require.Equal(t, []int{1, 2, 3, 4, 5}, r.stored())
	require.Equal(t, 1, collect(false))
	require.Equal(t, []int{2, 3, 4, 5}, r.stored())
	done()
	require.Equal(t, 1, collect(false))
	require.Equal(t, []int{3, 4, 5}, r.stored())
}

func TestCollectKeepsAnImageWhoseExportStartsMeanwhile(t *testing.T) {
	r := newRig(t, 1)
	out, err := r.collect(t.Context(), false, func(_ listing, s *model.StoredImage, _ int64) bool {
		t.Cleanup(r.Cache.Refs.Hold(s.Image))
		return true
	})
	require.NoError(t, err)
	require.Empty(t, out.Removed)
	require.Equal(t, []int{1}, r.stored())
}

func TestCollectKeepsUnknownImagesWhileAReleaseDocumentIsMissing(t *testing.T) {
	r := newRig(t, 1)
	b, err := bundle.Open(r.build(2, 2))
	require.NoError(t, err)
	img, err := b.Image(r.image(2))
	require.NoError(t, err)
	require.NoError(t, r.Cache.Import(t.Context(), img, func(int64) {}))
	require.NoError(t, b.Close())

	r.run(r.releases[2].Ref(), r.releases[1].Ref())
	_, err = r.Collect(t.Context(), false)
	require.NoError(t, err)
	require.Equal(t, []int{1, 2}, r.stored())
	r.run(r.releases[1].Ref(), manifest.Ref{})
	_, err = r.Collect(t.Context(), false)
	require.NoError(t, err)
	require.Equal(t, []int{1}, r.stored())
}

func TestRemoveReleaseKeepsImagesInUse(t *testing.T) {
	r := newRig(t, 5)
	_, err := r.Import(t.Context(), r.build(6, 3))
	require.NoError(t, err)
	r.run(r.releases[3].Ref(), r.releases[2].Ref())
	defer r.Cache.Refs.Hold(r.image(4))()
	for version, want := range map[string]error{
		"2": nodeerr.ErrNeeded,  // previous
		"3": nodeerr.ErrNeeded,  // active
		"4": nodeerr.ErrNoImage, // being exported
		"5": nil,
		"6": nodeerr.ErrNoImage, // shares its image with the active release
		"7": nodeerr.ErrNoRelease,
	} {
		_, err := r.RemoveRelease(t.Context(), "app", version)
		require.ErrorIs(t, err, want, version)
	}
	require.Equal(t, []int{1, 2, 3, 4, 6}, r.stored())
}

// Release 4 is active, and release 1 is the previous one.
func TestPeriodicCollection(t *testing.T) {
	images := func(n int64) model.Watermark { return model.Watermark{Bytes: n * imageBytes} }
	for name, c := range map[string]struct {
		high, low      model.Watermark
		obsolete, want []int
	}{
		"no limit":                {obsolete: []int{2}, want: []int{1, 2, 3, 4}},
		"at the high watermark":   {high: images(4), low: images(1), want: []int{1, 2, 3, 4}},
		"oldest unneeded first":   {high: images(3), low: images(3), want: []int{1, 3, 4}},
		"needed images never":     {high: images(3), low: images(1), want: []int{1, 4}},
		"obsolete, unless needed": {high: images(4), low: images(1), obsolete: []int{1, 3}, want: []int{1, 2, 4}},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, 4)
			r.run(r.releases[4].Ref(), r.releases[1].Ref())
			r.list(c.obsolete...)
			r.StoreHigh, r.StoreLow = c.high, c.low
			r.collectOnce()
			require.Equal(t, c.want, r.stored(), name)
		})
	}
}

func TestNumberOfCachedImagesIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1)
		for i := range maxCached {
			require.NoError(t, os.WriteFile(r.Cluster.Dir.Path("images", manifest.Digest{1, byte(i)}.String()+".pooled"), nil, 0o600))
		}
		r.StoreHigh = model.Watermark{Bytes: 1 << 30}
		r.collectOnce()
		all, err := r.Stored()
		require.NoError(t, err)
		require.Len(t, all.Images, lowCached)
		require.Equal(t, []int{1}, r.stored())
	})
}

func TestNothingIsRemovedBeforeTheNodeIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2)
		r.Cluster, r.StoreHigh = clustertest.State(t, r.Cluster.View()), model.Watermark{Bytes: 1}
		r.collectOnce()
		_, collect := r.Collect(t.Context(), false)
		_, remove := r.RemoveRelease(t.Context(), "app", "1")
		_, verify := r.VerifyStore(t.Context())
		for _, err := range []error{collect, remove, verify} {
			require.ErrorIs(t, err, nodeerr.ErrNotReady)
		}
		require.Equal(t, []int{1, 2}, r.stored())
	})
}

func TestOperatorRefusesMetadataThatOmitsAReleaseInUse(t *testing.T) {
	r := newRig(t, 3)
	r.run(r.releases[3].Ref(), r.releases[2].Ref())
	current := r.list().Bundle()
	check := func(removed int) error {
		b, err := trust.Replace(current, []trust.Listed{trust.Listing(r.releases[removed])}, nil, signers, time.Now())
		require.NoError(t, err)
		return r.checkRemovals(r.releases[3], b.Encode())
	}
	require.NoError(t, check(2), "a robot follows the owner's signature")
	r.Cluster.OperatorNode = true
	require.NoError(t, check(1))
	require.ErrorContains(t, check(2), "it omits app 2, which is in use (rollback target)")
}

func TestANodeWithoutTrustMetadataKnowsNoRemovals(t *testing.T) {
	r := newRig(t, 1)
	require.Nil(t, r.Cluster.View().Trust)
	require.NoError(t, r.checkRemovals(r.releases[1], nil))
	r.Cluster = clustertest.State(t, r.Cluster.View()) // not ready
	require.NoError(t, r.checkRemovals(r.releases[1], nil))
}

func TestDocumentsOfServedAndNeededReleasesAreProtected(t *testing.T) {
	r := newRig(t, 3)
	for _, version := range []int{1, 3} {
		require.NoError(t, r.Cache.Remove(r.image(version)))
	}
	for _, kind := range []join.DocumentKind{join.ManifestDocument, join.ReleaseDocument, join.ProvenanceDocument} {
		inUse := r.DocumentsInUse(kind)
		for version, rel := range r.releases {
			for _, d := range []manifest.Digest{r.image(version), rel.Digest(), rel.Provenance} {
				require.Equal(t, version != 1, inUse[d], "release %d", version)
			}
		}
	}
}

func TestImportRefusesARemovedReleaseAndAFullDisk(t *testing.T) {
	r := newRig(t, 2)
	path := r.build(1, 1)
	require.NoError(t, bundle.SetMetadata(path, r.list(1).Bundle().Encode()))
	_, err := r.Import(t.Context(), path)
	require.ErrorContains(t, err, "has been removed from the list")

	r.Cache = inventory.New(t.TempDir(), r.Cluster.Docs, 1<<62, nil, r.Log)
	_, err = r.Import(t.Context(), r.build(3, 3))
	require.ErrorIs(t, err, store.ErrFull)
	require.Nil(t, r.Cluster.Releases.Get(r.releases[3].Digest()))
}

// Damage stays known after a restart, whether the image is in the pool or in a tree.
func TestVerifyStoreFindsDamage(t *testing.T) {
	for _, tree := range []bool{false, true} {
		r := newRig(t, 1)
		img := r.Cache.At(r.image(1))
		file := filepath.Join(img.Dir(), img.Manifest().Chunks[0].Digest.String())
		if tree {
			in, err := r.Cache.OpenIncoming(img.Manifest(), img.Digest())
			require.NoError(t, err)
			r.Cache.CopyTo(in.Image)
			require.NoError(t, in.Commit(t.Context()))
			require.NoError(t, in.Close())
			file = filepath.Join(r.Cache.At(r.image(1)).Dir(), "data")
		}
		verify := func(ok bool, damaged, missing int) {
			t.Helper()
			out, err := r.VerifyStore(t.Context())
			require.NoError(t, err)
			require.Len(t, out.Images, 1)
			require.Equal(t, []any{ok, damaged, missing}, []any{out.OK, out.Images[0].Damaged, out.Images[0].Missing}, "tree: %t", tree)
		}
		verify(true, 0, 0)
		require.NoError(t, os.Chmod(file, 0o600))
		require.NoError(t, os.WriteFile(file, make([]byte, imageBytes), 0o600))
		verify(false, 1, 0)
		require.NoError(t, r.Cache.Close())
		verify(false, 0, 0) // not served
		require.NoError(t, r.Cache.Resume(t.Context()))
		require.Empty(t, r.stored())
		verify(false, 0, 1)
	}
}

// addApp gives the node the component app, with the given update record.
func (r *rig) addApp(rec update.Record) *component.Runner {
	slots, env := r.t.TempDir(), component.Env{Dir: r.t.TempDir(), Cache: r.Cache, Releases: r.Cluster.Releases, Log: r.Log}
	require.NoError(r.t, recordfile.New(filepath.Join(env.Dir, "record"), "app").Save(rec))
	app, err := component.New(component.Config{Name: "app", Installer: installtest.New(slots, nil)}, env, component.Node{})
	require.NoError(r.t, err)
	r.t.Cleanup(func() { require.NoError(r.t, errors.Join(app.Close(), store.Remove(slots))) })
	r.Programs.Configured = []*component.Runner{app}
	return app
}

func TestVerifyStoreChecksSlots(t *testing.T) {
	r := newRig(t, 1)
	app := r.addApp(update.NewRecord("app"))
	verify := func() *model.StoreCheck {
		out, err := r.VerifyStore(t.Context())
		require.NoError(t, err)
		return out
	}
	img, err := app.Images().Open(update.B, r.Cache.At(r.image(1)).Manifest())
	require.NoError(t, err)
	require.True(t, verify().OK, "an unfinished download is not damaged")

	r.Cache.CopyTo(img)
	require.NoError(t, img.Seal(t.Context()))
	require.True(t, verify().OK)
	require.NoError(t, os.Chmod(filepath.Join(img.Dir(), "data"), 0o755))
	out := verify()
	require.False(t, out.OK)
	require.Equal(t, []string{"data"}, out.Images[1].Modified)
}

// An installed slot that has lost its seal must not be mistaken for an unfinished download.
func TestVerifyStoreChecksAnInstalledSlotWithoutItsSeal(t *testing.T) {
	r, rec := newRig(t, 1), update.NewRecord("app")
	rec.Slots[update.B] = update.SlotRecord{Release: r.releases[1].Ref(), Manifest: r.image(1), State: update.Whole}
	img, err := r.addApp(rec).Images().Open(update.B, r.Cache.At(r.image(1)).Manifest())
	require.NoError(t, err)
	require.False(t, img.Sealed())
	out, err := r.VerifyStore(t.Context())
	require.NoError(t, err)
	require.False(t, out.OK)
	require.Equal(t, 1, out.Images[1].Missing)
}
