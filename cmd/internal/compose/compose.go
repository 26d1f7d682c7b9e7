// Package compose gathers what a compose file needs on robots: the file, what it names beside it, and its
// images, which podman or docker has here.
package compose

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Is reports whether a path is that of a compose file.
func Is(path string) bool { return slices.Contains(manifest.ComposeFiles, filepath.Base(path)) }

// A file is a compose file, as far as it names other things.
type file struct {
	Services map[string]service
	Configs  map[string]struct{ File string }
	Secrets  map[string]struct{ File string }
}

type service struct {
	Image   string
	Build   any
	EnvFile any   `yaml:"env_file"`
	Volumes []any // "./config:/config:ro", or type, source and target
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

// images are those that the services name, sorted.
func (f *file) images() ([]string, error) {
	if len(f.Services) == 0 {
		return nil, errors.New("it has no services")
	}
	all := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(f.Services)) {
		image := f.Services[name].Image
		switch {
		case image == "" && f.Services[name].Build != nil:
			return nil, fmt.Errorf("service %s is built, and has no image: give it a name (image: %s:1.0), and build it: docker compose build", name, name)
		case image == "":
			return nil, fmt.Errorf("service %s has no image", name)
		case strings.Contains(image, "$"):
			return nil, fmt.Errorf("the image of service %s is %s: write it out, for robots do not have your variables", name, image)
		}
		all[tagged(image)] = true
	}
	return slices.Sorted(maps.Keys(all)), nil
}

// tagged is the whole name of an image that may have no tag.
func tagged(image string) string {
	if strings.Contains(image[strings.LastIndex(image, "/")+1:], ":") || strings.Contains(image, "@") {
		return image
	}
	return image + ":latest"
}

// beside are the files and folders next to the compose file that it names.
func (f *file) beside() (out []string, err error) {
	add := func(path string) {
		if path == "" || filepath.IsAbs(path) || strings.HasPrefix(path, "~") || strings.HasPrefix(path, "$") {
			return // the robot's own
		}
		if path = filepath.Clean(path); !filepath.IsLocal(path) {
			err = errors.Join(err, fmt.Errorf("it names %s, which does not lie beside it: move it there, or use the robot's own by its full path", path))
		} else if !slices.Contains(out, path) {
			out = append(out, path)
		}
	}
	for _, s := range f.Services {
		switch e := s.EnvFile.(type) {
		case string:
			add(e)
		case []any:
			for _, one := range e {
				if text, is := one.(string); is {
					add(text)
				} else if m, is := one.(map[string]any); is {
					text, _ := m["path"].(string)
					add(text)
				}
			}
		}
		for _, v := range s.Volumes {
			source := ""
			if text, is := v.(string); is {
				source, _, _ = strings.Cut(text, ":")
			} else if m, is := v.(map[string]any); is && m["type"] == "bind" {
				source, _ = m["source"].(string)
			}
			if strings.HasPrefix(source, ".") { // else it is a volume's name, or the robot's own
				add(source)
			}
		}
	}
	for _, c := range f.Configs {
		add(c.File)
	}
	for _, c := range f.Secrets {
		add(c.File)
	}
	slices.Sort(out)
	return out, err
}

// read reads a compose file.
func read(path string) (*file, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var f file
	if err := yaml.Unmarshal(data, &f); err != nil {
		return nil, errors.New(yaml.FormatError(err, false, true))
	}
	return &f, nil
}
