package compose

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"

	"github.com/klauspost/compress/zstd"

	"github.com/starling-swarm/starling/artifacts/bounded"
)

// maxDocumentBytes bounds an image's manifest and config, as registries do.
const maxDocumentBytes = 4 << 20

// An archive is the unpacked output of docker save (moby, image/spec/v1.2.md). Each file is
// decompressed, so that releases share the unchanged parts of a layer, and named by its digest.
type archive struct {
	dir     string
	digests map[string]string // by path in the archive
}

// A savedImage is one entry of an archive's manifest.json.
type savedImage struct {
	Config   string
	RepoTags []string
	Layers   []string

	config imageConfig
}

type imageConfig struct {
	OS, Architecture string
	RootFS           struct {
		DiffIDs []string `json:"diff_ids"`
	}
}

func (i *savedImage) platform() string { return i.config.OS + "/" + i.config.Architecture }

func (a *archive) unpack(r io.Reader) error {
	a.digests = map[string]string{}
	links := map[string]string{}
	for t := tar.NewReader(r); ; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		switch name := path.Clean(h.Name); h.Typeflag {
		case tar.TypeSymlink:
			links[name] = path.Join(path.Dir(name), h.Linkname)
		case tar.TypeLink:
			links[name] = path.Clean(h.Linkname)
		case tar.TypeReg:
			if a.digests[name], err = a.store(t); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	for name, to := range links {
		a.digests[name] = a.digests[to]
	}
	_, err := io.Copy(io.Discard, r) // drain the padding, so that the engine's write succeeds
	return err
}

// store writes a file under the digest of its decompressed content.
func (a *archive) store(r io.Reader) (digest string, err error) {
	plain, err := decompress(r)
	if err != nil {
		return "", err
	}
	defer plain.Close()
	f, err := os.CreateTemp(a.dir, "")
	if err != nil {
		return "", err
	}
	h := sha256.New()
	_, err = io.Copy(io.MultiWriter(f, h), plain)
	if err = errors.Join(err, f.Chmod(0o644), f.Close()); err != nil {
		return "", err
	}
	digest = hex.EncodeToString(h.Sum(nil))
	return digest, os.Rename(f.Name(), filepath.Join(a.dir, digest))
}

func decompress(r io.Reader) (io.ReadCloser, error) {
	b := bufio.NewReaderSize(r, 1<<16)
	head, err := b.Peek(4)
	switch {
	case err != nil && err != io.EOF:
		return nil, err
	case bytes.HasPrefix(head, []byte("\x1f\x8b")):
		return gzip.NewReader(b)
	case string(head) == "\x28\xb5\x2f\xfd":
		z, err := zstd.NewReader(b)
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	}
	return io.NopCloser(b), nil
}

func (a *archive) decode(name string, into any) error {
	digest := a.digests[path.Clean(name)]
	if digest == "" {
		return fmt.Errorf("the saved image lacks %s", name)
	}
	data, err := bounded.ReadFile(filepath.Join(a.dir, digest), "an image's metadata", maxDocumentBytes)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

// image returns the archive's image, whose config and layers are named by their digests.
func (a *archive) image() (*savedImage, error) {
	var all []*savedImage
	if err := a.decode("manifest.json", &all); err != nil {
		return nil, err
	}
	if len(all) != 1 || all[0] == nil {
		return nil, fmt.Errorf("the engine saved %d images instead of one", len(all))
	}
	image := all[0]
	if err := a.decode(image.Config, &image.config); err != nil {
		return nil, err
	}
	image.Config = a.digests[path.Clean(image.Config)]
	want := image.config.RootFS.DiffIDs
	if len(want) != len(image.Layers) {
		return nil, fmt.Errorf("the image config lists %d layers, but %d were saved", len(want), len(image.Layers))
	}
	for i, name := range image.Layers {
		if image.Layers[i] = a.digests[path.Clean(name)]; "sha256:"+image.Layers[i] != want[i] {
			return nil, fmt.Errorf("layer %d is missing or corrupt: pull or build the image again", i+1)
		}
	}
	return image, nil
}

// moveTo moves the files of image into the release's image folder, and updates their names.
func (a *archive) moveTo(dir string, image *savedImage) error {
	move := func(name *string, pattern string) error {
		from := filepath.Join(a.dir, *name)
		*name = fmt.Sprintf(pattern, *name)
		if _, err := os.Stat(filepath.Join(dir, *name)); err == nil { // a shared or repeated layer
			return os.RemoveAll(from)
		}
		return os.Rename(from, filepath.Join(dir, *name))
	}
	err := errors.Join(os.MkdirAll(filepath.Join(dir, "layers"), 0o755), move(&image.Config, "%s.json"))
	for i := range image.Layers {
		err = errors.Join(err, move(&image.Layers[i], "layers/%s.tar"))
	}
	return err
}
