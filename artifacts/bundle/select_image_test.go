package bundle_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// single adds an image as umoci and skopeo do: with a tag, and with its platform only in the
// config. Its only file identifies the image.
func (l layoutDir) single(t testing.TB, platform, tag string) map[string]any {
	layer := l.blob(gzipped(t, packTar(t, named{"./", "", 0}, named{"is", tag, 0})))
	config := []byte(`{"architecture":"` + platform + `","os":"linux","config":{}}`)
	if platform == "" {
		config = []byte(`["of an artifact"]`)
	}
	data, err := json.Marshal(map[string]any{"schemaVersion": 2, "config": l.blob(config), "layers": []any{layer}})
	require.NoError(t, err)
	d := l.blob(data)
	d["mediaType"] = "application/vnd.oci.image.manifest.v1+json"
	if tag != "" {
		d["annotations"] = map[string]string{"org.opencontainers.image.ref.name": tag}
	}
	return d
}

func (l layoutDir) index(t testing.TB, list ...map[string]any) []byte {
	data, err := json.Marshal(map[string]any{"schemaVersion": 2, "manifests": list})
	require.NoError(t, err)
	return data
}

// nested adds an index under a tag, as buildah's "manifest push --all" does.
func (l layoutDir) nested(t testing.TB, tag string, list ...map[string]any) map[string]any {
	d := l.blob(l.index(t, list...))
	d["mediaType"] = "application/vnd.oci.image.index.v1+json"
	d["annotations"] = map[string]string{"org.opencontainers.image.ref.name": tag}
	return d
}

// withPlatform sets the platform of a descriptor to an architecture such as "arm64" or "arm/v7".
func withPlatform(d map[string]any, arch string) map[string]any {
	arch, variant, _ := strings.Cut(arch, "/")
	d["platform"] = map[string]string{"os": "linux", "architecture": arch, "variant": variant}
	return d
}

