package compose

import (
	"archive/tar"
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func parse(t *testing.T, text string) *file {
	path := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	f, err := read(path)
	require.NoError(t, err)
	return f
}

func TestWhatAFileNames(t *testing.T) {
	f := parse(t, `
services:
  nav:
    image: nav:1.5
    env_file: [nav.env, {path: more.env, required: false}]
    volumes:
      - ./config:/config:ro
      - data:/data
      - /dev/ttyUSB0:/dev/ttyUSB0
      - {type: bind, source: ./maps, target: /maps}
      - {type: volume, source: data, target: /d}
  cam:
    image: registry.example:5000/vendor/cam
    env_file: cam.env
  web: {image: nav:1.5}
configs: {lidar: {file: ./lidar.yaml}}
volumes: {data: {}}
`)
	images, err := f.images()
	require.NoError(t, err)
	require.Equal(t, []string{"nav:1.5", "registry.example:5000/vendor/cam:latest"}, images)
	beside, err := f.beside()
	require.NoError(t, err)
	require.Equal(t, []mention{{path: "cam.env"}, {path: "config"}, {path: "lidar.yaml"}, {path: "maps", writable: true}, {path: "more.env", optional: true}, {path: "nav.env"}}, beside)
}

func TestWhatCannotGoOut(t *testing.T) {
	for text, want := range map[string]string{
		"include: [more.yaml]": "make one file of them",
		"services: {nav: {extends: {file: a.yaml, service: b}}}": "make one file of them",
		"services: {nav: {image: 'nav@sha256:00'}}":              "name it by a tag",
		"services: {nav: {image: nav, pull_policy: always}}":     "only what was signed",
		"version: '3'":                                             "it has no services",
		"services: {nav: {build: .}}":                              "service nav is built, and has no image: give it a name (image: nav:1.0)",
		"services: {nav: {command: x}}":                            "service nav has no image",
		"services: {nav: {image: 'nav:${TAG}'}}":                   "write it out",
		"services: {nav: {image: nav, volumes: ['../x:/x']}}":      "../x, which does not lie beside it",
		"services: {nav: {image: nav, env_file: 'a/../../b.env'}}": "../b.env, which does not lie beside it",
	} {
		f := parse(t, text)
		_, err := f.images()
		if err == nil {
			_, err = f.beside()
		}
		require.ErrorContains(t, err, want, text)
	}
}

// Engines name the same layers differently, and link them. A robot gets each once.
func TestEachLayerOnce(t *testing.T) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	file := func(name, body string) {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Size: int64(len(body)), Mode: 0o600}))
		_, err := w.Write([]byte(body))
		require.NoError(t, err)
	}
	file("aa.json", `{"a":1}`)
	file("bb.json", `{"b":1}`)
	file("base.tar", "base")
	file("one/layer.tar", "base")
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "two/layer.tar", Linkname: "../base.tar", Typeflag: tar.TypeSymlink}))
	file("repositories", "{}")
	file("manifest.json", `[{"Config":"bb.json","RepoTags":["localhost/cam:1"],"Layers":["one/layer.tar"]},{"Config":"aa.json","RepoTags":["docker.io/library/nav:1"],"Layers":["base.tar","two/layer.tar"]}]`)
	require.NoError(t, w.Close())
	a := archive{dir: t.TempDir(), files: map[string]string{}}
	require.NoError(t, a.read(&b))
	require.NoError(t, a.list([]string{"cam:1", "nav:1"}))
	layers, err := os.ReadDir(filepath.Join(a.dir, "layers"))
	require.NoError(t, err)
	require.Len(t, layers, 1)
	names, err := os.ReadDir(a.dir)
	require.NoError(t, err)
	require.Len(t, names, 4, "two configs, the list and the layers: %v", names)
	list, err := os.ReadFile(filepath.Join(a.dir, "manifest.json"))
	require.NoError(t, err)
	require.Contains(t, string(list), `"RepoTags":["cam:1"]`)
	require.Contains(t, string(list), `"RepoTags":["nav:1"]`)
}

func TestFilesAsPeopleHaveThem(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	const text = "\ufeffx-usual: &usual {image: base, restart: always}\r\nservices:\r\n" +
		"  nav:\r\n    <<: *usual\r\n    image: nav:1\r\n    volumes: ['${PWD}/maps:/maps:ro', './maps/hall:/hall', '.:/all:z,ro']\r\n" +
		"  cam:\r\n    <<: *usual\r\n    env_file: [{path: local.env, required: false}]\r\n  debug: {extends: cam, profiles: [debug]}\r\n"
	require.NoError(t, os.CopyFS(from, fstest.MapFS{
		"docker-compose.robot.yml": {Data: []byte(text)}, "docker-compose.robot.override.yml": {}, "compose.yaml": {Data: []byte("for the laptop")}, "maps/hall/1.pgm": {},
	}))
	path := filepath.Join(from, "docker-compose.robot.yml")
	require.True(t, Is(path))
	require.False(t, Is("composer.yaml"))
	images, warnings, err := stageFiles(t.Context(), path, to, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"base:latest", "nav:1"}, images)
	require.Len(t, warnings, 2)
	require.Contains(t, warnings[0], "maps/hall goes into the release")
	require.Contains(t, warnings[1], "override.yml does not count")
	for name, want := range map[string]string{"compose.yaml": text, "starling-images/services.json": `["cam","nav"]`, "maps/hall/1.pgm": ""} {
		got, err := os.ReadFile(filepath.Join(to, name))
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	require.NoDirExists(t, filepath.Join(to, "maps/maps"))

	require.NoError(t, os.RemoveAll(filepath.Join(from, "maps/hall")))
	_, _, err = stageFiles(t.Context(), path, t.TempDir(), nil)
	require.ErrorContains(t, err, "it mounts ./maps/hall, which is not there; for what a service keeps")
}

func TestVariablesAndMergedKeys(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	require.NoError(t, os.CopyFS(from, fstest.MapFS{"conf/a": {}, "my maps/b": {}, "logs/c": {}, "hall.env": {}, "deep/d": {},
		".env": {Data: []byte("\ufeffexport MAPS=\"./my maps\"\r\nSITE=hall # the small one\r\n#CONF=./other\r\n")},
		"compose.yaml": {Data: []byte(`
x-a: &a {image: "a:1", stop_grace_period: 1m30s}
x-b: &b {image: "b:1", env_file: "${SITE}.env"}
services:
  cam: {image: "cam:1", <<: *a, stop_grace_period: 5s}
  nav:
    <<: [*a, *b]
    volumes: ["${CONF:-./conf}:/conf:ro", "$MAPS:/maps:ro", "${STARLING_DATA:-./logs}:/logs", "${OWN}/x:/x", "${A:-${PWD}/deep}:/d:ro"]
`)}}))
	images, _, err := stageFiles(t.Context(), filepath.Join(from, "compose.yaml"), to, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"a:1", "cam:1"}, images)
	for _, name := range []string{"conf/a", "my maps/b", "hall.env", "deep/d"} {
		require.FileExists(t, filepath.Join(to, name))
	}
	require.NoDirExists(t, filepath.Join(to, "logs"))
	grace, err := os.ReadFile(filepath.Join(to, "starling-images/grace.json"))
	require.NoError(t, err)
	require.Equal(t, "90", string(grace))
	_, err = parse(t, "services: {nav: {stop_grace_period: 30}}").grace()
	require.ErrorContains(t, err, "such as 1m30s")
}
