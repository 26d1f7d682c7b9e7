package bundle

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// ContainerDriver installs variants that podman or docker runs on the robots.
const ContainerDriver = manifest.ContainerDriver

// An image for ContainerDriver contains the files that podman load and docker load read from a tar
// file: savedFile, the container image's config unchanged, and its uncompressed layers. As a
// result, images share chunks where their layers share content, and the container image has the
// same ID on the robot as on the build machine.
const (
	containerConfig = "image.json"
	containerLayers = "layers/"
)

// containerTag returns the tag of a container image on robots, derived from its config's digest.
func containerTag(config manifest.Digest) string { return "localhost/starling:" + config.String()[:24] }

// addContainerImage adds the config and the n layers of a container image to the tree as separate
// files, without merging the layers. The function blob returns layer i, decompressed.
func (t *tree) addContainerImage(a *archiveSource, config *io.SectionReader, n int, blob func(i int) (*io.SectionReader, error)) error {
	t.packed = true
	d, err := readDocument(config)
	if err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	t.imagePlatform = d.ociPlatform
	if len(d.RootFS.DiffIDs) != n {
		return fmt.Errorf("image %s: the config lists %d layers, but the image has %d; save the image again", t.path, len(d.RootFS.DiffIDs), n)
	}
	file := func(r *io.SectionReader) *archiveEntry { return &archiveEntry{mode: 0o644, bytes: r} }
	names := map[string]*archiveEntry{containerConfig: file(config), "layers": {mode: fs.ModeDir | 0o755}}
	saved := savedImage{Config: containerConfig}
	for i := range n {
		b, err := blob(i)
		if err != nil {
			return fmt.Errorf("image %s: layer %d of %d: %w", t.path, i+1, n, err)
		}
		sum, err := digestOf(b)
		if err != nil {
			return fmt.Errorf("image %s: layer %d of %d: %w", t.path, i+1, n, err)
		}
		if d.RootFS.DiffIDs[i] != "sha256:"+sum.String() {
			return fmt.Errorf("image %s: layer %d of %d does not match the image config, so robots cannot load the image; run \"docker save\" again, and if the image came from \"docker import\", first import it from an uncompressed tar file", t.path, i+1, n)
		}
		name := containerLayers + sum.String() + ".tar"
		names[name] = file(b)
		saved.Layers = append(saved.Layers, name)
	}
	sum, err := digestOf(config)
	if err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	saved.RepoTags = []string{containerTag(sum)}
	list, err := json.Marshal([]savedImage{saved})
	if err != nil {
		return err
	}
	r, err := a.spoolAll(bytes.NewReader(list))
	if err != nil {
		return err
	}
	names[savedFile] = file(r)
	return t.addArchiveEntries(a, names)
}

func digestOf(r *io.SectionReader) (manifest.Digest, error) {
	h := sha256.New()
	_, err := io.Copy(h, io.NewSectionReader(r, 0, r.Size()))
	return manifest.Digest(h.Sum(nil)), err
}

// notContainerError returns the error for an input that must be a container image but is not.
func (t *tree) notContainerError() error {
	return fmt.Errorf("image %s is not a container image, which driver %s requires; create one with podman save NAME -o FILE.tar, or docker save", t.path, ContainerDriver)
}

// savedFile lists the images in an archive written by docker save, or by crane, kaniko, jib or nix
// (moby, image/spec/v1.2.md, "Combined Image JSON + Filesystem Changeset Format").
const savedFile = "manifest.json"

// A savedImage is one image in savedFile. Its files can be anywhere in the archive.
type savedImage struct {
	Config   string
	RepoTags []string // "nav:1.5"
	Layers   []string // tar files, possibly compressed; the base layer comes first
}

// savedImages parses savedFile, the manifest.json that docker save writes. If the archive is not a
// saved container image, it returns nil. This is not an error, because many other trees also have a
// manifest.json.
func savedImages(open blobs) []savedImage {
	r, err := open(savedFile)
	if err != nil || r.Size() > maxDocument {
		return nil
	}
	var all []savedImage
	if err := json.NewDecoder(io.NewSectionReader(r, 0, r.Size())).Decode(&all); err != nil || len(all) == 0 {
		return nil
	}
	for _, i := range all {
		if _, err := open(i.Config); err != nil || len(i.Layers) == 0 {
			return nil
		}
	}
	return all
}

// openSaved lists the selected image of an archive written by docker save.
func (t *tree) openSaved(a *archiveSource, open blobs, all []savedImage) error {
	c := &imageSelector{open: open, platform: t.platform, tag: t.tag}
	var sums [][]string // for each image, the digests of its uncompressed layers
	for i, s := range all {
		r, err := open(s.Config)
		if err != nil {
			return fmt.Errorf("image %s: %w", t.path, err)
		}
		d, err := readDocument(r)
		if err != nil {
			return fmt.Errorf("image %s: %w", t.path, err)
		}
		sums = append(sums, d.RootFS.DiffIDs)
		l := candidate{descriptor: descriptor{Digest: strconv.Itoa(i)}, platform: d.ociPlatform, tags: s.RepoTags}
		if t.tag == "" || slices.ContainsFunc(s.RepoTags, func(tag string) bool { return tag == t.tag || strings.HasSuffix(tag, ":"+t.tag) }) {
			c.candidates = append(c.candidates, l)
		}
	}
	if len(c.candidates) == 0 {
		var have []string
		for _, s := range all {
			have = append(have, s.RepoTags...)
		}
		return fmt.Errorf("image %s: tag not found (available: %s): %w", t.path, strings.Join(have, ", "), ErrTags)
	}
	l, err := c.choose()
	t.notice(c)
	if err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	n, err := strconv.Atoi(l.Digest) // the index stored above
	if err != nil {
		return err
	}
	layer := func(i int) (*io.SectionReader, error) {
		r, err := open(all[n].Layers[i])
		if err == nil {
			r, err = a.decompress(r)
		}
		if err != nil || t.container { // addContainerImage makes a stricter check
			return r, err
		}
		return r, verifyLayer(r, sums[n], i, all[n].Layers)
	}
	if !t.container {
		return t.flattenLayers(a, len(all[n].Layers), layer)
	}
	config, err := open(all[n].Config)
	if err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	return t.addContainerImage(a, config, len(all[n].Layers), layer)
}

// verifyLayer checks the content of layer i against sums, the layer digests from the image's
// config. If sums is empty, it does nothing. A layer that does not match the config is still
// accepted if it matches the digest in its own file name. This exception is needed after "podman
// import root.tar.xz", which writes the digest of the compressed file into the config.
func verifyLayer(r *io.SectionReader, sums []string, i int, layers []string) error {
	if len(sums) == 0 {
		return nil
	}
	if len(sums) != len(layers) {
		return errors.New("the image config lists a different number of layers; save the image again")
	}
	got, err := digestOf(r)
	if err != nil {
		return err
	}
	if want, err := manifest.ParseDigest(sums[i]); (err != nil || got != want) && path.Base(layers[i]) != got.String()+".tar" {
		return fmt.Errorf("the layer is corrupt: %w; save the image again", manifest.ErrDigest)
	}
	return nil
}
