// Package lockfile reads the lock files of Go, Cargo, pip and npm. It stores the pinned dependencies
// in a Record, which is included in a release's images. Compare lists the differences between two
// records.
//
// A record holds names and versions, and the commit of each dependency from a repository. It holds
// no URLs, because URLs in lock files may contain passwords.
package lockfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// Format is the newest format of a Record that this build reads and writes.
	Format = 1
	// maxFileBytes limits the size of a lock file. The largest projects need about a tenth of it.
	maxFileBytes = 64 << 20
	// maxText limits the length of each name, version and error message, in bytes.
	maxText = 300
)

// A Record holds the pinned dependencies of one build.
type Record struct {
	Format uint   `json:"format"`
	Files  []File `json:"files"` // sorted by Path
}

// A File is one lock file.
type File struct {
	Path   string          `json:"path"` // slash-separated, relative to the project root
	Kind   string          `json:"kind"` // "go", "cargo", "pip", "npm" or "conda"
	SHA256 manifest.Digest `json:"sha256"`
	// Packages maps each dependency to its sorted versions. A build may use several versions of
	// one.
	Packages map[string][]string `json:"packages"`
	// Unpinned lists the packages that have no exact version.
	Unpinned []string `json:"unpinned,omitempty"`
	// Error is the error that occurred when reading the file. If it is set, Packages is empty.
	Error string `json:"fault,omitempty"`
}

// A reader parses one kind of lock file. The path argument of read is used to resolve included
// files.
type reader struct {
	name, kind string
	read       func(f *File, path string, text []byte) error
}

var readers = []reader{
	{"go.mod", "go", readGo}, {"Cargo.lock", "cargo", readCargo},
	{"requirements.txt", "pip", readRequirements}, {"uv.lock", "pip", readUV}, {"poetry.lock", "pip", readPoetry}, {"Pipfile.lock", "pip", readPipfile},
	{"package-lock.json", "npm", readNPM}, {"npm-shrinkwrap.json", "npm", readNPM},
}

// Names returns the standard names of lock files.
func Names() []string {
	return lists.Map(readers, func(r reader) string { return r.name })
}

// Find returns the paths of the lock files in dir. It does not search subdirectories.
func Find(dir string) (out []string) {
	for _, name := range Names() {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.Mode().IsRegular() {
			out = append(out, filepath.Join(dir, name))
		}
	}
	return out
}

// readerOf selects the parser for a lock file by the file's name. pip requirements files have no
// fixed name, so it accepts any name that ends in ".txt" or starts with "requirements".
func readerOf(path string) (reader, bool) {
	name := strings.ToLower(filepath.Base(path))
	if i := slices.IndexFunc(readers, func(r reader) bool { return strings.ToLower(r.name) == name }); i >= 0 {
		return readers[i], true
	}
	return reader{name, "pip", readRequirements}, strings.HasSuffix(name, ".txt") || strings.HasPrefix(name, "requirements")
}

// Read reads the lock file at path, and returns a File with the given name. Errors are reported in
// File.Error.
func Read(path, name string) File {
	f := File{Path: Sanitize(filepath.ToSlash(name)), Packages: map[string][]string{}}
	if filepath.Base(path) == condaMeta {
		readConda(&f, path)
		return f
	}
	r, ok := readerOf(path)
	if !ok {
		f.Error = "unsupported lockfile: expected one of " + strings.Join(Names(), ", ")
		return f
	}
	data, err := readFile(path)
	if f.Kind = r.kind; err == nil {
		f.SHA256 = manifest.Sum(data)
		err = r.read(&f, path, human.Text(data))
	}
	if err != nil {
		f.Packages, f.Unpinned, f.Error = map[string][]string{}, nil, Sanitize(err.Error())
	}
	return f
}

// readFile reads a lock file. Its errors omit the path, so that records are the same on every
// machine.
func readFile(path string) (data []byte, err error) {
	defer func() {
		if p := (*fs.PathError)(nil); errors.As(err, &p) {
			err = p.Err
		}
	}()
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, errors.New("not a regular file")
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return bounded.Read(file, "the file", "a lockfile", maxFileBytes)
}

// add records a version of a dependency.
func (f *File) add(name, version string) {
	name = Sanitize(name)
	f.Packages[name] = insertSorted(f.Packages[name], Sanitize(version))
}

// insertSorted inserts s into the sorted list, unless it is already present.
func insertSorted(list []string, s string) []string {
	if i, there := slices.BinarySearch(list, s); !there {
		return slices.Insert(list, i, s)
	}
	return list
}

var commitAtEnd = regexp.MustCompile(`(?:^|[#@])([0-9a-f]{12})[0-9a-f]{28}(?:[0-9a-f]{24})?$`)