// In the layouts that tools write, an image is selected by its platform, its tag, or both.
func TestChoiceOfAnImage(t *testing.T) {
	empty := func() layoutDir { return layoutDir{"oci-layout": []byte(`{"imageLayoutVersion":"1.0.0"}`)} }
	one := func(arch string) func() layoutDir {
		return func() layoutDir {
			l := empty()
			l["index.json"] = l.index(t, l.single(t, arch, "v1"))
			return l
		}
	}
	three := func() layoutDir {
		l := empty()
		again := l.single(t, "arm64", "v2")
		again["annotations"] = map[string]string{"org.opencontainers.image.ref.name": "latest"}
		l["index.json"] = l.index(t, l.single(t, "arm64", "v1"), l.single(t, "arm64", "v2"), again, l.single(t, "amd64", "pc"))
		return l
	}
	lists := func() layoutDir {
		l := empty()
		old := l.nested(t, "old", withPlatform(l.single(t, "arm64", "old-arm"), "arm64"), withPlatform(l.single(t, "amd64", "old-amd"), "amd64"))
		fresh := l.nested(t, "new", withPlatform(l.single(t, "arm64", "new-arm"), "arm64"), withPlatform(l.single(t, "amd64", "new-amd"), "amd64"))
		l["index.json"] = l.index(t, old, fresh)
		return l
	}
	arms := func(list ...string) func() layoutDir { // each image declares its platform
		return func() layoutDir {
			l := empty()
			var all []map[string]any
			for _, arch := range list {
				all = append(all, withPlatform(l.single(t, arch, strings.ReplaceAll(arch, "/", "-")), strings.TrimRight(arch, "'")))
			}
			l["index.json"] = l.index(t, l.nested(t, "all", all...))
			return l
		}
	}
	// docker buildx stores an attestation next to the image.
	attested := func() layoutDir {
		l := empty()
		from := l.single(t, "", "from")
		from["platform"] = map[string]string{"os": "unknown", "architecture": "unknown"}
		l["index.json"] = l.index(t, l.nested(t, "all", withPlatform(l.single(t, "arm64", "app"), "arm64"), from))
		return l
	}
	deep := func() layoutDir {
		l := empty()
		d := l.single(t, "arm64", "app")
		for range 6 {
			d = l.nested(t, "all", d)
		}
		l["index.json"] = l.index(t, d)
		return l
	}
	for name, c := range map[string]struct {
		layout             func() layoutDir
		tag, platform, got string
		err                error
		says               string
	}{
		"the only one":                  {layout: one("arm64"), got: "v1"},
		"its config says the platform":  {layout: one("arm64"), platform: "linux/arm64", got: "v1"},
		"the config says another":       {layout: one("amd64"), platform: "linux/arm64", err: bundle.ErrPlatforms, says: "(available: linux/amd64): found 0 images for linux/arm64"},
		"the config is no image's":      {layout: one(""), platform: "linux/arm64", got: "v1"},
		"its tag":                       {layout: one("arm64"), tag: ":v1", got: "v1"},
		"no such tag":                   {layout: one("arm64"), tag: ":v3", err: bundle.ErrTags, says: "tag not found (available: v1 (linux/arm64))"},
		"several tags":                  {layout: three, err: bundle.ErrTags, says: "latest (linux/arm64), pc (linux/amd64), v1 (linux/arm64), v2 (linux/arm64)"},
		"several tags for the platform": {layout: three, platform: "linux/arm64", err: bundle.ErrTags, says: "latest (linux/arm64), v1 (linux/arm64), v2 (linux/arm64)): select an image"},
		"one tag for the platform":      {layout: three, platform: "linux/amd64", got: "pc"},
		"one of several":                {layout: three, tag: ":v1", got: "v1"},
		"one image under two tags":      {layout: three, tag: ":latest", got: "v2"},
		"a tag of another platform":     {layout: three, tag: ":pc", platform: "linux/arm64", err: bundle.ErrPlatforms},
		"in one of several indexes":     {layout: lists, tag: ":new", platform: "linux/arm64", got: "new-arm"},
		"in several indexes":            {layout: lists, platform: "linux/arm64", err: bundle.ErrTags, says: "new (linux/arm64), old (linux/arm64)"},
		"an index of two":               {layout: lists, tag: ":old", err: bundle.ErrPlatforms, says: "(available: linux/amd64, linux/arm64); select one"},
		"two of one platform":           {layout: arms("arm", "arm'"), platform: "linux/arm", err: bundle.ErrPlatforms, says: "found 2 images for linux/arm"},
		"a processor's variant":         {layout: arms("arm/v6", "arm/v7"), platform: "linux/arm/v6", got: "arm-v6"},
		"another variant":               {layout: arms("arm/v6", "arm/v7"), platform: "linux/arm/v7", got: "arm-v7"},
		"the best that runs there":      {layout: arms("arm/v5", "arm/v6", "arm/v8"), platform: "linux/arm/v7", got: "arm-v6"},
		"none that runs there":          {layout: arms("arm/v7", "arm64"), platform: "linux/arm/v6", err: bundle.ErrPlatforms, says: "(available: linux/arm/v7, linux/arm64): found 0 images for linux/arm/v6"},
		"the usual variant":             {layout: arms("arm/v5", "arm/v6", "arm/v7", "arm64/v8"), platform: "linux/arm", got: "arm-v7"},
		"a variant by another name":     {layout: arms("arm/v7", "arm64/v8"), platform: "linux/arm64", got: "arm64-v8"},
		"as people say it":              {layout: arms("arm/v6", "arm/v7", "arm64/v8"), platform: "arm/v6", got: "arm-v6"},
		"as uname says it":              {layout: arms("arm/v7", "arm64/v8"), platform: "aarch64", got: "arm64-v8"},
		"as Debian says it":             {layout: arms("arm/v6", "arm/v7"), platform: "linux/armhf", got: "arm-v7"},
		"with the usual variant":        {layout: arms("arm/v7", "arm64"), platform: "linux/arm64/v8", got: "arm64"},
		"any rather than none":          {layout: arms("amd64/v3", "arm64"), platform: "linux/amd64", got: "amd64-v3"},
		"an attestation beside it":      {layout: attested, got: "app"},
		"indexes without end":           {layout: deep, says: "indexes nested 5 levels deep are not supported"},
		"nothing":                       {layout: func() layoutDir { l := empty(); l["index.json"] = l.index(t); return l }, says: "no container image with layers"},
	} {
		t.Run(name, func(t *testing.T) {
			path := c.layout().write(t) + c.tag
			require.True(t, bundle.IsArchive(path))
			s := spec(path)
			if c.platform != "" {
				s.Variants[0].Match["platform"] = c.platform
			}
			if c.got == "" {
				_, err := bundle.Look(path, c.platform)
				require.ErrorContains(t, err, c.says)
				if c.err != nil {
					require.ErrorIs(t, err, c.err)
				}
				return
			}
			out, r := build(t, s)
			require.Equal(t, c.got, unpack(t, open(t, out), r.Variants[0].Manifest)["is 644"])
		})
	}
}

