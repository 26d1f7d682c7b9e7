package executable

import "strings"

// Linked lists the shared libraries that an ELF file needs, and where its loader looks for them.
type Linked struct {
	Needs []string // their names: "libssl.so.3"
	// Search are the directories that it names for them, from its own ($ORIGIN) on:
	// "../lib". Whole paths lie on the machine.
	Search []string
}

// everywhere begins the names of what the C library and the compiler bring to every system.
var everywhere = []string{"libc.so.", "libm.so.", "libpthread.so.", "libdl.so.", "librt.so.", "libutil.so.", "libresolv.so.",
	"libgcc_s.so.", "libstdc++.so.", "ld-linux", "ld-musl", "ld64.so.", "libc.musl-"}

// IsEverywhere reports whether every Linux has a library.
func IsEverywhere(library string) bool {
	for _, begin := range everywhere {
		if strings.HasPrefix(library, begin) {
			return true
		}
	}
	return false
}
