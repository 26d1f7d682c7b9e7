package config

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// Set returns the file data with one more key, or another value of it: path is
// "components", "app", "unit". All else stays as a person wrote it, comments too. Where
// that cannot be, the error wraps ErrConfig and says what to write by hand.
func Set(data []byte, value string, path ...string) ([]byte, error) {
	out, err := yamlfile.Set(data, value, path...)
	if err != nil {
		return nil, fmt.Errorf("%w: write %s: %s yourself: %w", ErrConfig, strings.Join(path, "."), value, err)
	}
	return out, nil
}

// Word writes a path or a name as a value of the file, with quotes if it needs them.
func Word(s string) string { return yamlfile.Quote(s) }

// Absolute returns the file data with every path in it absolute, so that the file can lie
// elsewhere than in base.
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
