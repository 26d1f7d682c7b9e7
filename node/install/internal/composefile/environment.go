package composefile

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// resolveEnvironment sets a service's environment variables as a current version of Docker Compose
// would set them. It may generate a file, which it adds to the map files.
func (p *Project) resolveEnvironment(service string, t Tool, files map[string][]byte) error {
	s := p.service(service)
	list := as[[]any](s["environment"])
	env := child(s, "environment")
	for _, item := range list {
		name, value, assigned := strings.Cut(as[string](item), "=")
		if env[name] = nil; assigned {
			env[name] = value
		}
	}
	for name := range env {
		if value, ok := p.env[name]; ok && env[name] == nil {
			env[name] = value
		}
	}
	present, err := p.envFiles(s)
	if delete(s, "env_file"); err != nil || len(present) == 0 {
		return err
	}
	values, err := p.readEnvFiles(present) // the tool lacks the fleet's values, to which the files may refer
	if err != nil && !errors.Is(err, ErrUnset) && !t.PodmanCompose && !t.Version.Before(Version{2, 0, 0}) {
		s["env_file"] = present // the tool may understand a newer syntax
		return nil
	}
	// Old podman-compose passes the files to podman, which keeps quotes and comments in the values.
	// It also logs its command lines, so the values must stay in a file.
	viaFile, file := t.passesEnvFiles(), valuesFile(service)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		_, injected := p.values[name]
		if _, set := env[name]; set || injected {
			continue
		}
		if viaFile && !strings.ContainsAny(values[name], "\r\n") {
			files[file], s["env_file"] = fmt.Appendf(files[file], "%s=%s\n", name, values[name]), []any{file}
		} else {
			env[name] = values[name]
		}
	}
	return err
}

// passesEnvFiles reports whether the tool passes env files to podman without reading them.
func (t Tool) passesEnvFiles() bool { return t.PodmanCompose && t.Version.Before(Version{1, 2, 0}) }

// valuesFile returns the name of the env file that Render generates for a service.
func valuesFile(service string) string { return service + "-values.env" }

// envFiles returns the env_file entries of the service s, omitting entries whose files do not
// exist. If a missing file is required, envFiles returns an error. An entry that sets "format" is
// returned as a mapping, and any other entry as a path.
func (p *Project) envFiles(s object) (present []any, err error) {
	for _, item := range as[[]any](s["env_file"]) {
		path := as[string](item) + as[string](at(item, "path"))
		if rest, ok := strings.CutPrefix(path, "~/"); ok {
			path = filepath.Join(p.home, rest)
		} else if !filepath.IsAbs(path) {
			path = filepath.Join(p.dir, path)
		}
		switch _, err := os.Stat(path); {
		case !errors.Is(err, fs.ErrNotExist) && at(item, "format") != nil:
			present = append(present, object{"path": path, "format": at(item, "format")})
		case !errors.Is(err, fs.ErrNotExist):
			present = append(present, path)
		case at(item, "required") != false:
			return nil, fmt.Errorf("env_file %s is missing", path)
		}
	}
	return present, nil
}

func (p *Project) readEnvFiles(files []any) (map[string]string, error) {
	all := map[string]string{}
	for _, file := range files {
		values, err := readEnvFile(as[string](file)+as[string](at(file, "path")), as[string](at(file, "format")), func(name string) (string, bool) {
			if value, ok := p.env[name]; ok {
				return value, true
			}
			value, ok := all[name]
			return value, ok
		})
		if err != nil {
			return nil, err
		}
		maps.Copy(all, values)
	}
	return all, nil
}

// parseRaw reads an env file of the format "raw", in which quotes and $ have no meaning.
func parseRaw(text string, lookup func(string) (string, bool)) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		name, value, set := strings.Cut(strings.TrimLeft(strings.TrimRight(line, "\r\n"), " \t"), "=")
		if !set {
			value, set = lookup(name)
		}
		if set && name != "" && name[0] != '#' {
			values[name] = value
		}
	}
	return values
}
