package bundle

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"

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
			return fmt.Errorf("image %s: layer %d of %d does not match the image config, so robots cannot load the image; recreate the image with \"docker import\" from an uncompressed tar file, then run \"docker save\" again", t.path, i+1, n)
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