// Robots report only "linux/arm", without a CPU variant. Selecting an image by its CPU variant must
// still give a release that matches them. Without a variant, a warning names the selected image.
func TestVariantOfAProcessor(t *testing.T) {
	l := layoutDir{"oci-layout": []byte(`{}`)}
	l["index.json"] = l.index(t, l.nested(t, "all", withPlatform(l.single(t, "arm", "seven"), "arm/v7"), withPlatform(l.single(t, "arm", "six"), "arm/v6")))
	path := l.write(t)
	s := spec(path)
	s.Variants[0].Match = map[string]string{"platform": "linux/arm/v6", "model": "mk1"}
	_, r := build(t, s)
	require.Equal(t, map[string]string{"platform": "linux/arm", "model": "mk1"}, r.Variants[0].Match)

	found, err := bundle.Look(path, "linux/arm")
	require.NoError(t, err)
	require.Contains(t, strings.Join(found.Warnings, "\n"), "several images (linux/arm/v6, linux/arm/v7), and the release uses the image for linux/arm/v7")
	found, err = bundle.Look(path, "linux/arm/v7")
	require.NoError(t, err)
	require.NotContains(t, strings.Join(found.Warnings, "\n"), "uses the image for")
}

// A layer's hard link may go through a symbolic link of a lower layer. It may also point to a
// symbolic link, which then has two names.
func TestHardLinksOfLayers(t *testing.T) {
	l := layoutDir{"oci-layout": []byte(`{}`)}
	below := packTar(t, named{"usr/bin/", "", 0}, named{"usr/bin/sh", "->dash", 0}, named{"bin", "->usr/bin", 0})
	above := packTar(t, named{"bin/a", "abc", 0o755}, named{"bin/b", "=>bin/a", 0}, named{"usr/bin/c", "=>/bin/b", 0}, named{"bin/bash", "=>bin/sh", 0})
	l["index.json"] = l.index(t, l.image(t, "", [][]byte{below, above}))
	out, r := build(t, spec(l.write(t)))
	require.Equal(t, map[string]string{
		"usr 755": "/", "usr/bin 755": "/", "bin 0": "->usr/bin", "usr/bin/a 755": "abc", "usr/bin/b 755": "abc", "usr/bin/c 755": "abc",
		"usr/bin/sh 0": "->dash", "usr/bin/bash 0": "->dash",
	}, unpack(t, open(t, out), r.Variants[0].Manifest))
}

