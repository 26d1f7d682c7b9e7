package bundle

import (
	"debug/elf"
	"io"
	"path"
	"strings"

	"github.com/starling-swarm/starling/artifacts/executable"
)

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
