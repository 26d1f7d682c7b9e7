package bundle_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// TestArchiveDetection checks which names and contents make a file count as an archive.
func TestArchiveDetection(t *testing.T) {
	want, err := bundle.BuildImage(t.Context(), app(t), nil)
	require.NoError(t, err)
	plain := appTar(t)
	for name, c := range map[string]struct {
		data []byte
		tree bool
	}{
		"A.TAR": {plain, true}, "A.Tar.GZ": {gzipped(t, plain), true}, "a.tzst": {zipped(t, plain), true}, "a.tgz": {plain, true}, "a.tar": {gzipped(t, plain), true},
		"a.bin": {plain, true}, "nav-1.5": {gzipped(t, plain), true}, "nav": {plain, true},
		"model.nemo": {plain, false}, "model.gz": {gzipped(t, []byte("weights")), false}, "short": {[]byte("x"), false}, "empty": {nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			path := writeFile(t, name, c.data)
			require.Equal(t, c.tree, bundle.IsArchive(path))
			m, err := imageOf(t, path)
			require.NoError(t, err)
			if c.tree {
				require.Equal(t, want.Digest(), m.Digest())
				return
			}
			require.Equal(t, name, m.Entries[0].Path)
		})
	}
	f, err := bundle.Examine(writeFile(t, "a.bin", plain), bundle.Reading{})
	require.NoError(t, err)
	require.Contains(t, f.Warnings[0], "a.bin: is an archive")
}

// An unreadable file with the name of an archive is an error, and is never shipped as a plain file.
func TestUnreadableArchiveIsAnError(t *testing.T) {
	for name, c := range map[string]struct{ data, want string }{
		"a.tar.lzo": {"\x89LZO\x00\r\n\x1a\n", "lzop format is not supported"}, "a.7z": {"7z\xbc\xaf\x27\x1c", "7z format is not supported"}, "a.rar": {"Rar!\x1a\x07\x01\x00", "rar format is not supported"},
		"a.tar.Z": {"\x1f\x9d\x90", "compress format is not supported"}, "a.tar.gpg": {strings.Repeat("?", 600), "truncated tar file"}, "a.zip": {"PK\x03\x04", "zip format is not supported"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := imageOf(t, writeFile(t, name, []byte(c.data)))
			require.ErrorContains(t, err, c.want)
		})
	}
}

// GNU tar has three formats for sparse files, and bsdtar uses one of them.
func TestSparseFiles(t *testing.T) {
	dir := writeTree(t, map[string]string{"a": "before", "z": "behind"})
	f, err := os.Create(filepath.Join(dir, "map"))
	require.NoError(t, err)
	for _, at := range []int64{1 << 20, 5<<20 + 17} {
		_, err := f.WriteAt([]byte("some"), at)
		require.NoError(t, err)
	}
	require.NoError(t, f.Truncate(9<<20))
	require.NoError(t, f.Close())
	want, err := bundle.BuildImage(t.Context(), dir, nil)
	require.NoError(t, err)
	for _, form := range []string{"--format=gnu", "--format=pax --sparse-version=0.0", "--format=pax --sparse-version=0.1", "--format=pax --sparse-version=1.0"} {
		t.Run(form, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "a.tar")
			cmd := exec.Command("tar", append(strings.Fields(form), "--sparse", "-cf", path, "-C", dir, ".")...)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Skipf("this tar packs no sparse files so: %s", out)
			}
			info, err := os.Stat(path)
			require.NoError(t, err)
			if info.Size() > 1<<20 {
				t.Skip("the file system of the test keeps no holes")
			}
			m, err := imageOf(t, path)
			require.NoError(t, err)
			require.Equal(t, want.Digest(), m.Digest())
		})
	}
}

// TestArchiveEntriesAreResolvedThroughLinks uses entries that tar -x would write through a link.
func TestArchiveEntriesAreResolvedThroughLinks(t *testing.T) {
	m, err := imageOf(t, writeFile(t, "a.tar", packTar(t, named{"usr/bin/", "", 0}, named{"bin", "->usr/bin", 0}, named{"bin/gunzip", "x", 0o755},
		named{"bin/uncompress", "=>bin/gunzip", 0}, named{"usr/lib/x", "->../../bin/../lib/y", 0}, named{"etc/alternatives/awk", "->/usr/bin/gunzip", 0})))
	require.NoError(t, err)
	var names []string
	for _, e := range m.Entries {
		names = append(names, e.Path+" "+e.Target)
	}
	require.Equal(t, []string{"bin usr/bin", "etc ", "etc/alternatives ", "etc/alternatives/awk ../../usr/bin/gunzip",
		"usr ", "usr/bin ", "usr/bin/gunzip ", "usr/bin/uncompress ", "usr/lib ", "usr/lib/x y"}, names)
}

