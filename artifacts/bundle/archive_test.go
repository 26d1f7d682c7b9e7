package bundle_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A named is a tar entry. A path that ends in "/" is a directory. A body of "->x" is a symbolic
// link, "=>x" a hard link, and "dev" a device.
type named struct {
	path, body string
	mode       int64 // for files; zero means 0o644
}

func packTar(t testing.TB, names ...named) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for i, n := range names {
		h := &tar.Header{Name: n.path, Mode: n.mode, Size: int64(len(n.body)), Typeflag: tar.TypeReg, ModTime: time.Unix(int64(i), 0), Uid: 1000}
		if h.Mode == 0 {
			h.Mode = 0o644
		}
		switch {
		case n.path[len(n.path)-1] == '/':
			h.Typeflag, h.Mode, h.Size = tar.TypeDir, 0o700, 0
		case n.body == "dev":
			h.Typeflag, h.Size = tar.TypeChar, 0
		case len(n.body) > 2 && n.body[:2] == "->":
			h.Typeflag, h.Linkname, h.Size = tar.TypeSymlink, n.body[2:], 0
		case len(n.body) > 2 && n.body[:2] == "=>":
			h.Typeflag, h.Linkname, h.Size = tar.TypeLink, n.body[2:], 0
		}
		require.NoError(t, w.WriteHeader(h))
		if h.Size > 0 {
			_, err := w.Write([]byte(n.body))
			require.NoError(t, err)
		}
	}
	require.NoError(t, w.Close())
	return b.Bytes()
}

func gzipped(t testing.TB, data []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(data)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.Bytes()
}

func zipped(t testing.TB, data []byte) []byte {
	w, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	return w.EncodeAll(data, nil)
}

func writeFile(t testing.TB, name string, data []byte) string {
	p := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(p, data, 0o644))
	return p
}

// imageOf returns the image that Build makes from path, in a variant for all robots.
func imageOf(t testing.TB, path string) (*manifest.Manifest, error) {
	out := filepath.Join(t.TempDir(), "x.star")
	s := bundle.Spec{Component: "nav", Version: "1", Counter: 1, Variants: []bundle.VariantSpec{{Name: "all", Path: path}}}
	r, err := bundle.Build(t.Context(), s, builder, out, nil)
	if err != nil {
		return nil, err
	}
	b, err := bundle.Open(out)
	require.NoError(t, err)
	defer b.Close()
	return b.Manifest(r.Variants[0].Manifest)
}

// appTar returns the tree of app as a tar file.
func appTar(t testing.TB) []byte {
	return packTar(t,
		named{"./", "", 0}, named{"./bin/nav", string(noise(1, 300<<10)), 0o750}, named{"bin/latest", "->nav", 0}, named{"empty", "", 0},
		named{"share/map.txt.d/", "", 0}, named{"share/map.txt", string(prose(200 << 10)), 0}, named{"lib/libx.so", "->./libx.so.1", 0},
		named{"lib/libx.so.1", "code", 0}, named{"share.txt", "sorts between share and share/map.txt", 0},
	)
}

func TestTarGivesTheSameImageAsItsTree(t *testing.T) {
	unpacked := t.TempDir()
	t.Setenv("TMPDIR", unpacked)
	want, err := bundle.BuildImage(t.Context(), app(t), nil)
	require.NoError(t, err)
	plain := appTar(t)
	for name, data := range map[string][]byte{"a.tar": plain, "a.tar.gz": gzipped(t, plain), "a.tgz": gzipped(t, plain), "a.tar.zst": zipped(t, plain)} {
		t.Run(name, func(t *testing.T) {
			path := writeFile(t, name, data)
			require.True(t, bundle.IsArchive(path))
			got, err := imageOf(t, path)
			require.NoError(t, err)
			require.Equal(t, want.Entries, got.Entries)
			require.Equal(t, want.Digest(), got.Digest())
		})
	}
	left, err := filepath.Glob(filepath.Join(unpacked, "starling-image-*"))
	require.NoError(t, err)
	require.Empty(t, left, "what was unpacked stays")
	m, err := bundle.BuildImage(t.Context(), writeFile(t, "a.tar", plain), nil)
	require.NoError(t, err)
	require.Equal(t, "a.tar", m.Entries[0].Path)
}

