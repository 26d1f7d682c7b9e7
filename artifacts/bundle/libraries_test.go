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

// Only a file for the program's platform satisfies the dynamic loader.
func TestLinkageSkipsUnusableLibraries(t *testing.T) {
	for name, c := range map[string]struct {
		entry    manifest.Entry
		platform string
		missing  bool
	}{
		"usable":         {manifest.Entry{Kind: manifest.File}, "linux/arm64", false},
		"other platform": {manifest.Entry{Kind: manifest.File}, "linux/amd64", true},
		"directory":      {manifest.Entry{Kind: manifest.Dir}, "", true},
		"dangling link":  {manifest.Entry{Kind: manifest.Link, Target: "libown.so.1"}, "", true},
	} {
		c.entry.Path = "libown.so"
		f := &Found{
			Entries:     []manifest.Entry{c.entry, {Path: "nav", Kind: manifest.File}},
			displayPath: func(p string) string { return p },
			linked:      map[string]executable.Linked{"nav": {Needs: []string{"libown.so"}, Search: []string{"."}}},
		}
		if c.platform != "" {
			f.dynamic = map[string]executable.Program{"libown.so": {Platform: c.platform}}
		}
		require.Equal(t, c.missing, len(f.Linkage("nav", "linux/arm64").Program) > 0, name)
	}
}
