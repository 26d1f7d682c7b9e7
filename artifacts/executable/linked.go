package executable

import (
	"slices"
	"strings"
)

// Linked lists the shared libraries that an ELF file needs, and where its loader looks for them.
type Linked struct {
	Needs []string // their names: "libssl.so.3"
	// Search lists the directories in RPATH and RUNPATH. A relative path such as "../lib" starts at
	// the file's own directory ($ORIGIN). An absolute path refers to the machine.
	Search []string
}

// systemLibraries lists the name prefixes of the C and compiler runtime libraries, which every
// system has.
var systemLibraries = []string{"libc.so.", "libm.so.", "libpthread.so.", "libdl.so.", "librt.so.", "libutil.so.", "libresolv.so.",
	"libgcc_s.so.", "libstdc++.so.", "ld-linux", "ld-musl", "ld64.so.", "libc.musl-"}

// IsEverywhere reports whether every Linux system has the library.
func IsEverywhere(library string) bool {
	return slices.ContainsFunc(systemLibraries, func(begin string) bool { return strings.HasPrefix(library, begin) })
}
