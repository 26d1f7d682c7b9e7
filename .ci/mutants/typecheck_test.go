package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMutantsMustCompile(t *testing.T) {
	root := module(t, entry)
	for replacement, want := range map[string]error{"true": nil, "n": errBuild, "renamed(n)": errBuild, "n +": errBuild} {
		err := checkTypes(t.Context(), root, []mutant{{file: "guard.go", old: "n >= 0", new: replacement}}, nil)
		require.ErrorIs(t, err, want, replacement)
	}
	unusedImport := map[string][]byte{"guard.go": []byte("package guard\nimport \"unsafe\"\n")}
	require.ErrorIs(t, checkTypes(t.Context(), root, nil, unusedImport), errBuild)
	require.ErrorIs(t, checkTypes(t.Context(), root, []mutant{{file: "guard_test.go", old: "-1", new: "1"}}, nil), errBuild)
}
