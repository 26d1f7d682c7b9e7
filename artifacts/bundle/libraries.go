package bundle

import (
	"cmp"
	"debug/elf"
	"io"
	"maps"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
)

// A Library is a shared library that an ELF file of an image needs and that its loader would not
// find in the image.
type Library struct {
	Name string // "libssl.so.3", or an absolute path, which the loader opens without a search
	By   string // display path of the first file that needs it
	At   string // its path, if the image has it outside the loader's search path
}

// isLibrary reports whether p is named like a shared library or a Node.js addon.
func isLibrary(p string) bool {
	base := path.Base(filepath.ToSlash(p))
	return strings.HasSuffix(base, ".so") || strings.Contains(base, ".so.") || strings.HasSuffix(base, ".node")
}

// A Linkage lists what the ELF files of an image need from a robot's system.
type Linkage struct {
	// Platform is that of the files that count. Packages often include files for other platforms.
	Platform string
	// Ambiguous means that Platform is a guess, and that files for another one need system libraries.
	Ambiguous bool
	// Program lists the libraries that the command's executable needs. Others lists those of the remaining
	// files, unless they exist anywhere in the image, because a script can extend the search path. Both omit
	// the libraries that every Linux system has.
	Program, Others []Library
	// Symbols lists the versions that the system's libraries must define, sorted.
	Symbols []syspkg.SymbolVersion
}

// Libraries returns the fields Program and Others of the command's Linkage.
func (f *Found) Libraries(command string) (program, others []Library) {
	l := f.Linkage(command, "")
	return l.Program, l.Others
}

// Linkage returns what a command and the other files need on robots of a platform. If that is empty, it is
// the command's platform, or else the commonest one.
func (f *Found) Linkage(command, platform string) Linkage {
	if platform != "" {
		p := parsePlatform(platform)
		platform = p.OS + "/" + p.Architecture
	}
	out := Linkage{Platform: cmp.Or(f.Program(command).Platform, platform, f.commonestPlatform())}
	held := map[string]string{} // library paths by base name
	for i := range f.Entries {
		if e := &f.Entries[i]; e.Kind != manifest.Dir && isLibrary(e.Path) && !f.isForeign(e.Path, out.Platform) {
			held[path.Base(e.Path)] = e.Path
		}
	}
	listed, symbols := map[string]bool{}, map[syspkg.SymbolVersion]bool{}
	need := func(list *[]Library, by, name string) {
		if !executable.IsEverywhere(name) && !listed[name] {
			l := Library{Name: name, By: f.displayPath(by), At: held[name]}
			if path.IsAbs(name) {
				l.At = f.entryOf(name)
			}
			*list, listed[name] = append(*list, l), true
		}
		for _, version := range f.linked[by].Versions[name] {
			if v := (syspkg.SymbolVersion{Library: name, Version: version}); held[name] == "" && v.Valid() {
				symbols[v] = true
			}
		}
	}
	loaded := f.load(command, out.Platform, func(by, name string) { need(&out.Program, by, name) })
	otherLibc := len(loaded) > 0 && f.needsOtherLibc(loaded[0])
	for i := range f.Entries {
		at := f.Entries[i].Path
		p, dynamic := f.dynamic[at]
		if !dynamic || f.needsOtherLibc(at) && !otherLibc || slices.Contains(loaded, at) {
			continue
		}
		if p.Platform != out.Platform {
			special := slices.ContainsFunc(f.linked[at].Needs, func(name string) bool { return !executable.IsEverywhere(name) })
			out.Ambiguous = out.Ambiguous || special && platform == "" && f.Program(command).Platform == ""
			continue
		}
		for _, name := range f.linked[at].Needs {
			if held[name] == "" {
				need(&out.Others, at, name)
			}
		}
	}
	out.Symbols = slices.SortedFunc(maps.Keys(symbols), syspkg.SymbolVersion.Compare)
	return out
}