// git archive writes the commit ID into a global header.
func TestGlobalHeaderOfATarIsNotAFile(t *testing.T) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	require.NoError(t, w.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader, Name: "pax_global_header", PAXRecords: map[string]string{"comment": "0123abcd"}}))
	require.NoError(t, w.Flush())
	b.Write(packTar(t, named{"nav", "code", 0o755}))
	m, err := imageOf(t, writeFile(t, "a.tar", b.Bytes()))
	require.NoError(t, err)
	require.Len(t, m.Entries, 1)
	require.Equal(t, "nav", m.Entries[0].Path)
}

func TestTarOfHardLinks(t *testing.T) {
	path := writeFile(t, "a.tar", packTar(t, named{"a", "same", 0o755}, named{"d/b", "=>a", 0}))
	m, err := imageOf(t, path)
	require.NoError(t, err)
	require.Equal(t, []manifest.Entry{
		{Path: "a", Kind: manifest.File, Mode: 0o755, Bytes: 4}, {Path: "d", Kind: manifest.Dir, Mode: 0o755},
		{Path: "d/b", Kind: manifest.File, Mode: 0o755, Bytes: 4},
	}, m.Entries)
}

func TestTarRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		data []byte
		want string
	}{
		"cut":             {appTar(t)[:200<<10], "truncated tar file"},
		"cut between":     {packTar(t, named{"a", "x", 0}, named{"b", "y", 0})[:1024], "the end marker is missing"},
		"cut, zeros":      {packTar(t, named{"a", string(make([]byte, 512)), 0})[:1024], "the end marker is missing"},
		"nothing":         {nil, "the end marker is missing"},
		"packed and cut":  {gzipped(t, appTar(t))[:1<<10], "truncated or corrupt"},
		"within a file":   {packTar(t, named{"run", "x", 0}, named{"run/x", "y", 0}), `has a parent that is not a directory: "run/x" (in a file)`},
		"climbs out":      {packTar(t, named{"../a", "x", 0}), `points outside the archive: "../a"`},
		"link out":        {packTar(t, named{"a", "->../b", 0}), "outside the image"},
		"absolute link":   {packTar(t, named{"a", "->/etc/passwd", 0}), "outside the image"},
		"device":          {packTar(t, named{"a", "dev", 0}), `"a" (device)`},
		"set-id":          {packTar(t, named{"a", "x", 0o4755}), "setuid or setgid"},
		"hard link":       {packTar(t, named{"a", "=>gone", 0}), `points to a file that does not appear earlier in the archive: "a" => gone`},
		"link to itself":  {packTar(t, named{"d/", "", 0}, named{"a", "=>d", 0}), `"a" => d`},
		"empty":           {packTar(t), "is empty"},
		"xz":              {[]byte("\xfd7zXZ\x00 and so on"), "the xz format is not supported"},
		"Docker's first":  {packTar(t, named{"ab/layer.tar", "", 0}, named{"repositories", "{}", 0}), "docker load"},
		"layout of other": {layoutTar(t, "linux/arm64", "linux/amd64"), "linux/amd64, linux/arm64"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := imageOf(t, writeFile(t, "a.tar", c.data))
			require.ErrorContains(t, err, c.want)
		})
	}
}

