package inventory

import (
	"crypto/ed25519"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

var (
	operatorKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	signers     = trust.Signers{Owner: []ed25519.PrivateKey{operatorKey}, Operator: []ed25519.PrivateKey{operatorKey}}
)

// moreThanAnyDisk is a reserve that leaves no disk space for images.
const moreThanAnyDisk = 1 << 62

// A rig is a cache with the slots of one component.
type rig struct {
	*Cache
	t     *testing.T
	slots *Slots
}

// newRig returns an empty rig that stores its images below dir.
func newRig(t *testing.T, dir string, reserve int64) *rig {
	dir = filepath.Join(dir, "node")
	require.NoError(t, os.Mkdir(dir, 0o700))
	c := New(filepath.Join(dir, "images"), verified.NewDocuments(t.TempDir()), reserve,
		func(join.DocumentKind, manifest.Digest) bool { return true }, slog.New(slog.DiscardHandler))
	c.Hold = func(artifacts.Store) func() { return func() {} }
	r := &rig{c, t, c.Slots(func(s update.Slot) string { return filepath.Join(dir, s.String()) }, dir)}
	t.Cleanup(func() {
		require.NoError(t, r.slots.Close())
		require.NoError(t, c.Close())
		require.NoError(t, store.Remove(dir))
	})
	return r
}

// A sample is a release of app whose only image has the file "data".
type sample struct {
	*bundle.Image
	file   *bundle.Bundle
	m      *manifest.Manifest
	digest manifest.Digest
}

// noise returns incompressible data for several chunks.
func noise(seed byte) []byte {
	data := make([]byte, 300<<10)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data)
	return data
}

func newSample(t *testing.T, version string, data []byte) sample {
	dir, path := t.TempDir(), filepath.Join(t.TempDir(), "app.star")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "data"), data, 0o644))
	spec := bundle.Spec{Component: "app", Version: version, Counter: 1, Plain: true, Variants: []bundle.VariantSpec{{Name: "all", Path: dir}}}
	rel, err := bundle.Build(t.Context(), spec, operatorKey, path, nil)
	require.NoError(t, err)
	b := openBundle(t, path)
	img, err := b.Image(rel.Variants[0].Manifest)
	require.NoError(t, err)
	return sample{img, b, img.Manifest(), rel.Variants[0].Manifest}
}

func openBundle(t *testing.T, path string) *bundle.Bundle {
	b, err := bundle.Open(path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	return b
}

// fill writes the chunks of s to img, starting with the chunk first.
func (s sample) fill(t *testing.T, img *store.Image, first int) {
	for n := first; n < len(s.m.Chunks); n++ {
		data, err := s.ReadChunk(n, nil)
		require.NoError(t, err)
		require.NoError(t, img.WriteChunk(n, data))
	}
}

// add imports an image.
func (r *rig) add(from bundle.Held) error { return r.Import(r.t.Context(), from, func(int64) {}) }

// download starts the download of s and writes all chunks, but does not commit it.
func (r *rig) download(s sample) *Incoming {
	_, err := r.docs.Put(join.ManifestDocument, s.m.Encode())
	require.NoError(r.t, err)
	in, err := r.OpenIncoming(s.m, s.digest)
	require.NoError(r.t, err)
	r.t.Cleanup(func() { require.NoError(r.t, in.Close()) })
	s.fill(r.t, in.Image, 0)
	return in
}

// install writes s to a slot and seals it.
func (r *rig) install(slot update.Slot, s sample) *store.Image {
	img, err := r.slots.Open(slot, s.m)
	require.NoError(r.t, err)
	s.fill(r.t, img, 0)
	require.NoError(r.t, img.Seal(r.t.Context()))
	return img
}

// read returns the contents of the stored image of s.
func (r *rig) read(s sample) ([]byte, error) { return r.ReadFile(s.digest, "data", 1<<20) }

// chunkFile returns the file in the pool that holds the first chunk of s.
func (r *rig) chunkFile(s sample) string {
	return filepath.Join(string(r.pool()), s.m.Chunks[0].Digest.String())
}

// damage changes the first byte of a file.
func damage(t *testing.T, path string) {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	data[0]++
	require.NoError(t, os.Chmod(path, 0o600))
	require.NoError(t, os.WriteFile(path, data, 0o600))
}

// An interrupted image cannot be read from the chunk at onwards.
type interrupted struct {
	sample
	at int
}

func (i interrupted) ReadChunk(n int, buf []byte) ([]byte, error) {
	if n >= i.at {
		return nil, fs.ErrClosed
	}
	return i.sample.ReadChunk(n, buf)
}

// signedView returns a view whose trust metadata lists the given releases.
func signedView(t *testing.T, releases ...*manifest.Release) *verified.View {
	keys := []envelope.Key{envelope.KeyOf(operatorKey)}
	b, err := trust.Init(keys, 1, keys, signers, time.Now())
	require.NoError(t, err)
	if len(releases) > 0 {
		b, err = trust.Publish(b, releases, signers, time.Now())
		require.NoError(t, err)
	}
	set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)
	return &verified.View{Root: set.Root(), Trust: set, Learnt: time.Now()}
}
