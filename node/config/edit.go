package config

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// Set returns a copy of data, the text of a configuration file, in which one key is set to value.
// It adds the key if necessary. The parameter path names the key, for example "components", "app",
// "unit". The rest of the file stays as it was written, including comments. If the file cannot be
// edited in this way, the error wraps ErrConfig and describes the edit to make by hand.
func Set(data []byte, value string, path ...string) ([]byte, error) {
	out, err := yamlfile.Set(data, value, path...)
	if err != nil {
		return nil, fmt.Errorf("%w: cannot edit the file automatically; set %s: %s manually: %w", ErrConfig, strings.Join(path, "."), value, err)
	}
	return out, nil
}

// Word formats a path or a name as a YAML value, with quotes if it needs them.
func Word(s string) string { return yamlfile.Quote(s) }

// Absolute returns a copy of data, the text of a configuration file, in which relative paths are
// resolved against base. The file can then be moved to another directory.
func Absolute(data []byte, base string) ([]byte, error) {
	c, err := Parse(data)
	if err != nil {
		return nil, err
	}
	abs := func(path string, key ...string) {
		if path != "" && !filepath.IsAbs(path) && err == nil {
			data, err = Set(data, Word(filepath.Join(base, path)), key...)
		}
	}
	abs(c.Dir, "dir")
	abs(c.Join, "join")
	abs(c.API, "api")
	for name, comp := range c.Components {
		abs(comp.Dir, "components", name, "dir")
		abs(comp.Script, "components", name, "script")
		abs(comp.Hooks, "components", name, "hooks")
	}
	return data, err
}