// layers returns the layers of a small container image. The upper layers delete some files.
func layers(t testing.TB) [][]byte {
	return [][]byte{
		packTar(t, named{"usr/bin/sh", "shell", 0o4755}, named{"bin", "->/usr/bin", 0}, named{"etc/old", "x", 0}, named{"etc/d/a", "a", 0},
			named{"etc/d/b", "b", 0}, named{"dev/null", "dev", 0}, named{"var/run", "->../../run", 0}, named{"opt/app", "1", 0}, named{"gone/x", "x", 0}),
		gzipped(t, packTar(t, named{"etc/.wh.old", "", 0}, named{"etc/d/.wh..wh..opq", "", 0}, named{"etc/d/c", "c", 0}, named{".wh.gone", "", 0},
			named{"bin/nav", "program", 0o755}, named{"bin/nav2", "=>usr/bin/sh", 0})),
		zipped(t, packTar(t, named{"opt/app/", "", 0}, named{"opt/app/run", "2", 0o755})),
	}
}

// A layoutDir is an OCI image layout under construction. It maps paths to contents.
type layoutDir map[string][]byte

func (l layoutDir) blob(data []byte) map[string]any {
	d := manifest.Sum(data).String()
	l["blobs/sha256/"+d] = data
	return map[string]any{"digest": "sha256:" + d, "size": len(data)}
}

func (l layoutDir) image(t testing.TB, platform string, layers [][]byte) map[string]any {
	var list []map[string]any
	for _, x := range layers {
		list = append(list, l.blob(x))
	}
	data, err := json.Marshal(map[string]any{"schemaVersion": 2, "layers": list})
	require.NoError(t, err)
	d := l.blob(data)
	if platform != "" {
		var os, arch string
		_, err := fmt.Sscanf(platform, "%5s/%s", &os, &arch)
		require.NoError(t, err)
		d["platform"] = map[string]string{"os": os, "architecture": arch}
	}
	return d
}

// layout builds one image from layers per platform. An empty platform is not declared.
func layout(t testing.TB, platforms ...string) layoutDir {
	l := layoutDir{"oci-layout": []byte(`{"imageLayoutVersion":"1.0.0"}`)}
	var list []map[string]any
	for _, p := range platforms {
		own := append(layers(t), packTar(t, named{"platform", p, 0}))
		list = append(list, l.image(t, p, own))
	}
	data, err := json.Marshal(map[string]any{"schemaVersion": 2, "manifests": list})
	require.NoError(t, err)
	l["index.json"] = data
	return l
}

func layoutTar(t testing.TB, platforms ...string) []byte {
	var names []named
	for p, data := range layout(t, platforms...) {
		names = append(names, named{p, string(data), 0})
	}
	return packTar(t, names...)
}

func (l layoutDir) write(t testing.TB) string {
	dir := t.TempDir()
	for p, data := range l {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, p)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, p), data, 0o644))
	}
	return dir
}

// flattened returns the tree that results from applying the layers.
func flattened(platform string) map[string]string {
	return map[string]string{
		"bin 0": "->usr/bin", "usr 755": "/", "usr/bin 755": "/", "usr/bin/sh 755": "shell", "usr/bin/nav 755": "program", "usr/bin/nav2 755": "shell",
		"etc 755": "/", "etc/d 755": "/", "etc/d/c 644": "c", "dev 755": "/", "var 755": "/", "var/run 0": "->../run",
		"opt 755": "/", "opt/app 755": "/", "opt/app/run 755": "2", "platform 644": platform,
	}
}

func TestLayout(t *testing.T) {
	for name, path := range map[string]string{
		"directory": layout(t, "").write(t), "tar": writeFile(t, "i.tar", layoutTar(t, "")), "tar.gz": writeFile(t, "i.tar.gz", gzipped(t, layoutTar(t, ""))),
		"platform told": layout(t, "linux/arm64").write(t),
	} {
		t.Run(name, func(t *testing.T) {
			require.True(t, bundle.IsArchive(path))
			s := spec(path)
			out, r := build(t, s)
			b := open(t, out)
			require.NoError(t, b.Verify(t.Context()))
			platform := ""
			if name == "platform told" {
				platform = "linux/arm64"
			}
			want := flattened(platform)
			delete(want, "dev 755") // it contained only a device
			require.Equal(t, want, unpack(t, b, r.Variants[0].Manifest))
		})
	}
}

