package compose

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	imageref "github.com/distribution/reference"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// An imageUse is a place where a project names an image.
type imageUse struct {
	name     string // as written, with :latest if it has neither tag nor digest
	ref      imageref.Named
	platform string // the service's platform key, or empty
	mounted  bool   // mounted as a volume, so its architecture does not matter
	setTag   func(string)
}

// images resolves the names of all images that the project runs or mounts.
func (p *project) images() (uses []imageUse, err error) {
	var unset []string // one variable often affects all services, so report them together
	for _, s := range p.services() {
		for _, r := range references(p.vars.preview(as[string](s["image"]))) {
			unset = append(unset, r.name)
		}
	}
	if len(unset) > 0 {
		return nil, unsetError("an image name", unset)
	}
	for name, s := range p.services() {
		add := func(o object, key string, mounted bool) {
			use, bad := p.imageUse(strings.TrimPrefix(as[string](o[key]), onRobot), as[string](s["platform"]))
			if bad != nil {
				err = errors.Join(err, fmt.Errorf("service %s: %w", name, bad))
				return
			}
			use.mounted, use.setTag, o[key] = mounted, func(tag string) { o[key] = tag }, use.name
			uses = append(uses, use)
		}
		if p.vars.fix(as[string](s["image"])) == "" && s["build"] != nil {
			s["image"] = p.name + "-" + name // as docker compose build names it
		}
		add(s, "image", false)
		for _, item := range as[[]any](s["volumes"]) {
			if mount := as[object](item); mount["type"] == "image" {
				add(mount, "source", true)
			}
		}
	}
	return uses, err
}

func (p *project) imageUse(name, platform string) (use imageUse, err error) {
	if use.name, err = p.vars.resolve(name); err != nil {
		return use, fmt.Errorf("image %w", err)
	}
	if use.platform, err = p.vars.resolve(platform); err != nil {
		return use, fmt.Errorf("platform %w", err)
	}
	if use.name == "" {
		return use, errors.New("no image is specified: add the key \"image\" or \"build\"")
	}
	if use.ref, err = imageref.ParseNormalizedNamed(use.name); err != nil {
		return use, fmt.Errorf("image %q: %w; expected a name such as acme/nav:1.2", use.name, err)
	}
	if imageref.IsNameOnly(use.ref) { // docker save would write all tags
		use.name, use.ref = use.name+":latest", imageref.TagNameOnly(use.ref)
	}
	return use, nil
}

// ownTag returns the image's name on robots. The name includes the config digest, so it identifies
// exactly one image, and it belongs to no public registry.
func (use *imageUse) ownTag(configDigest string) string {
	tag := configDigest[:24]
	if tagged, ok := use.ref.(imageref.Tagged); ok {
		tag = fmt.Sprintf("%.100s-%s", tagged.Tag(), tag) // a tag has at most 128 characters
	}
	return "localhost/starling/" + repository(use.ref) + ":" + tag
}

// repository returns an image's name without registry and tag.
func repository(ref imageref.Named) string { return strings.TrimPrefix(imageref.Path(ref), "library/") }

// saveImages writes the images into dir in the format that "docker load" reads. It also renames the
// images in the project.
func saveImages(ctx context.Context, uses []imageUse, platform, dir string, r *report) error {
	names := lists.Map(uses, func(use imageUse) string { return use.name })
	e, err := findEngine(ctx, slices.Compact(slices.Sorted(slices.Values(names))), r)
	if err != nil {
		return err
	}
	s := &imageSet{engine: e, dir: dir, scratch: archive{dir: filepath.Join(dir, "saving")}, tags: map[string]string{}}
	if err := os.MkdirAll(s.scratch.dir, 0o755); err != nil {
		return err
	}
	for _, use := range uses {
		if err := s.add(ctx, use, platform); err != nil {
			return fmt.Errorf("image %s: %w", use.name, err)
		}
	}
	if r.Platform = s.platform; platform == "" {
		r.need(s.platform, "this platform, for which the images were built",
			"for other robots, add a variant: --variant NAME=PATH,platform=OS/ARCH")
	}
	list, err := json.Marshal(s.images)
	if err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(s.scratch.dir), os.WriteFile(filepath.Join(dir, "manifest.json"), list, 0o644))
}

// An imageSet is the image folder of a release while it is written.
type imageSet struct {
	engine   engine
	dir      string
	scratch  archive
	images   []*savedImage
	tags     map[string]string // by name and requested platform
	platform string            // a platform that can run all images added so far
}

func (s *imageSet) add(ctx context.Context, use imageUse, robots string) error {
	key := fmt.Sprintln(use.name, use.platform, use.mounted)
	if s.tags[key] == "" {
		image, err := s.save(ctx, use, robots)
		if err != nil {
			return err
		}
		tag := use.ownTag(image.Config)
		if err := s.scratch.moveTo(s.dir, image); err != nil {
			return err
		}
		i := slices.IndexFunc(s.images, func(other *savedImage) bool { return other.Config == image.Config })
		if i < 0 {
			image.RepoTags, s.images = []string{tag}, append(s.images, image)
		} else if !slices.Contains(s.images[i].RepoTags, tag) {
			s.images[i].RepoTags = append(s.images[i].RepoTags, tag)
		}
		s.tags[key] = tag
	}
	use.setTag(s.tags[key])
	return nil
}

