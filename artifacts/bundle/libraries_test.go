package bundle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
)

// Robots must provide the symbol versions of the libraries that the image lacks.
func TestLinkageListsSymbolVersionsOfSystemLibraries(t *testing.T) {
	f := &Found{
		Entries:     []manifest.Entry{{Path: "libown.so", Kind: manifest.File}, {Path: "nav", Kind: manifest.File}},
		displayPath: func(p string) string { return p },
		linked: map[string]executable.Linked{"nav": {
			Needs:    []string{"libc.so.6", "libown.so"},
			Versions: map[string][]string{"libc.so.6": {"GLIBC_2.38", ""}, "libown.so": {"OWN_1"}},
		}},
	}
	require.Equal(t, []syspkg.SymbolVersion{{Library: "libc.so.6", Version: "GLIBC_2.38"}}, f.Linkage("nav", "linux/arm64").Symbols)
}
