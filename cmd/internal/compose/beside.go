package compose

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// A mention is a file or folder that a compose file names relative to itself.
type mention struct {
	path     string // clean
	optional bool
	writable bool // by a service
}

// beside are those of f, sorted.
func (f *file) beside() (out []mention, err error) {
	var all []mention
	for _, s := range f.Services {
		all = slices.Concat(all, s.envFiles(), s.mounts(f.expand))
	}
	for _, files := range []map[string]struct{ File string }{f.Configs, f.Secrets} {
		for _, c := range files {
			all = append(all, mention{path: c.File})
		}
	}
	for _, m := range all {
		if m.path = f.expand(m.path); m.path == "" || strings.ContainsAny(m.path[:1], "/~$") {
			continue // the robot's own
		}
		if m.path = filepath.Clean(m.path); !filepath.IsLocal(m.path) {
			err = errors.Join(err, fmt.Errorf("it names %s, which does not lie beside it: move it there, or use the robot's own by its full path", m.path))
		} else if !slices.Contains(out, m) {
			out = append(out, m)
		}
	}
	slices.SortFunc(out, func(a, b mention) int { return strings.Compare(a.path, b.path) })
	return out, err
}

func (s *service) envFiles() (out []mention) {
	list, is := s.EnvFile.([]any)
	if !is {
		list = []any{s.EnvFile}
	}
	for _, one := range list {
		switch one := one.(type) {
		case string:
			out = append(out, mention{path: one})
		case map[string]any:
			path, _ := one["path"].(string)
			out = append(out, mention{path: path, optional: one["required"] == false})
		}
	}
	return out
}

func (s *service) mounts(expand func(string) string) (out []mention) {
	for _, v := range s.Volumes {
		switch v := v.(type) {
		case string:
			parts := strings.Split(expand(v), ":")
			if strings.HasPrefix(parts[0], ".") { // else it is a volume's name, or the robot's own
				out = append(out, mention{path: parts[0], writable: !slices.Contains(strings.Split(parts[len(parts)-1], ","), "ro")})
			}
		case map[string]any:
			if source, _ := v["source"].(string); v["type"] == "bind" {
				out = append(out, mention{path: source, writable: v["read_only"] != true})
			}
		}
	}
	return out
}

const keepIt = "for what a service keeps, mount a named volume or ${STARLING_DATA}"

// gather copies what is mentioned from one folder to another, with what links lead to.
func gather(ctx context.Context, all []mention, from, to string) (err error) {
	for _, m := range all {
		source, target := filepath.Join(from, m.path), filepath.Join(to, m.path)
		info, missing := os.Stat(source)
		switch {
		case errors.Is(missing, fs.ErrNotExist) && m.optional:
			continue
		case errors.Is(missing, fs.ErrNotExist) && m.writable:
			err = errors.Join(err, fmt.Errorf("it mounts ./%s, which is not there; %s", m.path, keepIt))
			continue
		case missing != nil:
			err = errors.Join(err, missing)
			continue
		case info.IsDir():
			source += "/." // what is in it, also if a part of that is there already
		}
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		if out, err := exec.CommandContext(ctx, "cp", "-RLf", "--", source, target).CombinedOutput(); err != nil {
			return fmt.Errorf("copy %s: %w: %s", m.path, err, strings.TrimSpace(string(out)))
		}
	}
	return err
}

// warnings are what goes otherwise on robots than here with the compose file at path.
func (f *file) warnings(path string, beside []mention) (out []string) {
	for _, m := range beside {
		if m.writable {
			out = append(out, fmt.Sprintf("%s goes into the release, and what a service writes there is lost with the next one: add :ro; %s", m.path, keepIt))
		}
	}
	for _, ext := range []string{".yaml", ".yml"} {
		override := strings.TrimSuffix(path, filepath.Ext(path)) + ".override" + ext
		if _, err := os.Stat(override); err == nil {
			out = append(out, fmt.Sprintf("%s does not count on robots; if it should, %s", override, makeOne))
		}
	}
	for _, s := range f.Services {
		if s.NetworkMode == "host" {
			return append(out, "podman-compose 1.0.3, which Debian 12 has, fails with network_mode: host; robots need a newer one, or docker")
		}
	}
	return out
}
