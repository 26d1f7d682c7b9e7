package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// format is the YAML format of configurations and release settings.
var format = yamlfile.Format{Settings: true}

// A source is a file with the environment that overrides it.
type source struct {
	path string
	data []byte
	env  []string
}

// ReadFile returns the text of a configuration file, or an error if it exceeds the size limit.
func ReadFile(path string) ([]byte, error) {
	return bounded.ReadFile(path, "a configuration", yamlfile.MaxLenientBytes)
}

// open reads a configuration file. An empty path is an empty file in the current directory.
func open(path string, env []string) (*source, error) {
	s := &source{path: path, env: env}
	if path == "" {
		return s, nil
	}
	var err error
	s.data, err = ReadFile(path)
	switch {
	case errors.Is(err, bounded.ErrTooLarge):
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w; create the file, or pass another path with --config", ErrConfig, err)
	}
	return s, nil
}

// decode reads the file into the struct at v.
func (s *source) decode(mode yamlfile.Mode, v any) (*yamlfile.Document, error) {
	f := format
	f.Mode = mode
	doc, err := f.Decode(s.path, s.data, v)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return doc, nil
}

// load decodes the file, applies the environment and the defaults, and validates the result. If
// validation is the only step that fails, load returns the configuration together with the error.
func (s *source) load(mode yamlfile.Mode) (*Config, *yamlfile.Document, error) {
	c := &Config{}
	doc, err := s.decode(mode, c)
	if err != nil {
		return nil, nil, err
	}
	if err := c.override(s.env); err != nil {
		return nil, nil, err
	}
	c.resolve(filepath.Dir(s.path))
	for name, comp := range c.Components {
		comp.keepsData = !comp.RestoreData && doc.HasKeys([]string{"components", name, "restore_data"})
		c.Components[name] = comp
	}
	if err := c.absolute(); err != nil {
		return nil, nil, err
	}
	return c, doc, s.explain(doc, c.faults())
}

// maxFaults bounds the faults in one error.
const maxFaults = 20

// explain converts faults to errors that name the line or the variable that caused them.
func (s *source) explain(doc *yamlfile.Document, all faults) error {
	var errs []error
	for _, f := range all[:min(len(all), maxFaults)] {
		err := errors.New(f.text)
		if variable := setBy(s.env, f.at); variable != "" {
			err = fmt.Errorf("%s: %w", variable, err)
		} else if p := doc.AtKeys(strings.Split(f.at, "/"), f.text); p != nil {
			err = p
		}
		errs = append(errs, fmt.Errorf("%w: %w", ErrConfig, err))
	}
	if len(all) > maxFaults {
		errs = append(errs, fmt.Errorf("and %d more", len(all)-maxFaults))
	}
	return errors.Join(errs...)
}