func TestLayoutOfTwoPlatforms(t *testing.T) {
	path := layout(t, "linux/arm64", "linux/amd64").write(t)
	_, err := imageOf(t, path)
	require.ErrorIs(t, err, bundle.ErrPlatforms)
	s := spec(path, path)
	s.Variants[0].Match["platform"], s.Variants[1].Match["platform"] = "linux/arm64", "linux/amd64"
	out, r := build(t, s)
	b := open(t, out)
	require.Equal(t, "linux/arm64", unpack(t, b, r.Variants[0].Manifest)["platform 644"])
	require.Equal(t, "linux/amd64", unpack(t, b, r.Variants[1].Manifest)["platform 644"])
	s.Variants[1].Match["platform"] = "linux/riscv64"
	_, err = bundle.Build(t.Context(), s, builder, filepath.Join(t.TempDir(), "x.star"), nil)
	require.ErrorIs(t, err, bundle.ErrPlatforms)
	s = spec(layout(t, "linux/amd64").write(t)) // a single image, for another platform
	s.Variants[0].Match["platform"] = "linux/arm64"
	_, err = bundle.Build(t.Context(), s, builder, filepath.Join(t.TempDir(), "x.star"), nil)
	require.ErrorIs(t, err, bundle.ErrPlatforms)
}

func TestDamagedLayer(t *testing.T) {
	l := layout(t, "")
	for p, data := range l {
		if bytes.HasPrefix(data, []byte("\x1f\x8b")) {
			l[p] = append(bytes.Clone(data[:len(data)-1]), data[len(data)-1]^1)
		}
	}
	_, err := imageOf(t, l.write(t))
	require.ErrorIs(t, err, manifest.ErrDigest)
	require.ErrorContains(t, err, "layer 2 of 4")
}

// The bundle never replaces an output path that is not a regular file.
func TestBuildRefusesAnOutputThatIsNotARegularFile(t *testing.T) {
	s := bundle.Spec{Component: "app", Version: "1.0", Counter: 1, Variants: []bundle.VariantSpec{{Name: "all", Path: writeFile(t, "run", []byte("x"))}}}
	_, err := bundle.Build(t.Context(), s, builder, os.DevNull, nil)
	require.ErrorContains(t, err, "exists and is not a regular file")
}

// The error for a missing blob names it.
func TestMissingLayer(t *testing.T) {
	l := layout(t, "")
	for p, data := range l {
		if bytes.HasPrefix(data, []byte("\x1f\x8b")) {
			delete(l, p)
		}
	}
	_, err := imageOf(t, l.write(t))
	require.ErrorContains(t, err, "is not in the image")
	require.ErrorContains(t, err, "copy the image again")
}

func TestLookWarnsAboutSuspiciousFiles(t *testing.T) {
	key := "-----BEGIN PRIVATE KEY-----\nMIG"
	path := writeFile(t, "a.tar", packTar(t, named{".git/", "", 0}, named{".git/server.key", key, 0}, named{"etc/tls.key", key, 0},
		named{"app/.env", "A=1", 0}, named{"m.gz", "\x1f\x8b" + string(noise(1, 100<<10)), 0}))
	f, err := bundle.Look(path, "")
	require.NoError(t, err)
	require.Len(t, f.Entries, 7)
	require.Len(t, f.Warnings, 4, "%v", f.Warnings)
	for i, want := range []string{"a.tar:.git: the git history", "a.tar:app/.env: may contain secrets", "a.tar:etc/tls.key: is a private key", "a.tar:m.gz: is compressed (gzip)"} {
		require.Contains(t, f.Warnings[i], want)
	}
	f, err = bundle.Look(layout(t, "").write(t), "")
	require.NoError(t, err)
	require.Len(t, f.Warnings, 2)
	require.Contains(t, f.Warnings[0], "setgid bits are removed (2 in total)")
	require.Contains(t, f.Warnings[1], "devices, pipes and sockets are omitted (1 in total)")
}
