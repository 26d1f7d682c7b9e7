package lockfile

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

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
