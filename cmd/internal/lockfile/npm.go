package lockfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// An npmPackage is an entry of "packages" in lockfileVersion 2 and later.
type npmPackage struct {
	Name, Version, Resolved string // Name is set only for an aliased package
	Link, Optional          bool
}

// An npmDependency is a node of the "dependencies" tree in lockfileVersion 1.
type npmDependency struct {
	Version      string
	Optional     bool
	Dependencies map[string]npmDependency
}

// decodeJSON is like json.Unmarshal, but its errors name the line.
func decodeJSON(text []byte, doc any) error {
	err := json.Unmarshal(text, doc)
	syntax, kind := (*json.SyntaxError)(nil), (*json.UnmarshalTypeError)(nil)
	switch {
	case errors.As(err, &syntax):
		return fmt.Errorf("line %d: %w", 1+bytes.Count(text[:syntax.Offset], []byte("\n")), err)
	case errors.As(err, &kind):
		return fmt.Errorf("line %d: unexpected JSON %s", 1+bytes.Count(text[:kind.Offset], []byte("\n")), kind.Value)
	}
	return err
}

func readNPM(f *File, _ string, text []byte) error {
	var doc struct {
		LockfileVersion any
		Packages        map[string]npmPackage
		Dependencies    map[string]npmDependency
	}
	err := decodeJSON(text, &doc)
	switch {
	case err != nil:
		return err
	case doc.LockfileVersion == nil && doc.Packages == nil && doc.Dependencies == nil:
		return errors.New("the file has no lockfileVersion and no packages")
	case doc.Packages == nil:
		f.addTree(doc.Dependencies)
	}
	const modules = "node_modules/"
	for _, at := range slices.Sorted(maps.Keys(doc.Packages)) {
		p, i := doc.Packages[at], strings.LastIndex(at, modules)
		if i >= 0 && !p.Link { // skip the project's own packages
			f.addNPM(cmp.Or(p.Name, at[i+len(modules):]), atCommit(p.Version, p.Resolved), p.Optional)
		}
	}
	return nil
}

// addNPM accepts an empty version. npm omits that of a private package, and of an optional one that it has
// not installed.
func (f *File) addNPM(name, version string, optional bool) {
	if version != "" {
		f.add(name, version)
	} else if !optional {
		f.add(name, "*")
		f.Unpinned = insertSorted(f.Unpinned, Sanitize(name))
	}
}

func (f *File) addTree(tree map[string]npmDependency) {
	for _, name := range slices.Sorted(maps.Keys(tree)) {
		d := tree[name]
		alias, aliased := strings.CutPrefix(d.Version, "npm:")
		switch at := strings.LastIndex(alias, "@"); {
		case strings.HasPrefix(d.Version, "file:"):
		case aliased && at > 0:
			f.add(alias[:at], alias[at+1:])
		case strings.Contains(d.Version, ":"): // a URL
			address, _, _ := strings.Cut(d.Version, "?")
			f.add(name, cmp.Or(atCommit("", d.Version), path.Base(address)))
		default:
			f.addNPM(name, d.Version, d.Optional)
		}
		f.addTree(d.Dependencies)
	}
}
