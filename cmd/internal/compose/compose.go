// Package compose gathers what a compose file needs on robots: the file, what it names beside it, and its
// images, which podman or docker has here.
package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3" // as compose: it merges keys alike
)

// names are what people call compose files: compose.yaml, docker-compose.prod.yml, robot.compose.yaml.
var names = regexp.MustCompile(`(?i)^(.*[._-])?compose([._-].*)?\.ya?ml$`)

// Is reports whether a path is called like a compose file.
func Is(path string) bool { return names.MatchString(filepath.Base(path)) }

// A file is a compose file, as far as it names other things.
type file struct {
	Include  any
	Services map[string]service
	Configs  map[string]struct{ File string }
	Secrets  map[string]struct{ File string }

	dotEnv string // the file .env beside it
}

type service struct {
	Image       string
	Build       any
	Extends     any    // a service, or that and a file
	PullPolicy  string `yaml:"pull_policy"`
	NetworkMode string `yaml:"network_mode"`
	Grace       string `yaml:"stop_grace_period"`
	EnvFile     any    `yaml:"env_file"`
	Volumes     []any  // "./config:/config:ro", or type, source and target
	// Of a service with profiles, or scaled to 0, compose may make no container.
	Profiles []string
	Scale    any
	Deploy   struct{ Replicas any }
}

// started are the services that are sure to get a container, sorted.
func (f *file) started() []string {
	some := func(n any) bool { return n == nil || strings.IndexAny(fmt.Sprint(n), "123456789") == 0 }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.Services)), func(name string) bool {
		s := f.Services[name]
		return len(s.Profiles) > 0 || !some(s.Scale) || !some(s.Deploy.Replicas)
	})
}

// maxGrace bounds a stop_grace_period: so long may a bad release hold up the way back.
const maxGrace = time.Hour

// grace is the longest that a service may take to stop; 0 if none says.
func (f *file) grace() (longest time.Duration, err error) {
	for _, name := range slices.Sorted(maps.Keys(f.Services)) {
		text := f.Services[name].Grace
		d, wrong := time.ParseDuration(cmp.Or(f.expand(text), "0"))
		if wrong != nil || d > maxGrace {
			err = errors.Join(err, fmt.Errorf("service %s has stop_grace_period %s: want up to 1h, such as 1m30s", name, text))
		}
		longest = max(longest, d)
	}
	return longest, err
}

const makeOne = "make one file of them: docker compose config --no-interpolate --no-path-resolution"

// images are those that the services name, sorted. Robots run these and no others.
func (f *file) images() ([]string, error) {
	if f.Include != nil {
		return nil, errors.New("it includes other files; " + makeOne)
	}
	if len(f.Services) == 0 {
		return nil, errors.New("it has no services")
	}
	all := map[string]bool{}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(f.Services)) {
		s := f.Services[name]
		if errs = append(errs, s.check(name)); s.Image != "" {
			all[tagged(s.Image)] = true
		}
	}
	return slices.Sorted(maps.Keys(all)), errors.Join(errs...)
}

// check says why a service would not run from an image of the release.
func (s *service) check(name string) error {
	extends, _ := s.Extends.(map[string]any)
	switch {
	case extends["file"] != nil:
		return fmt.Errorf("service %s extends one in %v; %s", name, extends["file"], makeOne)
	case s.Image == "" && s.Build != nil:
		return fmt.Errorf("service %s is built, and has no image: give it a name (image: %s:1.0), and build it: docker compose build", name, name)
	case s.Image == "" && s.Extends == nil:
		return fmt.Errorf("service %s has no image", name)
	case strings.Contains(s.Image, "$"):
		return fmt.Errorf("the image of service %s is %s: write it out, for a robot with other variables would fetch an image that nobody has signed", name, s.Image)
	case strings.Contains(s.Image, "@"):
		return fmt.Errorf("service %s names its image by a digest, which robots could only look up in a registry: name it by a tag; the release pins its bytes", name)
	case !slices.Contains([]string{"", "never", "missing", "if_not_present"}, s.PullPolicy):
		return fmt.Errorf("service %s has pull_policy %s, and robots run only what was signed: leave that out", name, s.PullPolicy)
	}
	return nil
}

// tagged is the whole name of an image that may have no tag.
func tagged(image string) string {
	if strings.Contains(image[strings.LastIndex(image, "/")+1:], ":") {
		return image
	}
	return image + ":latest"
}

// read reads a compose file.
func read(path string) (*file, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	dotEnv, err := os.ReadFile(filepath.Join(filepath.Dir(path), ".env"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EISDIR) {
		return nil, err
	}
	f := file{dotEnv: strings.TrimPrefix(string(dotEnv), "\ufeff")}
	if err := yaml.Unmarshal(data, &f); err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
	}
	return &f, nil
}
