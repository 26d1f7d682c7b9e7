package syspkg

import (
	"cmp"
	"slices"
	"strings"
)

// A SymbolVersion is a version that a shared library must define, or the dynamic loader refuses a program.
type SymbolVersion struct {
	Library string `json:"library" cbor:"0,keyasint"` // "libc.so.6"
	Version string `json:"version" cbor:"1,keyasint"` // "GLIBC_2.38"
}

// Valid reports whether v can be recorded.
func (v SymbolVersion) Valid() bool { return ValidLibrary(v.Library) && ValidLibrary(v.Version) }

// Compare orders by library, and then by version, so that GLIBC_2.4 precedes GLIBC_2.38.
func (v SymbolVersion) Compare(w SymbolVersion) int {
	byLength := func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
	return cmp.Or(cmp.Compare(v.Library, w.Library), slices.CompareFunc(strings.Split(v.Version, "."), strings.Split(w.Version, "."), byLength))
}

func allValid(all []SymbolVersion) bool {
	return !slices.ContainsFunc(all, func(v SymbolVersion) bool { return !v.Valid() })
}

// compareSymbols returns a status for each library of s that is too old, with the last version that it lacks.
func compareSymbols(r *Record, s *System) (out []Status) {
	for _, v := range r.Symbols {
		if slices.Contains(s.Undefined, v) {
			out = slices.DeleteFunc(out, func(x Status) bool { return x.Name == v.Library })
			out = append(out, Status{Name: v.Library, State: Outdated, Needs: v.Version})
		}
	}
	return out
}
