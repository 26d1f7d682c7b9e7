package bundle

import (
	"crypto/sha256"
	"errors"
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

// isCopy reports whether a directory is how skopeo leaves a container image there with
// dir:, in a form of its own.
func isCopy(dir string, info fs.FileInfo) bool {
	if !info.IsDir() {
		return false
	}
	if i, err := os.Lstat(filepath.Join(dir, "version")); err != nil || !i.Mode().IsRegular() || i.Size() > 100 {
		return false
	}
	text, err := os.ReadFile(filepath.Join(dir, "version"))
	return err == nil && strings.HasPrefix(string(text), "Directory Transport Version:")
}

// A descriptor names a blob (image-spec, descriptor.md).
type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int64             `json:"size"`
	Platform    ociPlatform       `json:"platform"`
	Annotations map[string]string `json:"annotations"`
}

// A document is an index, a manifest, or the config that a manifest names: the first has
// manifests, the second layers, the last says a platform.
type document struct {
	Manifests []descriptor `json:"manifests"`
	Layers    []descriptor `json:"layers"`
	Config    descriptor   `json:"config"`
	RootFS    struct {
		DiffIDs []string `json:"diff_ids"` // digests of the layers, unpacked
	} `json:"rootfs"`
	ociPlatform
}

// blobs opens a file of a layout.
type blobs func(name string) (*io.SectionReader, error)

// openLayout lists the image in a layout that is a directory.
func (t *tree) openLayout(real string) error {
	a := &archiveSource{ctx: t.ctx, path: t.path}
	t.from = a
	root, err := os.OpenRoot(real)
	if err != nil {
		return fmt.Errorf("read image: %w", err)
	}
	defer root.Close() //nolint:errcheck // open for reading only
	return t.openLayers(a, func(name string) (*io.SectionReader, error) {
		f, err := root.OpenFile(filepath.FromSlash(name), os.O_RDONLY|openFlags, 0)
		if err != nil {
			return nil, err
		}
		info, err := f.Stat()
		if err != nil {
			return nil, errors.Join(err, f.Close())
		}
		a.files, a.before = append(a.files, f), append(a.before, info)
		return io.NewSectionReader(cancellableFile{a.ctx, f}, 0, info.Size()), nil
	})
}

// openLayers lists the image of a layout: its layers one over the other.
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
		return a.unpack(blob)
	}
	if !t.container {
		return t.stack(a, len(d.Layers), layer)
	}
	config, err := d.Config.open(open)
	if err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	return t.contain(a, config, len(d.Layers), layer)
}

// notice says what was chosen that nobody asked for.
func (t *tree) notice(c *imageSelector) {
	if c.notice != "" {
		t.notes = append(t.notes, Warning{Name: t.path, What: c.notice, Advice: "a variant's label platform= names another"})
	}
}

// stack lists a container image of n layers, one over the other. layer returns one of them,
// unpacked.
func (t *tree) stack(a *archiveSource, n int, blob func(i int) (*io.SectionReader, error)) error {
	t.packed, t.contained = true, true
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
		l.over(names)
		if len(names) > maxArchiveEntries {
			return fmt.Errorf("image %s: %w", t.path, errNames)
		}
	}
	t.confine(names)
	return t.fill(a, names)
}

// open verifies the blob and returns it.
func (d *descriptor) open(open blobs) (*io.SectionReader, error) {
	hex, ok := strings.CutPrefix(d.Digest, "sha256:")
	want, err := manifest.ParseDigest(hex)
	if !ok || err != nil {
		return nil, fmt.Errorf("blob %q: only sha256 digests are read here", d.Digest)
	}
	b, err := open(path.Join("blobs", "sha256", hex))
	if err != nil {
		return nil, fmt.Errorf("blob %s is not in the image (%v); copy the image again", want.Short(), err)
	}
	h := sha256.New()
	if _, err := io.Copy(h, io.NewSectionReader(b, 0, b.Size())); err != nil {
		return nil, err
	}
	if manifest.Digest(h.Sum(nil)) != want || b.Size() != d.Size {
		return nil, fmt.Errorf("blob %s is damaged: %w; copy the image again", want.Short(), manifest.ErrDigest)
	}
	return b, nil
}

// relative is the way from a directory to another path, both in the image.
func relative(dir, to string) string {
	if dir == "." {
		dir = ""
	}
	rel, err := filepath.Rel("/"+dir, "/"+to)
	if err != nil {
		return to // both are absolute: it cannot be
	}
	return filepath.ToSlash(rel)
}
