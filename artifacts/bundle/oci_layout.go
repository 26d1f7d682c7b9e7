package bundle

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// The files of an OCI image layout (image-spec, image-layout.md).
const (
	layoutFile = "oci-layout"
	indexFile  = "index.json"
)

// isLayout reports whether a directory is an OCI image layout.
func isLayout(dir string, info fs.FileInfo) bool {
	if !info.IsDir() {
		return false
	}
	for _, name := range []string{layoutFile, indexFile} {
		if i, err := os.Lstat(filepath.Join(dir, name)); err != nil || !i.Mode().IsRegular() {
			return false
		}
	}
	return true
}

// isSkopeoDir reports whether a directory is a container image in skopeo's own dir: format.
func isSkopeoDir(dir string, info fs.FileInfo) bool {
	if !info.IsDir() {
		return false
	}
	if i, err := os.Lstat(filepath.Join(dir, "version")); err != nil || !i.Mode().IsRegular() || i.Size() > 100 {
		return false
	}
	text, err := os.ReadFile(filepath.Join(dir, "version"))
	return err == nil && strings.HasPrefix(string(text), "Directory Transport Version:")
}

// A descriptor refers to a blob (image-spec, descriptor.md).
type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int64             `json:"size"`
	Platform    ociPlatform       `json:"platform"`
	Annotations map[string]string `json:"annotations"`
}

// A document is an OCI index, manifest or config. An index has Manifests, a manifest has Layers and
// Config, and a config has RootFS and a platform.
type document struct {
	Manifests []descriptor `json:"manifests"`
	Layers    []descriptor `json:"layers"`
	Config    descriptor   `json:"config"`
	RootFS    struct {
		DiffIDs []string `json:"diff_ids"` // digests of the uncompressed layers
	} `json:"rootfs"`
	ociPlatform
}

// blobs opens a file of a layout.
type blobs func(name string) (*io.SectionReader, error)

// openLayout lists the image in an OCI layout directory.
func (t *tree) openLayout(real string) error {
	a := &archiveSource{ctx: t.ctx, path: t.path}
	t.from = a
	root, err := os.OpenRoot(real)
	if err != nil {
		return fmt.Errorf("read image: %w", err)
	}
	defer root.Close() //nolint:errcheck // open for reading only
	return t.openLayers(a, func(name string) (*io.SectionReader, error) {
		f, err := root.OpenFile(filepath.FromSlash(name), os.O_RDONLY|openFlags|largeFile, 0)
		if err != nil {
			return nil, err
		}
		return a.track(f)
	})
}

// openLayers selects an image of a layout and lists its layers.
func (t *tree) openLayers(a *archiveSource, open blobs) error {
	index, err := open(indexFile)
	if err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	c := &imageSelector{open: open, platform: t.platform, tag: t.tag}
	d, err := c.pick(index)
	t.notice(c)
	if err == nil && len(d.Layers) == 0 {
		err = errNoLayers
	}
	if err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	layer := func(i int) (*io.SectionReader, error) {
		blob, err := d.Layers[i].open(open)
		if err != nil {
			return nil, err
		}
		return a.decompress(blob)
	}
	if !t.container {
		return t.flattenLayers(a, len(d.Layers), layer)
	}
	config, err := d.Config.open(open)
	if err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	return t.addContainerImage(a, config, len(d.Layers), layer)
}

// notice adds a warning to t if c selected a container image that the user did not specify
// explicitly.
func (t *tree) notice(c *imageSelector) {
	if c.notice != "" {
		t.notes = append(t.notes, Warning{Name: t.path, What: c.notice, Advice: "to select a different image, set the variant's platform= label"})
	}
}

// flattenLayers lists the tree that results from applying the n layers of a container image in
// order. blob returns layer i, decompressed.
func (t *tree) flattenLayers(a *archiveSource, n int, blob func(i int) (*io.SectionReader, error)) error {
	t.packed, t.flattened = true, true
	names := map[string]*archiveEntry{}
	for i := range n {
		l := &layer{names: map[string]*archiveEntry{}, from: a, faults: &t.faults}
		b, err := blob(i)
		if err == nil {
			err = l.readTar(b, names)
		}
		if err != nil {
			return fmt.Errorf("image %s: layer %d of %d: %w", t.path, i+1, n, err)
		}
		l.applyTo(names)
		if len(names) > maxArchiveEntries {
			return fmt.Errorf("image %s: %w", t.path, errNames)
		}
	}
	t.adaptSystemRoot(names)
	return t.addArchiveEntries(a, names)
}

// open verifies the blob and returns it.
func (d *descriptor) open(open blobs) (*io.SectionReader, error) {
	hex, ok := strings.CutPrefix(d.Digest, "sha256:")
	want, err := manifest.ParseDigest(hex)
	if !ok || err != nil {
		return nil, fmt.Errorf("blob %q: only sha256 digests are supported", d.Digest)
	}
	b, err := open(path.Join("blobs", "sha256", hex))
	if err != nil {
		return nil, fmt.Errorf("blob %s is not in the image (%v); copy the image again", want.Short(), err)
	}
	got, err := digestOf(b)
	if err != nil {
		return nil, err
	}
	if got != want || b.Size() != d.Size {
		return nil, fmt.Errorf("blob %s is damaged: %w; copy the image again", want.Short(), manifest.ErrDigest)
	}
	return b, nil
}

// relative returns the relative path from the directory dir to the path given as to. Both are paths
// in the image.
func relative(dir, to string) string {
	if dir == "." {
		dir = ""
	}
	rel, err := filepath.Rel("/"+dir, "/"+to)
	if err != nil {
		return to // unreachable: both paths are absolute
	}
	return filepath.ToSlash(rel)
}
