package compose

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// origin returns the name under which the laptop has the release's image with this tag.
func (l *laptop) origin(tag any) string {
	var images []savedImage
	require.NoError(l, json.Unmarshal([]byte(l.read("starling-images/manifest.json")), &images))
	images = slices.DeleteFunc(images, func(i savedImage) bool { return !slices.Contains(i.RepoTags, as[string](tag)) })
	require.Len(l, images, 1, tag)
	require.Regexp(l, "^localhost/starling/.*"+images[0].Config[:24]+"$", tag)
	require.Equal(l, baseLayer, l.read("starling-images/"+images[0].Layers[0]))
	var config struct{ Author string }
	require.NoError(l, json.Unmarshal([]byte(l.read("starling-images/"+images[0].Config)), &config))
	return config.Author
}

func TestEachServiceGetsItsOwnImage(t *testing.T) {
	byDigest := "nav@sha256:" + strings.Repeat("a", 64)
	l := newLaptop(t, files{".env": "TAG=1.4", "compose.yaml": `services:
  own: {image: "nav:1", pull_policy: always, volumes: [{type: image, source: "maps:${TAG}", target: /maps}]}
  bought: {image: "acme/nav:1", build: ./missing}
  hosted: {image: "registry.example:5000/acme/nav:1"}
  untagged: {image: nav}
  digest: {image: "` + byDigest + `"}
  built: {build: .}
---
services:
  variable: {image: "${NAME:-nav}:${TAG}"}
`})
	want := map[string]string{"own": "nav:1", "bought": "acme/nav:1", "hosted": "registry.example:5000/acme/nav:1",
		"untagged": "nav:latest", "digest": byDigest, "built": "robot-built:latest", "variable": "nav:1.4"}
	for _, name := range want {
		l.has(name, testImage{compression: "gzip"})
	}
	l.has(want["hosted"], testImage{savedAs: "acme/nav:1", compression: "zstd"})
	l.refuses("images are missing on this machine: docker: No such image: maps:1.4")
	l.has("maps:1.4", testImage{arch: "riscv64"})

	require.Contains(t, l.stage(), "service own: pull_policy always has no effect")
	for service, name := range want {
		require.Equal(t, name, l.origin(l.value("services."+service+".image")))
		l.equal("services."+service+".pull_policy", "never")
		l.equal("services."+service+".build", "null")
	}
	require.Equal(t, "maps:1.4", l.origin(as[object](as[[]any](l.value("services.own.volumes"))[0])["source"]))
	for dir, count := range map[string]int{"starling-images/layers": 1, "starling-images": len(want) + 4} {
		entries, err := os.ReadDir(filepath.Join(l.release, dir))
		require.NoError(t, err)
		require.Len(t, entries, count, dir)
	}
}

func TestWrongImagesAreRefused(t *testing.T) {
	l := newLaptop(t, files{"compose.yaml": `services: {nav: {image: "nav:1"}}`})
	l.Platform = "aarch64"
	l.refuses("image nav:1: built for linux/amd64, not aarch64")
	l.has("--platform aarch64 nav:1", testImage{arch: "arm64", savedAs: "nav:1"})
	l.stage()
	require.Equal(t, "--platform aarch64 nav:1", l.origin(l.value("services.nav.image")))

	l.Platform = ""
	l.write(files{"compose.yaml": `services: {nav: {image: "nav:1", platform: linux/arm64/v8}}`})
	l.refuses("built for linux/amd64, not linux/arm64/v8")
	l.write(files{"compose.yaml": `services: {nav: {image: "nav:1"}, cam: {image: "cam:1"}}`})
	l.has("cam:1", testImage{arch: "arm"})
	l.refuses("other images are for linux/arm")
	l.has("nav:1", testImage{arch: "arm64"})
	require.Contains(t, l.stage(), "linux/arm64: this platform")

	l.has("nav:1", testImage{savedAs: "localhost/acme/nav:1"})
	l.refuses("has only a similarly named image, localhost/acme/nav:1")
	l.has("nav:1", testImage{damage: "x"})
	l.refuses("layer 1 is missing or corrupt")
}
