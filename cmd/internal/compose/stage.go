package compose

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Stage puts all that robots need of the compose file at path into an empty directory, with what there is of the
// files also, which are relative to it.
func Stage(ctx context.Context, path, dir string, also ...string) (warnings []string, err error) {
	images, warnings, err := stageFiles(ctx, path, dir, also)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return warnings, save(ctx, images, filepath.Join(dir, manifest.ComposeImages))
}

// stageFiles is Stage without the images, which it returns.
func stageFiles(ctx context.Context, path, dir string, also []string) (images, warnings []string, err error) {
	f, err := read(path)
	if err != nil {
		return nil, nil, err
	}
	images, unnamed := f.images()
	grace, unbounded := f.grace()
	beside, outside := f.beside()
	for _, name := range append([]string{".env"}, also...) { // compose reads the first unasked
		beside = append(beside, mention{path: name, optional: true})
	}
	if err := errors.Join(unnamed, unbounded, outside, gather(ctx, beside, filepath.Dir(path), dir)); err != nil {
		return nil, nil, err
	}
	if err := os.Mkdir(filepath.Join(dir, manifest.ComposeImages), 0o755); err != nil {
		return nil, nil, fmt.Errorf("the name %s is needed for its images: %w", manifest.ComposeImages, err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, nil, err
	}
	services, err := json.Marshal(f.started())
	if grace > 0 {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, manifest.ComposeGrace), fmt.Append(nil, math.Ceil(grace.Seconds())), 0o644))
	}
	return images, f.warnings(path, beside), errors.Join(err,
		os.WriteFile(filepath.Join(dir, manifest.ComposeFiles[0]), text, 0o644), // the name that robots look for first
		os.WriteFile(filepath.Join(dir, manifest.ComposeServices), services, 0o644))
}

// ErrNoImages is wrapped when no engine of this machine has all images.
var ErrNoImages = errors.New("its images are not here")

// whoHas is the engine of this machine that has all images.
func whoHas(ctx context.Context, images []string) (string, error) {
	var errs []error
	for _, name := range []string{"podman", "docker"} {
		engine, err := exec.LookPath(name)
		if err != nil {
			continue
		}
		out, err := exec.CommandContext(ctx, engine, append([]string{"image", "inspect", "--format", "{{.Id}}"}, images...)...).CombinedOutput()
		if err == nil {
			return engine, nil
		}
		lines := strings.Split(strings.TrimSpace(string(out)), "\n")
		errs = append(errs, fmt.Errorf("%s: %s", name, strings.TrimPrefix(lines[len(lines)-1], "Error: ")))
	}
	if len(errs) == 0 {
		return "", errors.New("neither podman nor docker is installed")
	}
	return "", errors.Join(errs...)
}

// save writes images that podman or docker has here into a folder.
func save(ctx context.Context, images []string, dir string) error {
	engine, err := whoHas(ctx, images)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoImages, err)
	}
	args := []string{"save"}
	if filepath.Base(engine) == "podman" {
		args = append(args, "--multi-image-archive")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := exec.CommandContext(ctx, engine, append(args, images...)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	a := archive{dir: dir, files: map[string]string{}}
	bad := a.read(out)
	if bad != nil {
		cancel()
	}
	if err := cmd.Wait(); err != nil && (bad == nil || stderr.Len() > 0) {
		lines := strings.Split(strings.TrimSpace(stderr.String()), "\n")
		return fmt.Errorf("%s save: %s", filepath.Base(engine), strings.TrimPrefix(lines[len(lines)-1], "Error: "))
	}
	if bad != nil {
		return fmt.Errorf("what %s save wrote: %w", filepath.Base(engine), bad)
	}
	return a.list(images)
}

// An archive is what docker save writes (moby, image/spec/v1.2.md), while it is unpacked: each file under
// the digest of its contents, so that equal layers are one file whatever they are called.
type archive struct {
	dir   string
	files map[string]string // names in the folder, by those in the archive
	first []byte            // manifest.json
}

// An image is one entry of its manifest.json.
type image struct {
	Config   string
	RepoTags []string
	Layers   []string
}

func (a *archive) read(r io.Reader) error {
	if err := os.MkdirAll(filepath.Join(a.dir, "layers"), 0o755); err != nil {
		return err
	}
	links := map[string]string{}
	for t := tar.NewReader(r); ; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		name := path.Clean(h.Name)
		switch {
		case h.Typeflag == tar.TypeSymlink || h.Typeflag == tar.TypeLink:
			to := path.Clean(h.Linkname)
			if h.Typeflag == tar.TypeSymlink {
				to = path.Join(path.Dir(name), h.Linkname)
			}
			links[name] = to
		case h.Typeflag != tar.TypeReg:
		case name == "manifest.json":
			if a.first, err = io.ReadAll(t); err != nil {
				return err
			}
		default:
			if a.files[name], err = a.keep(t); err != nil {
				return err
			}
		}
	}
	for name, to := range links {
		a.files[name] = a.files[to]
	}
	return nil
}

// keep writes a file under its digest.
func (a *archive) keep(r io.Reader) (string, error) {
	f, err := os.CreateTemp(a.dir, ".new-*")
	if err != nil {
		return "", err
	}
	h := sha256.New()
	_, err = io.Copy(io.MultiWriter(f, h), r)
	if err = errors.Join(err, f.Chmod(0o644), f.Close()); err != nil {
		return "", err
	}
	name := hex.EncodeToString(h.Sum(nil))
	return name, os.Rename(f.Name(), filepath.Join(a.dir, name))
}

// list names the files as the images need them, removes all others, and writes the images' list. Each image
// is called as the compose file calls it.
func (a *archive) list(names []string) error {
	var all []image
	if err := json.Unmarshal(a.first, &all); err != nil {
		return fmt.Errorf("its list of images: %w", err)
	}
	moved := map[string]string{}
	use := func(name, as string) (string, error) {
		digest := a.files[path.Clean(name)]
		if digest == "" {
			return "", fmt.Errorf("%s is not in it", name)
		}
		to := fmt.Sprintf(as, digest)
		if moved[digest] != "" {
			return to, nil
		}
		moved[digest] = to
		return to, os.Rename(filepath.Join(a.dir, digest), filepath.Join(a.dir, to))
	}
	for i := range all {
		image, tags := &all[i], all[i].RepoTags
		image.RepoTags = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return !slices.ContainsFunc(tags, func(tag string) bool { return tag == name || strings.HasSuffix(tag, "/"+name) })
		})
		var err error
		if image.Config, err = use(image.Config, "%s.json"); err != nil {
			return err
		}
		for j := range image.Layers {
			if image.Layers[j], err = use(image.Layers[j], "layers/%s.tar"); err != nil {
				return err
			}
		}
	}
	slices.SortFunc(all, func(a, b image) int { return strings.Compare(a.Config, b.Config) })
	left, err := os.ReadDir(a.dir)
	if err != nil {
		return err
	}
	for _, e := range left { // of other forms of the same images
		if !e.IsDir() && !strings.HasSuffix(e.Name(), ".json") {
			if err := os.Remove(filepath.Join(a.dir, e.Name())); err != nil {
				return err
			}
		}
	}
	data, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(a.dir, "manifest.json"), data, 0o644)
}
