package bundle_test

import (
	"archive/tar"
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

const (
	pySource = "x = 1\n"
	pycPath  = "__pycache__/m.cpython-311.pyc"
	pycMagic = "\xa7\x0d\r\n"
	pycHash  = "\x4c\x03\x72\xaa\x93\xf7\x52\x52" // of pySource, according to Python 3.11
	pycCode  = "marshalled code"
	// checkedPyc is the bytecode of pySource in an image.
	checkedPyc = pycMagic + "\x03\x00\x00\x00" + pycHash + pycCode
)

// timedPyc returns bytecode that records a source's modification time and size.
func timedPyc(modified time.Time, size int) string {
	identity := binary.LittleEndian.AppendUint32(nil, uint32(modified.Unix()))
	return pycMagic + "\x00\x00\x00\x00" + string(binary.LittleEndian.AppendUint32(identity, uint32(size))) + pycCode
}

func writeAt(t *testing.T, path, content string, modified time.Time) {
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(content), 0o644))
	require.NoError(t, os.Chtimes(path, modified, modified))
}

// shippedFiles builds a release and returns the files of its image, by path.
func shippedFiles(t *testing.T, s bundle.Spec) map[string]string {
	path, r := build(t, s)
	files := map[string]string{}
	for name, content := range unpack(t, open(t, path), r.Variants[0].Manifest) {
		files[strings.TrimSuffix(name, " 644")] = content
	}
	return files
}

// tarOf packs a directory with its exact modification times.
func tarOf(t *testing.T, dir string) string {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range []string{"m.py", pycPath} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		data, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: info.Size(), ModTime: info.ModTime(), Format: tar.FormatPAX}))
		_, err = w.Write(data)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return writeFile(t, "app.tar", out.Bytes())
}

func TestBuildShipsOnlyBytecodeThatMatchesItsSource(t *testing.T) {
	saved := time.Unix(1_700_000_000, 100e6)
	compiled := saved.Add(300 * time.Millisecond)
	const python36 = "\x33\x0d\r\ntimesize" + pycCode
	for name, tc := range map[string]struct {
		modified time.Time // of the source
		bytecode string
		inImage  string // empty if the build omits the bytecode
	}{
		"unchanged":                 {saved, timedPyc(saved, len(pySource)), checkedPyc},
		"edited later":              {saved.Add(time.Hour), timedPyc(saved, len(pySource)), ""},
		"replaced by an older file": {saved.Add(-time.Hour), timedPyc(saved, len(pySource)), ""},
		"edited in the same second": {compiled.Add(time.Millisecond), timedPyc(saved, len(pySource)), ""},
		"as old as its bytecode":    {compiled, timedPyc(compiled, len(pySource)), ""},
		"another size":              {saved, timedPyc(saved, len(pySource)+1), ""},
		"checked hash":              {saved.Add(time.Hour), checkedPyc, checkedPyc},
		"unchecked hash":            {saved.Add(time.Hour), pycMagic + "\x01\x00\x00\x00" + pycHash + pycCode, checkedPyc},
		"unchecked, another hash":   {saved, pycMagic + "\x01\x00\x00\x00outdated" + pycCode, ""},
		"checked, another hash":     {saved, pycMagic + "\x03\x00\x00\x00outdated" + pycCode, ""},
		"older Python":              {saved, python36, python36},
		"truncated":                 {saved, pycMagic, pycMagic},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			writeAt(t, filepath.Join(dir, "m.py"), pySource, tc.modified)
			writeAt(t, filepath.Join(dir, pycPath), tc.bytecode, compiled)
			linked := spec(writeTree(t, map[string]string{"lib": "->" + dir}))
			linked.FollowLinks = true
			for _, in := range []struct {
				spec   bundle.Spec
				prefix string
			}{{spec(dir), ""}, {spec(tarOf(t, dir)), ""}, {linked, "lib/"}} {
				files := shippedFiles(t, in.spec)
				require.Equal(t, pySource, files[in.prefix+"m.py"])
				got, shipped := files[in.prefix+pycPath]
				require.Equal(t, tc.inImage, got, in.spec.Variants[0].Path)
				require.Equal(t, tc.inImage != "", shipped)
			}
			kept, err := os.ReadFile(filepath.Join(dir, pycPath))
			require.NoError(t, err)
			require.Equal(t, tc.bytecode, string(kept), "the build does not change its input")
		})
	}
}

// Python follows a link to the source, as in a workspace with symlinked packages.
func TestBytecodeOfALinkedSource(t *testing.T) {
	saved := time.Unix(1_700_000_000, 0)
	dir := writeTree(t, map[string]string{"m.py": "->src/real.py"})
	writeAt(t, filepath.Join(dir, "src/real.py"), pySource, saved)
	writeAt(t, filepath.Join(dir, pycPath), timedPyc(saved, len(pySource)), saved.Add(time.Second))
	require.Equal(t, checkedPyc, shippedFiles(t, spec(dir))[pycPath])
	writeAt(t, filepath.Join(dir, "src/real.py"), "x = 2\n", saved.Add(time.Hour))
	require.NotContains(t, shippedFiles(t, spec(dir)), pycPath)
}

func TestAnEditThatKeepsTheTimeMakesBytecodeStale(t *testing.T) {
	for name, untilRename := range map[string]time.Duration{"idle machine": 0, "busy machine": 500 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			saved, dir := time.Unix(1_700_000_000, 0), writeTree(t, map[string]string{"__pycache__/": ""})
			writeAt(t, filepath.Join(dir, "m.py"), pySource, saved)
			time.Sleep(20 * time.Millisecond) // a tick of the file system's clock
			writeAt(t, filepath.Join(dir, pycPath), timedPyc(saved, len(pySource)), time.Now().Add(-untilRename))
			require.Equal(t, checkedPyc, shippedFiles(t, spec(dir))[pycPath])
			writeAt(t, filepath.Join(dir, "m.py"), "x = 2\n", saved)
			require.NotContains(t, shippedFiles(t, spec(dir)), pycPath)
		})
	}
}

// The bytecode file is unchanged, but its header in the image depends on the source.
func TestCachedBuildFollowsTheSourceOfBytecode(t *testing.T) {
	w, saved := newWorkspace(t), time.Unix(1_700_000_000, 0)
	writeAt(t, filepath.Join(w.dir, pycPath), timedPyc(saved, len(pySource))+string(noise(99, 1<<20)), saved.Add(time.Second))
	for _, source := range []string{pySource, "x = 2\n"} {
		writeAt(t, filepath.Join(w.dir, "m.py"), source, saved)
		w.ship("")
	}
}
