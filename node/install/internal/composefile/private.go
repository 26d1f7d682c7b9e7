package composefile

import (
	"path/filepath"
	"slices"
	"strings"
)

// PrivateFiles returns the release's files that hold environment values: the given compose file,
// .env and the env files. It omits files that are mounted into a container, because the container's
// user may need to read those.
func (p *Project) PrivateFiles(composeFile string) []string {
	files := []string{composeFile, filepath.Join(p.dir, ".env")}
	var mounted []string
	for _, name := range p.names() {
		s := p.service(name)
		present, _ := p.envFiles(s) // Render reports the error
		for _, file := range present {
			files = append(files, as[string](file)+as[string](at(file, "path")))
		}
		for _, mount := range as[[]any](s["volumes"]) {
			source, _, _ := strings.Cut(as[string](mount), ":")
			mounted = append(mounted, source+as[string](at(mount, "source")))
		}
	}
	for _, kind := range []string{"configs", "secrets"} {
		for _, resource := range as[object](p.model[kind]) {
			mounted = append(mounted, as[string](at(resource, "file")))
		}
	}
	within := func(path, dir string) bool {
		if dir == "" {
			return false
		}
		if !filepath.IsAbs(dir) {
			dir = filepath.Join(p.dir, dir)
		}
		rel, err := filepath.Rel(dir, path)
		return err == nil && filepath.IsLocal(rel)
	}
	return slices.DeleteFunc(files, func(file string) bool {
		return !within(file, p.dir) || slices.ContainsFunc(mounted, func(source string) bool { return within(file, source) })
	})
}