// load returns the files of the image that the dynamic loader maps for a command, in the breadth-first order
// of ld.so(8). It calls outside for each library that a file needs from elsewhere.
func (f *Found) load(command, platform string, outside func(by, name string)) (loaded []string) {
	first := f.File(command)
	if first == nil || first.Kind != manifest.File {
		return nil
	}
	loaded = []string{first.Path}
	inherited, resolved := [][]string{nil}, map[string]string{}
	for i := 0; i < len(loaded); i++ {
		l := f.linked[loaded[i]]
		var search []string
		for _, dir := range l.Search {
			if !path.IsAbs(dir) { // otherwise a directory on the robot
				search = append(search, path.Join(path.Dir(loaded[i]), dir))
			}
		}
		passed := inherited[i]
		if !l.Runpath || f.needsOtherLibc(first.Path) { // musl also inherits a RUNPATH
			search = append(search, passed...)
			passed = search
		}
		for _, name := range l.Needs {
			at, known := resolved[name]
			if !known {
				at = f.library(name, platform, search)
			}
			if resolved[name] = at; at == "" {
				outside(loaded[i], name)
			} else if !slices.Contains(loaded, at) {
				loaded, inherited = append(loaded, at), append(inherited, passed)
			}
		}
	}
	return loaded
}

// isForeign reports whether p is a dynamically linked file for another platform.
func (f *Found) isForeign(p, platform string) bool {
	e := f.File(p)
	if e == nil {
		return false
	}
	program, dynamic := f.dynamic[e.Path]
	return dynamic && program.Platform != platform
}

// needsOtherLibc reports whether a file is linked with the C library of musl, Android or BSD.
func (f *Found) needsOtherLibc(p string) bool {
	return slices.ContainsFunc(f.linked[p].Needs, func(name string) bool { return strings.HasPrefix(name, "libc.") && name != "libc.so.6" })
}

// commonestPlatform prefers this machine's platform in a tie.
func (f *Found) commonestPlatform() string {
	best, files := "linux/"+runtime.GOARCH, map[string]int{}
	for at, p := range f.dynamic {
		if !f.needsOtherLibc(at) {
			files[p.Platform]++
		}
	}
	for _, platform := range slices.Sorted(maps.Keys(files)) {
		if files[platform] > files[best] {
			best = platform
		}
	}
	return best
}

// LibraryDirs returns the directories outside the image that its ELF files search for libraries, sorted.
// It omits the build directory, which robots do not have.
func (f *Found) LibraryDirs() (dirs []string) {
	for _, l := range f.linked {
		dirs = append(dirs, l.Search...)
	}
	slices.Sort(dirs)
	return slices.DeleteFunc(slices.Compact(dirs), func(d string) bool { return !path.IsAbs(d) || f.entryOf(d) != "" })
}

// LinksOn reports whether the image has no dynamically linked file, or one that runs on the platform.
func (f *Found) LinksOn(platform string) bool {
	return len(f.dynamic) == 0 || slices.ContainsFunc(slices.Collect(maps.Values(f.dynamic)), func(p executable.Program) bool { return p.RunsOn(platform) })
}

// library returns the file in the given directories of the image that the loader maps for a name, or "".
func (f *Found) library(name, platform string, search []string) string {
	if path.IsAbs(name) {
		return ""
	} else if strings.Contains(name, "/") { // relative to the working directory
		search = []string{"."}
	}
	for _, dir := range search {
		if e := f.File(path.Join(dir, name)); e != nil && e.Kind == manifest.File && !f.isForeign(e.Path, platform) {
			return e.Path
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
	l := executable.Linked{Needs: needs, Versions: map[string][]string{}}
	versions, _ := f.DynamicVersionNeeds() // a file without them yields an error
	for _, library := range versions {
		for _, v := range library.Needs {
			if v.Flags&elf.VER_FLG_WEAK == 0 {
				l.Versions[library.Name] = append(l.Versions[library.Name], v.Dep)
			}
		}
	}
	for _, tag := range []elf.DynTag{elf.DT_RPATH, elf.DT_RUNPATH} {
		dirs, err := f.DynString(tag)
		if err != nil || len(dirs) == 0 {
			continue // no usable entry with this tag
		}
		l.Search, l.Runpath = nil, tag == elf.DT_RUNPATH // it replaces an RPATH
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
