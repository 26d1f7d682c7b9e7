package bundle

import (
	"path"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Library is one that machine code of an image needs, and that its loader does not find there.
type Library struct {
	Name string // "libssl.so.3"
	By   string // the first file that needs it, as people know it
	At   string // where the image has it and the loader does not look, if it has it
}

// isLibrary reports whether a file is a shared library by its name.
func isLibrary(p string) bool {
	base := path.Base(filepath.ToSlash(p))
	return strings.HasSuffix(base, ".so") || strings.Contains(base, ".so.")
}

// Libraries are those that robots must have of their own, beside what every Linux has: first what
// the program needs that a command starts, and then what all else in the image does. A script may
// lead its programs to libraries anywhere in the image, and so nothing is said of those.
func (f *Found) Libraries(command string) (program, others []Library) {
	held := map[string]string{} // by name
	for i := range f.Entries {
		if e := &f.Entries[i]; e.Kind != manifest.Dir && isLibrary(e.Path) {
			held[path.Base(e.Path)] = e.Path
		}
	}
	said, done := map[string]bool{}, map[string]bool{}
	first := f.File(command)
	if first != nil && first.Kind == manifest.File {
		search := f.linked[first.Path].Search
		for next := []string{first.Path}; len(next) > 0; next = next[1:] {
			at := next[0]
			if done[at] {
				continue
			}
			done[at] = true
			l := f.linked[at]
			for _, name := range l.Needs {
				if found := f.library(name, at, l.Search, first.Path, search); found != "" {
					next = append(next, found)
				} else if !executable.IsEverywhere(name) && !said[name] {
					said[name] = true
					program = append(program, Library{Name: name, By: f.shown(at), At: held[name]})
				}
			}
		}
	}
	for i := range f.Entries {
		at := f.Entries[i].Path
		if done[at] {
			continue
		}
		for _, name := range f.linked[at].Needs {
			if held[name] == "" && !executable.IsEverywhere(name) && !said[name] {
				said[name] = true
				others = append(others, Library{Name: name, By: f.shown(at)})
			}
		}
	}
	return program, others
}

// library is the file of the image that the loader takes for a name: from where the file at by says,
// or the program that needs it.
func (f *Found) library(name, by string, search []string, program string, ofProgram []string) string {
	for _, from := range []struct {
		file string
		dirs []string
	}{{by, search}, {program, ofProgram}} {
		for _, dir := range from.dirs {
			if path.IsAbs(dir) {
				continue // the robot's own
			}
			if e := f.File(path.Join(path.Dir(from.file), dir, name)); e != nil && e.Kind == manifest.File {
				return e.Path
			}
		}
	}
	return ""
}