// saved packs images in the format of docker save, with arbitrary file names.
func saved(t *testing.T, more map[string]string, images ...map[string]any) []byte {
	list, err := json.Marshal(images)
	require.NoError(t, err)
	names := []named{{"manifest.json", string(list), 0}}
	for p, data := range more {
		names = append(names, named{p, data, 0})
	}
	return packTar(t, names...)
}

func TestDockerArchives(t *testing.T) {
	all := layers(t)
	config := func(arch, variant string, sums ...manifest.Digest) string {
		ids := []string{}
		for _, s := range sums {
			ids = append(ids, "sha256:"+s.String())
		}
		data, err := json.Marshal(map[string]any{"os": "linux", "architecture": arch, "variant": variant, "rootfs": map[string]any{"diff_ids": ids}})
		require.NoError(t, err)
		return string(data)
	}
	plain := manifest.Sum(all[0])
	one := map[string]string{"c.json": config("amd64", "", plain), "ab/layer.tar": string(all[0])}
	image := map[string]any{"Config": "c.json", "RepoTags": []string{"nav:1"}, "Layers": []string{"ab/layer.tar"}}
	shell := func(data []byte, tag, platform string) (string, error) {
		path := writeFile(t, "i.tar", data) + tag
		s := spec(path)
		s.Variants[0].Match = map[string]string{"platform": platform}
		if platform == "" {
			s.Variants[0].Match = nil
		}
		out := filepath.Join(t.TempDir(), "x.star")
		r, err := bundle.Build(t.Context(), s, builder, out, nil)
		if err != nil {
			return "", err
		}
		return unpack(t, open(t, out), r.Variants[0].Manifest)["opt/app 644"], nil
	}
	got, err := shell(saved(t, one, image), "", "")
	require.NoError(t, err)
	require.Equal(t, "1", got)
	one["repositories"], one["cd/layer.tar"] = "{}", "->../ab/layer.tar" // docker save links identical layers
	linked := map[string]any{"Config": "c.json", "RepoTags": nil, "Layers": []string{"cd/layer.tar"}}
	got, err = shell(saved(t, one, linked), "", "linux/amd64")
	require.NoError(t, err)
	require.Equal(t, "1", got)

	name := plain.String() + ".tar" // as after podman import of a compressed file and podman save
	got, err = shell(saved(t, map[string]string{"c": config("amd64", "", manifest.Sum(gzipped(t, all[0]))), name: string(all[0])},
		map[string]any{"Config": "c", "Layers": []string{name}}), "", "")
	require.NoError(t, err)
	require.Equal(t, "1", got)

	second := packTar(t, named{"opt/app", "2", 0})
	two := map[string]string{"a": config("amd64", "", plain), "b": config("arm", "v7", manifest.Sum(second)), "l1.tar.gz": string(gzipped(t, all[0])), "l2": string(zipped(t, second))}
	both := []map[string]any{{"Config": "a", "RepoTags": []string{"nav:1"}, "Layers": []string{"l1.tar.gz"}}, {"Config": "b", "RepoTags": []string{"nav:2"}, "Layers": []string{"l2"}}}
	for i, c := range []struct{ tag, platform, want string }{{":1", "", "1"}, {":nav:2", "", "2"}, {"", "linux/arm/v7", "2"}, {"", "linux/amd64", "1"}} {
		got, err := shell(saved(t, two, both...), c.tag, c.platform)
		require.NoError(t, err, i)
		require.Equal(t, c.want, got, i)
	}
	_, err = shell(saved(t, two, both...), "", "")
	require.ErrorIs(t, err, bundle.ErrTags)
	_, err = shell(saved(t, two, both...), ":3", "")
	require.ErrorContains(t, err, "nav:1, nav:2")

	two["l2"] = string(zipped(t, packTar(t, named{"opt/app", "3", 0})))
	_, err = shell(saved(t, two, both...), ":2", "")
	require.ErrorIs(t, err, manifest.ErrDigest)

	// Many trees have a manifest.json of their own.
	m, err := imageOf(t, writeFile(t, "web.tar", packTar(t, named{"manifest.json", `[{"name":"web"}]`, 0})))
	require.NoError(t, err)
	require.Equal(t, "manifest.json", m.Entries[0].Path)
}

