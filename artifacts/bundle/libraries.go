package bundle

import (
	"debug/elf"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Library is a shared library that an ELF file of an image needs and that its loader would not
// find in the image.
type Library struct {
	Name string // "libssl.so.3"
	By   string // display path of the first file that needs it
	At   string // its path, if the image has it outside the loader's search path
}

// isLibrary reports whether p is named like a shared library.
func isLibrary(p string) bool {
	base := path.Base(filepath.ToSlash(p))
	return strings.HasSuffix(base, ".so") || strings.Contains(base, ".so.")
}

// Libraries returns the shared libraries that the image needs and that robots must provide.
// Libraries that every Linux system has are omitted.
//
// The first result lists the libraries that the executable of the given command needs. The second
// result lists the libraries that the remaining files need. The second result also omits libraries
// that exist anywhere in the image, because a script can add any directory of the image to the
// library search path.
func (f *Found) Libraries(command string) (program, others []Library) {
	held := map[string]string{} // library paths by base name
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
					program = append(program, Library{Name: name, By: f.displayPath(at), At: held[name]})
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
				others = append(others, Library{Name: name, By: f.displayPath(at)})
			}
		}
	}
	return program, others
}

// LibraryDirs returns the directories outside the image that its ELF files search for libraries, sorted.
func (f *Found) LibraryDirs() (dirs []string) {
	for _, l := range f.linked {
		dirs = append(dirs, l.Search...)
	}
	slices.Sort(dirs)
	return slices.DeleteFunc(slices.Compact(dirs), func(d string) bool { return !path.IsAbs(d) })
}

// LinksOn reports whether the image has no dynamically linked file, or one that runs on the platform.
func (f *Found) LinksOn(platform string) bool {
	return len(f.dynamic) == 0 || slices.ContainsFunc(f.dynamic, func(p executable.Program) bool { return p.RunsOn(platform) })
}

// library returns the path in the image from which the dynamic loader would load the named library,
// or "" if there is none. The parameter by is the file that needs the library, and the parameter
// search is that file's library search path. If the library is not found there, the function tries
// ofProgram, which is the search path of the main executable, given as program.
func (f *Found) library(name, by string, search []string, program string, ofProgram []string) string {
	for _, from := range []struct {
		file string
		dirs []string
	}{{by, search}, {program, ofProgram}} {
		for _, dir := range from.dirs {
			if path.IsAbs(dir) {
				continue // a directory on the robot
			}
			if e := f.File(path.Join(path.Dir(from.file), dir, name)); e != nil && e.Kind == manifest.File {
				return e.Path
			}
		}
	}
	return ""
}

// linkedTo is the function with which Examine reads shared library dependencies. If it is nil,
// Examine reads none.
var linkedTo = readLinked

// RegisterLinked replaces the function that Examine uses to determine which shared libraries an ELF
// file needs. Call RegisterLinked from an init function.
//
// Deprecated: Examine reads this information with debug/elf by default.
func RegisterLinked(read func(io.ReaderAt) executable.Linked) { linkedTo = read }

// readLinked returns the shared libraries that an ELF file needs. If the file is damaged, it
// returns no libraries.
func readLinked(r io.ReaderAt) executable.Linked {
	f, err := elf.NewFile(r)
	if err != nil {
		return executable.Linked{}
	}
	needs, err := f.ImportedLibraries()
	if err != nil {
		return executable.Linked{}
	}
	l := executable.Linked{Needs: needs}
	for _, tag := range []elf.DynTag{elf.DT_RPATH, elf.DT_RUNPATH} {
		dirs, err := f.DynString(tag)
		if err != nil {
			continue // no usable entry with this tag
		}
		for dir := range strings.SplitSeq(strings.Join(dirs, ":"), ":") {
			dir = strings.ReplaceAll(dir, "${ORIGIN}", "$ORIGIN")
			if below, is := strings.CutPrefix(dir, "$ORIGIN"); is {
				l.Search = append(l.Search, path.Clean("."+below))
			} else if path.IsAbs(dir) {
				l.Search = append(l.Search, path.Clean(dir))
			}
		}
	}
	return l
}
