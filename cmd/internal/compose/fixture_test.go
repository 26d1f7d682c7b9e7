package compose

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

type files = map[string]string

// A laptop has a project in root/robot, and a fake docker that serves prepared archives.
type laptop struct {
	*testing.T
	Source
	root, store, release string
}

const fakeDocker = `#!/bin/sh
store=${0%%/*}
if [ "$1" = save ]; then shift; exec %s "$store/$*"; fi
shift 4
for name; do [ -e "$store/$name" ] || { echo "Error: No such image: $name" >&2; exit 1; }; done
`

func newLaptop(t *testing.T, project files) *laptop {
	l := &laptop{T: t, root: t.TempDir(), store: t.TempDir()}
	l.Path = filepath.Join(l.root, "robot", "compose.yaml")
	l.write(project)
	cat, err := exec.LookPath("cat")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(l.store, "docker"), fmt.Appendf(nil, fakeDocker, cat), 0o755))
	t.Setenv("PATH", l.store)
	l.has("nav:1", testImage{})
	return l
}

func (l *laptop) write(project files) {
	for name, text := range project {
		path := absolute(filepath.Dir(l.Path), name)
		require.NoError(l, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(l, os.WriteFile(path, []byte(text), 0o644))
	}
}

type testImage struct{ arch, compression, savedAs, damage string }

const baseLayer = "the base layer"

// has prepares the output of "docker save ARGS". The config's author is set to ARGS.
func (l *laptop) has(args string, image testImage) {
	layer := bytes.NewBufferString(baseLayer + image.damage)
	switch image.compression {
	case "gzip":
		layer.Reset()
		z := gzip.NewWriter(layer)
		fmt.Fprint(z, baseLayer)
		require.NoError(l, z.Close())
	case "zstd":
		layer = bytes.NewBuffer(zstd.EncodeTo(nil, layer.Bytes()))
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	require.NoError(l, w.WriteHeader(&tar.Header{Name: "1/layer.tar", Linkname: "../blob", Typeflag: tar.TypeSymlink}))
	for name, body := range (files{
		"blob": layer.String(), "repositories": "{}",
		"manifest.json": fmt.Sprintf(`[{"Config":"c","RepoTags":[%q],"Layers":["1/layer.tar"]}]`, cmp.Or(image.savedAs, args)),
		"c": fmt.Sprintf(`{"author":%q,"os":"linux","architecture":%q,"rootfs":{"diff_ids":["sha256:%x"]}}`,
			args, cmp.Or(image.arch, "amd64"), sha256.Sum256([]byte(baseLayer))),
	}) {
		require.NoError(l, w.WriteHeader(&tar.Header{Name: name, Size: int64(len(body))}))
		fmt.Fprint(w, body)
	}
	require.NoError(l, w.Close())
	l.write(files{filepath.Join(l.store, args): archive.String()})
}

func (l *laptop) try() (*Result, error) {
	l.release = l.TempDir()
	return Stage(l.Context(), l.Source, l.release)
}

// stage returns the findings, one on each line.
func (l *laptop) stage() (findings string) {
	l.Helper()
	r, err := l.try()
	require.NoError(l, err)
	for _, w := range slices.Concat(r.Warnings, r.Notes, r.Needs) {
		findings += w.String() + "\n"
	}
	require.NotContains(l, l.read("compose.yaml"), l.root)
	return findings
}

func (l *laptop) refuses(reason string) {
	l.Helper()
	_, err := l.try()
	require.ErrorContains(l, err, reason)
}

func (l *laptop) read(name string) string {
	l.Helper()
	data, err := os.ReadFile(filepath.Join(l.release, name))
	require.NoError(l, err)
	return string(data)
}

// value returns a part of the resolved file.
func (l *laptop) value(path string) (v any) {
	require.NoError(l, yaml.Unmarshal([]byte(l.read("compose.yaml")), &v))
	for key := range strings.SplitSeq(path, ".") {
		v = as[object](v)[key]
	}
	return v
}

func (l *laptop) equal(path, wantYAML string) {
	l.Helper()
	var want any
	require.NoError(l, yaml.Unmarshal([]byte(strings.ReplaceAll(wantYAML, "SLOT", "${STARLING_SLOT:-.}")), &want))
	require.Equal(l, want, l.value(path), path)
}