// save exports the given image from the container engine, and checks its name and architecture. The
// parameter robots is the robots' platform, and may be empty.
func (s *imageSet) save(ctx context.Context, use imageUse, robots string) (*savedImage, error) {
	want := cmp.Or(use.platform, robots)
	image, err := s.engine.save(ctx, &s.scratch, use.name)
	if want != "" && s.engine == "docker" && (err != nil || !CanRun(want, image.platform())) {
		// The containerd store may hold several platforms. Docker before 28 lacks this flag, and
		// then the first result gives the better message.
		if other, bad := s.engine.save(ctx, &s.scratch, "--platform", want, use.name); bad == nil {
			image, err = other, nil
		}
	}
	if err != nil {
		return nil, err
	}
	for _, tag := range image.RepoTags { // podman falls back to acme/nav:1 if nav:1 is missing
		if ref, err := imageref.ParseNormalizedNamed(tag); err == nil && repository(ref) != repository(use.ref) {
			return nil, fmt.Errorf("%w: %s has only a similarly named image, %s", ErrNoImages, s.engine, tag)
		}
	}
	if use.mounted {
		return image, nil
	}
	has := image.platform()
	for _, want := range []string{robots, use.platform} {
		if want != "" && !CanRun(want, has) {
			return nil, fmt.Errorf("built for %s, not %s: pull or build it with --platform %[2]s", has, want)
		}
	}
	if s.platform == "" || CanRun(has, s.platform) {
		s.platform = has
	} else if !CanRun(s.platform, has) {
		return nil, fmt.Errorf("built for %s, but other images are for %s: pull or build all with one --platform",
			has, s.platform)
	}
	return image, nil
}

// CanRun reports whether a machine can run an image, given their platforms. 64-bit processors run the
// 32-bit images of their family.
func CanRun(machine, image string) bool {
	machine = (&bundle.VariantSpec{Match: map[string]string{"platform": machine}}).Robots()["platform"]
	return machine == image || strings.HasPrefix(image, machine+"/") || // "linux" has no architecture
		machine == "linux/arm64" && image == "linux/arm" || machine == "linux/amd64" && image == "linux/386"
}

// ErrNoImages is wrapped when no engine on this machine has all images.
var ErrNoImages = errors.New("images are missing on this machine")

// An engine is the name of a container engine's command.
type engine string

// findEngine returns the first container engine that has all of the given images.
func findEngine(ctx context.Context, images []string, r *report) (engine, error) {
	var found []engine
	var ids []string
	var errs []error
	for _, e := range []engine{"podman", "docker"} {
		args := append([]string{"image", "inspect", "--format", "{{.Id}}"}, images...)
		out, err := exec.CommandContext(ctx, string(e), args...).Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			errs = append(errs, e.failure(string(exit.Stderr), err))
		} else if err == nil {
			found, ids = append(found, e), append(ids, strings.ReplaceAll(string(out), "sha256:", ""))
		} else if !errors.Is(err, exec.ErrNotFound) {
			errs = append(errs, err)
		}
	}
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case len(found)+len(errs) == 0:
		return "", fmt.Errorf("%w: neither podman nor docker is installed", ErrNoImages)
	case len(found) == 0:
		return "", fmt.Errorf("%w: %w", ErrNoImages, errors.Join(errs...))
	case len(found) > 1 && ids[0] != ids[1]:
		r.warn("images", "podman and docker both have these images, with different IDs; the release uses podman's images",
			"to ship docker's images, remove them from podman")
	}
	return found[0], nil
}

// failure describes a failed command by the last line of its error output.
func (e engine) failure(stderr string, err error) error {
	if stderr = strings.TrimSpace(stderr); stderr == "" {
		return fmt.Errorf("%s: %w", e, err)
	}
	return fmt.Errorf("%s: %s", e, strings.TrimPrefix(stderr[strings.LastIndex(stderr, "\n")+1:], "Error: "))
}

// save exports one image from the container engine and unpacks it into the archive. Engines rewrite
// image names on export, so an image can be identified reliably only if it is exported alone.
func (e engine) save(ctx context.Context, a *archive, args ...string) (*savedImage, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := exec.CommandContext(ctx, string(e), append([]string{"save"}, args...)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	bad := a.unpack(out)
	if bad != nil {
		cancel()
		bad = errors.Join(fmt.Errorf("unpack the output of %s save: %w", e, bad), out.Close())
	}
	if err := cmd.Wait(); err != nil && (bad == nil || stderr.Len() > 0) {
		bad = errors.Join(bad, e.failure(stderr.String(), err))
	}
	if bad != nil {
		return nil, bad
	}
	return a.image()
}
