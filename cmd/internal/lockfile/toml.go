package lockfile

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// A table is one [[package]] entry. Cargo, uv and Poetry differ only in the type of its source.
type table[S any] struct {
	Name, Version string
	Source        S
}

// tables returns the packages of a TOML lock file.
func tables[S any](text []byte) ([]table[S], error) {
	var doc struct {
		Version, Metadata any
		Package           []table[S]
	}
	err := toml.Unmarshal(text, &doc)
	if at := (*toml.DecodeError)(nil); errors.As(err, &at) {
		line, _ := at.Position()
		return nil, fmt.Errorf("line %d: %s", line, strings.TrimPrefix(at.Error(), "toml: ")) // external text: go-toml
	} else if err != nil {
		return nil, err
	}
	if doc.Version == nil && doc.Metadata == nil && len(doc.Package) == 0 {
		return nil, errors.New("the file has no [[package]] table")
	}
	for i, p := range doc.Package {
		if p.Name == "" {
			return nil, fmt.Errorf("[[package]] table %d has no name", i+1)
		}
	}
	return doc.Package, nil
}

// pin is like File.add, but returns an error if the version is missing.
func (f *File) pin(name, version string) error {
	if version == "" {
		return fmt.Errorf("%s has no version", name)
	}
	f.add(name, version)
	return nil
}

func readCargo(f *File, _ string, text []byte) error {
	all, err := tables[string](text)
	for _, p := range all {
		if p.Source != "" { // skip the workspace's own crates
			err = cmp.Or(err, f.pin(p.Name, atCommit(p.Version, p.Source)))
		}
	}
	return err
}

func readUV(f *File, _ string, text []byte) error {
	all, err := tables[struct{ Git, Editable, Virtual, Directory string }](text)
	for _, p := range all {
		if s := p.Source; s.Editable+s.Virtual+s.Directory == "" { // skip the project's own packages
			err = cmp.Or(err, f.pin(pipName(p.Name), atCommit(p.Version, s.Git)))
		}
	}
	return err
}

func readPoetry(f *File, _ string, text []byte) error {
	all, err := tables[struct {
		Type     string
		Resolved string `toml:"resolved_reference"`
	}](text)
	for _, p := range all {
		if p.Source.Type != "directory" {
			err = cmp.Or(err, f.pin(pipName(p.Name), atCommit(p.Version, p.Source.Resolved)))
		}
	}
	return err
}
