package releasecmd

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/node/operator"
)

// starOf builds a release of some files into a .star file and opens it.
func starOf(t *testing.T, version string, files map[string][]byte) *comparedRelease {
	dir := t.TempDir()
	for name, data := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o644))
	}
	star := filepath.Join(t.TempDir(), version+".star")
	_, err := bundle.Build(t.Context(), bundle.Spec{
		Component: "app", Version: version, Counter: 1, Variants: []bundle.VariantSpec{{Name: "all", Path: dir}},
	}, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), star, nil)
	require.NoError(t, err)
	s, err := openCompared(t.Context(), &cli.Env{}, star, "app")
	require.NoError(t, err)
	t.Cleanup(s.close)
	return s
}

// random returns n incompressible bytes.
func random(seed uint64, n int) []byte {
	r, b := rand.New(rand.NewPCG(seed, 0)), make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// The diff lists a robot's download by file and with the reason, as a result and as text.
func TestDiffOfTwoFiles(t *testing.T) {
	nav, map1 := random(1, 1<<20), random(2, 700<<10)
	moved := bytes.Clone(nav)
	for i := 0; i+4 < len(moved); i += 80 { // simulate a relinked program
		binary.LittleEndian.PutUint32(moved[i:], binary.LittleEndian.Uint32(moved[i:])+0x1a40)
	}
	packed := append([]byte("\x1f\x8b"), random(3, 200<<10)...)
	old := starOf(t, "1.4.2", map[string][]byte{"bin/nav": nav, "map": map1})
	fresh := starOf(t, "1.5.0", map[string][]byte{"bin/nav": moved, "map": map1, "model.gz": packed})
	d, err := diff(t.Context(), old, fresh, nil)
	require.NoError(t, err)
	require.Len(t, d.Variants, 1)
	v := d.Variants[0]
	require.Equal(t, v.Bytes, v.Copied+v.Missing)
	require.Greater(t, v.Copied, int64(300<<10), "most of the map is there already")
	require.Greater(t, v.Wire, int64(1200<<10))
	require.Less(t, v.Fetch, int64(300<<10), "the pack makes the program; the model must come whole")
	require.Equal(t, "bin/nav", v.Files[0].Path)
	require.Equal(t, "changed", v.Files[0].Why)

	var out bytes.Buffer
	c := &cli.Env{Out: &out}
	printDiff(c, d)
	require.Regexp(t, `^1\.4\.2 → 1\.5\.0: image size 1\.9 MiB, of which \d+\.\d KiB is already on the robot
  new data: 1\.\d MiB; download without a delta pack: 1\.\d MiB
  download with a delta pack: 2\d\d\.\d KiB \(1\d\.\d% of the image\)
  FILE +SIZE +NEW DATA +CHANGE
  bin/nav +1\.0 MiB +1\.0 MiB +changed
  model\.gz +200\.0 KiB +200\.0 KiB +new; compressed \(gzip\), so any change downloads the whole file: ship it uncompressed
$`, out.String())

	same, err := diff(t.Context(), old, starOf(t, "1.4.3", map[string][]byte{"bin/nav": nav, "map": map1}), nil)
	require.NoError(t, err)
	require.Zero(t, same.Variants[0].Fetch)
	out.Reset()
	printDiff(c, same)
	require.Contains(t, out.String(), "nothing to download")
}

func TestDiffOmitsFilesThatOnlyShareAChunk(t *testing.T) {
	files := map[string][]byte{"grown": []byte("1"), "same-size": []byte("1")}
	for i := range 2 * diffFiles {
		files[fmt.Sprint("neighbour", i)] = random(uint64(i), 100)
	}
	old := starOf(t, "1.0", files)
	files["grown"], files["same-size"] = []byte("123"), []byte("2")
	fresh := starOf(t, "1.1", files)
	d, err := diff(t.Context(), old, fresh, nil)
	require.NoError(t, err)
	require.Equal(t, []diffFile{{"grown", 3, 3, "changed"}, {"same-size", 1, 1, "changed"}}, d.Variants[0].Files)
	require.Zero(t, d.Variants[0].More)

	from, err := old.manifest(t.Context(), old.rel.Variants[0].Manifest)
	require.NoError(t, err)
	to, err := fresh.manifest(t.Context(), fresh.rel.Variants[0].Manifest)
	require.NoError(t, err)
	v, err := compare(t.Context(), "all", from, to, &comparedRelease{agent: &operator.Operator{}}, fresh)
	require.NoError(t, err)
	require.Equal(t, "grown", v.Files[0].Path)
	require.Contains(t, v.Files[1].Why, "possibly changed", "the old image is not stored")
}

func TestVerifyAndShowWarnAboutAThinFile(t *testing.T) {
	dir, star := t.TempDir(), filepath.Join(t.TempDir(), "1.0.star")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "data"), []byte("content"), 0o644))
	pool := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(pool, manifest.Sum([]byte("content")).String()), []byte("content"), 0o644))
	for _, thin := range []bool{false, true} {
		spec := bundle.Spec{Component: "app", Version: "1.0", Counter: 1, Variants: []bundle.VariantSpec{{Name: "all", Path: dir}}}
		spec.Cache = &bundle.Cache{Pool: pool, Indexes: t.TempDir(), Has: func(manifest.Chunk) bool { return thin }}
		_, err := bundle.Build(t.Context(), spec, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), star, nil)
		require.NoError(t, err)
		b, err := bundle.Open(star)
		require.NoError(t, err)
		var verified, shown bytes.Buffer
		require.NoError(t, reportVerified(&cli.Env{Out: &verified}, star, b, nil, &buildverify.Demand{}))
		require.NoError(t, b.Close())
		require.NoError(t, showFile(&cli.Env{Out: &shown}, star, false))
		require.Equal(t, thin, strings.Contains(verified.String(), "the file is thin"))
		require.Equal(t, thin, strings.Contains(shown.String(), "the file is thin"))
	}
}