// atCommit appends a commit hash to version if source ends in such a hash. Otherwise it returns
// version unchanged. The hash is needed because a branch can advance without a change of version.
func atCommit(version, source string) string {
	if m := commitAtEnd.FindStringSubmatch(source); m != nil {
		return strings.TrimSpace(version + " git " + m[1])
	}
	return version
}

// Sanitize returns s as one printable line of at most maxText bytes.
func Sanitize(s string) string { return human.Clip(human.Printable(s), maxText) }

// Encode serialises files as a Record. The output does not depend on the order of files.
func Encode(files []File) ([]byte, error) {
	r := Record{Format, slices.SortedFunc(slices.Values(files), func(a, b File) int { return strings.Compare(a.Path, b.Path) })}
	data, err := json.Marshal(r)
	return append(data, '\n'), err
}

// Decode parses an untrusted record and sanitises all of its strings.
func Decode(data []byte) (*Record, error) {
	var r Record
	err := json.Unmarshal(data, &r)
	switch {
	case r.Format > Format:
		return nil, fmt.Errorf("the release's lockfile record has format %d, but this Starling version supports only up to %d; update Starling", r.Format, Format)
	case err != nil || r.Format == 0:
		return nil, errors.New("the release's lockfile record is malformed")
	}
	for i, read := range r.Files {
		f := File{Path: Sanitize(read.Path), Kind: Sanitize(read.Kind), SHA256: read.SHA256, Packages: map[string][]string{}, Error: Sanitize(read.Error)}
		for name, versions := range read.Packages {
			for _, v := range versions {
				f.add(name, v)
			}
		}
		f.Unpinned = lists.Map(read.Unpinned, Sanitize)
		r.Files[i] = f
	}
	return &r, nil
}

// A Change is a dependency that differs between two builds. From is empty if it was added, and To
// is empty if it was removed.
type Change struct {
	Kind string   `json:"kind"`
	Name string   `json:"name"`
	From []string `json:"from"`
	To   []string `json:"to"`
}

// Action returns "added", "removed" or "changed".
func (c Change) Action() string {
	switch {
	case len(c.From) == 0:
		return "added"
	case len(c.To) == 0:
		return "removed"
	}
	return "changed"
}

// Compare returns the differences between two sets of lock files, sorted by kind and name. A
// dependency that moves between files, such as from requirements.txt to uv.lock, is not a change.
// If a lock file is unreadable in either set, all dependencies of that file's kind are omitted.
func Compare(before, now []File) []Change {
	type key struct{ kind, name string }
	all, unread := map[key]*[2][]string{}, map[string]bool{}
	for side, files := range [][]File{before, now} {
		for _, f := range files {
			unread[f.Kind] = unread[f.Kind] || f.Error != ""
			for name, versions := range f.Packages {
				k := key{f.Kind, name}
				if all[k] == nil {
					all[k] = &[2][]string{{}, {}}
				}
				for _, v := range versions {
					all[k][side] = insertSorted(all[k][side], v)
				}
			}
		}
	}
	out := []Change{}
	for k, v := range all {
		if !unread[k.kind] && !slices.Equal(v[0], v[1]) {
			out = append(out, Change{k.kind, k.name, v[0], v[1]})
		}
	}
	slices.SortFunc(out, func(a, b Change) int { return cmp.Or(strings.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name)) })
	return out
}

// A Dependency is one version of a package in a File.
type Dependency struct {
	Name    string
	Version string // the exact version; empty if the lock file has none
	// Detail is the rest of the recorded text, such as "git 0123456789ab", ">=2" or "a local directory".
	Detail string
}

// exactVersion matches a version with an optional commit. npm 6 records a download by its file name,
// which can resemble a version.
var (
	exactVersion = regexp.MustCompile(`^(v?[0-9]\S*)(?: (git \w+))?$`)
	download     = regexp.MustCompile(`\.(tgz|tar|tar\.gz)$`)
)

// Dependencies returns the packages of f, sorted by their recorded names. A Go module that is replaced
// by another module has the name of the replacement.
func (f *File) Dependencies() (out []Dependency) {
	for _, name := range slices.Sorted(maps.Keys(f.Packages)) {
		for _, text := range f.Packages[name] {
			d := Dependency{Name: name, Detail: text}
			if words := strings.Fields(text); f.Kind == "go" && len(words) == 2 {
				d = Dependency{words[0], words[1], "replaces " + name}
			} else if m := exactVersion.FindStringSubmatch(text); m != nil && !download.MatchString(text) && !slices.Contains(f.Unpinned, name) {
				d.Version, d.Detail = m[1], m[2]
			}
			out = append(out, d)
		}
	}
	return out
}
