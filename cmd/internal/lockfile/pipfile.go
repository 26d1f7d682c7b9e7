package lockfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A pipfileEntry is one package in Pipfile.lock.
type pipfileEntry struct {
	Version                string // a specifier, such as "==2.1.0"
	Git, Hg, Svn, Bzr, Ref string // the URL of a repository, and a revision in it
	Path, File             string // a path or a URL
	Editable               bool
	Hashes                 []string
}

// readPipfile reads Pipenv's lock file. Each key except "_meta" is a category of packages: "default",
// "develop", or one that the project defines.
func readPipfile(f *File, _ string, text []byte) error {
	var doc map[string]map[string]json.RawMessage
	if err := decodeJSON(text, &doc); err != nil {
		return err
	} else if doc["default"] == nil {
		return errors.New(`the file has no "default" section`)
	}
	delete(doc, "_meta")
	r := &requirements{pinned: map[string][]string{}, loose: map[string][]string{}}
	for _, category := range slices.Sorted(maps.Keys(doc)) {
		for _, name := range slices.Sorted(maps.Keys(doc[category])) {
			var e pipfileEntry
			malformed := json.Unmarshal(doc[category][name], &e)
			version, pinned, err := e.resolve(name)
			switch key := pipName(name); {
			case malformed != nil || err != nil:
				return fmt.Errorf(`%s in section %q: expected an entry such as {"version": "==2.1.0"}`, name, category)
			case pinned:
				r.pinned[key] = insertSorted(r.pinned[key], version)
			case version != "":
				r.loose[key] = insertSorted(r.loose[key], version)
			}
		}
	}
	r.addTo(f)
	return nil
}

// resolve returns the version to record. It is empty for the project's own directories.
func (e *pipfileEntry) resolve(name string) (version string, pinned bool, err error) {
	_, version, pinned, err = parseRequirement("name " + strings.TrimPrefix(e.Version, "*"))
	switch where, commit := cmp.Or(e.File, e.Path), atCommit("", e.Ref); {
	case err != nil:
	case e.Git != "" && commit != "" && pinned:
		version = atCommit(version, e.Ref)
	case e.Git != "" && commit != "":
		version, pinned = commit, true
	case e.Git+e.Hg+e.Svn+e.Bzr != "":
		version, pinned = cmp.Or(e.Ref, "any"), false
	case where != "" && e.Editable:
		version, pinned = "", false
	case where != "" && !pinned:
		where = strings.ReplaceAll(where, " ", "%20") // a requirement cannot contain a space
		_, version, pinned, err = parseDirectReference(name, where, where+" --hash="+strings.Join(e.Hashes, " --hash="))
	}
	return version, pinned, err
}