// A missing config is an error, because the layout is incomplete.
func TestMissingConfig(t *testing.T) {
	l := layoutDir{"oci-layout": []byte(`{}`)}
	l["index.json"] = l.index(t, l.single(t, "arm64", "v1"))
	delete(l, "blobs/sha256/"+manifest.Sum([]byte(`{"architecture":"arm64","os":"linux","config":{}}`)).String())
	_, err := imageOf(t, l.write(t))
	require.ErrorContains(t, err, "is not in the image")
}

// When a layer replaces a directory with a link, umoci 0.4.7 writes the link first and then
// whiteouts for the directory's contents. The link's target must not be deleted.
func TestWhiteoutBehindALinkOfItsLayer(t *testing.T) {
	l := layoutDir{"oci-layout": []byte(`{}`)}
	below := packTar(t, named{"opt/app/", "", 0}, named{"opt/app/one", "gone", 0}, named{"srv/one", "stays", 0}, named{"d2/x", "gone", 0},
		named{"lib", "->usr/lib", 0}, named{"usr/lib/old", "gone", 0})
	above := packTar(t, named{"d2", "file", 0}, named{"d2/.wh.x", "", 0}, named{"opt/", "", 0}, named{"opt/app", "->../srv", 0}, named{"opt/app/.wh.one", "", 0},
		named{"lib/.wh.old", "", 0}, named{"lib/new", "new", 0}) // a link in a lower layer is followed
	l["index.json"] = l.index(t, l.image(t, "", [][]byte{below, gzipped(t, above)}))
	path := l.write(t)
	out, r := build(t, spec(path))
	require.Equal(t, map[string]string{
		"d2 644": "file", "lib 0": "->usr/lib", "opt 755": "/", "opt/app 0": "->../srv", "srv 755": "/", "srv/one 644": "stays",
		"usr 755": "/", "usr/lib 755": "/", "usr/lib/new 644": "new",
	}, unpack(t, open(t, out), r.Variants[0].Manifest))
}

// skopeo's dir: format looks like an ordinary directory, but is never meant to be shipped as one.
func TestSkopeoDirFormatIsRefused(t *testing.T) {
	dir := writeTree(t, map[string]string{"version": "Directory Transport Version: 1.1\n", "manifest.json": "{}", "0f3a": "layer"})
	require.True(t, bundle.IsArchive(dir))
	_, err := imageOf(t, dir)
	require.ErrorContains(t, err, "skopeo copy dir:"+dir+" oci:DIR")
	_, err = imageOf(t, writeTree(t, map[string]string{"version": "1.1\n", "manifest.json": "{}"}))
	require.NoError(t, err)
}

// An existing path with a colon is not split into a path and a tag.
func TestPathWithAColon(t *testing.T) {
	dir := writeTree(t, map[string]string{"a:b/run": "x"})
	m, err := imageOf(t, dir+"/a:b")
	require.NoError(t, err)
	require.Equal(t, "run", m.Entries[0].Path)
	require.False(t, bundle.IsArchive(dir+"/a:c"))
	_, err = imageOf(t, writeFile(t, "a.tar", appTar(t))+":v1")
	require.ErrorContains(t, err, "so it has no tags")
}

// A release uses the architecture names that robots report, whichever alias was given.
func TestPlatformAliasesAreNormalized(t *testing.T) {
	for said, want := range map[string]string{
		"linux/arm64": "linux/arm64", "arm64/v8": "linux/arm64", "aarch64": "linux/arm64", "linux/arm/v7": "linux/arm", "linux/armhf": "linux/arm",
		"x86_64": "linux/amd64", "linux/amd64/v3": "linux/amd64", "darwin/arm64": "darwin/arm64", "linux/mips64le": "linux/mips64le", "mine": "mine",
	} {
		v := bundle.VariantSpec{Match: map[string]string{"platform": said, "model": "mk1"}}
		require.Equal(t, map[string]string{"platform": want, "model": "mk1"}, v.Robots(), said)
	}
	require.Nil(t, (&bundle.VariantSpec{}).Robots())
}