func TestDesktopMetadataFilesCauseAWarning(t *testing.T) {
	f, err := bundle.Examine(writeFile(t, "a.tar", packTar(t, named{"run", "x", 0o755}, named{"__MACOSX/._run", "x", 0}, named{".DS_Store", "x", 0},
		named{"lib/Thumbs.db", "x", 0}, named{"lib/x.so:Zone.Identifier", "x", 0}, named{"._run", "x", 0})), bundle.Reading{})
	require.NoError(t, err)
	require.Len(t, f.Odd, 1, fmt.Sprint(f.Warnings))
	require.Contains(t, f.Warnings[0], "macOS or Windows metadata file")
	require.Contains(t, f.Warnings[0], "4 more")
}

// Several images from docker save are distinguished by their names, because the tags are often
// equal.
func TestDockerImageIsSelectedByName(t *testing.T) {
	l := layoutDir{"oci-layout": []byte(`{}`)}
	var list []map[string]any
	for _, name := range []string{"nav", "web"} {
		d := l.image(t, "linux/amd64", [][]byte{packTar(t, named{"is", name, 0})})
		d["annotations"] = map[string]string{"org.opencontainers.image.ref.name": "latest", "io.containerd.image.name": "docker.io/library/" + name + ":latest"}
		list = append(list, d)
	}
	data, err := json.Marshal(map[string]any{"manifests": list})
	require.NoError(t, err)
	l["index.json"] = data
	path := l.write(t)
	_, err = imageOf(t, path+":latest")
	require.ErrorContains(t, err, "nav:latest (linux/amd64), web:latest (linux/amd64)")
	out, r := build(t, spec(path+":web:latest"))
	require.Equal(t, "web", unpack(t, open(t, out), r.Variants[0].Manifest)["is 644"])
}

func TestNamedDockerImageIsSelectedByItsTag(t *testing.T) {
	l := layoutDir{"oci-layout": []byte(`{}`)}
	nav := l.single(t, "amd64", "1.5")
	nav["annotations"].(map[string]string)["io.containerd.image.name"] = "docker.io/library/nav:1.5"
	l["index.json"] = l.index(t, l.single(t, "amd64", "1.4"), nav)
	path := l.write(t)
	for _, tag := range []string{":1.5", ":nav:1.5"} {
		out, r := build(t, spec(path+tag))
		require.Equal(t, "1.5", unpack(t, open(t, out), r.Variants[0].Manifest)["is 644"], tag)
	}
}

// An archive in this format has one file. The archive's content names the step that fails.
func init() {
	bundle.RegisterArchive("faulty", "BAD:", func(r io.ReaderAt, size int64) ([]bundle.PackedFile, error) {
		step, err := io.ReadAll(io.NewSectionReader(r, 4, size))
		errAt := func(name string) error {
			if string(step) == name {
				return fs.ErrInvalid
			}
			return err
		}
		return []bundle.PackedFile{{Name: "run", Mode: 0o755, Open: func() (io.ReadCloser, error) {
			return faultyBody{iotest.ErrReader(cmp.Or(errAt("read"), io.EOF)), errAt("close")}, errAt("open")
		}}}, errAt("list")
	})
}

type faultyBody struct {
	io.Reader
	closeErr error
}

func (b faultyBody) Close() error { return b.closeErr }

// A damaged zip file, for example, must not become an image with missing or truncated files.
func TestErrorsOfARegisteredFormatFailTheBuild(t *testing.T) {
	for step, want := range map[string]error{"none": nil, "list": fs.ErrInvalid, "open": fs.ErrInvalid, "read": fs.ErrInvalid, "close": fs.ErrInvalid} {
		_, err := imageOf(t, writeFile(t, "a.tar", []byte("BAD:"+step)))
		require.ErrorIs(t, err, want, step)
	}
}
