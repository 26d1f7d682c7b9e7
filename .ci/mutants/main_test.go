package main

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

const entry = `# Negative numbers are refused.
name sign
file guard.go
test . TestGuard
- n >= 0
+ true
`

// module writes a module with one guard, its tests, and a list of mutants.
func module(t *testing.T, list string) (root string) {
	root = t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(root, ".ci/mutants/list"), 0o755))
	for name, text := range map[string]string{
		".ci/mutants/list/numbers.txt": list,
		"go.mod":                       "module guard\ngo 1.26\n",
		"guard.go":                     "package guard\nfunc valid(n int) bool { return n >= 0 }\n",
		"guard_test.go": `package guard
import "testing"
func TestGuard(t *testing.T) { if valid(-1) { t.Fail() } }
func TestOther(t *testing.T) {}
func TestBroken(t *testing.T) { t.Fail() }
func TestSlow(t *testing.T) { t.Skip() }
`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o644))
	}
	return root
}

func TestOnlyAFailureOfTheTestCatchesAMutant(t *testing.T) {
	r := runner{root: module(t, entry), work: t.TempDir()}
	for _, c := range []struct {
		test, old, new string
		want           error
	}{
		{"TestGuard", "n >= 0", "true", nil},
		{"TestOther", "n >= 0", "true", errSurvived},
		{"TestBroken", "n >= 0", "true", errFails},
		{"TestSlow", "n >= 0", "true", errSkipped},
		{"TestGuard/missing", "n >= 0", "true", errSkipped},
		{"TestGuard", "n >= 0", "n +", errBuild},
		{"TestGuard", "n > 0", "true", errNotOnce},
	} {
		err := r.try(t.Context(), mutant{file: "guard.go", old: c.old, new: c.new, pkg: ".", test: c.test})
		require.ErrorIs(t, err, c.want, c)
	}
}

func TestTheListMustMatchTheSource(t *testing.T) {
	const head = "# A promise.\nname sign\nfile guard.go\n"
	for list, want := range map[string]error{
		entry:                                   nil,
		entry + "\n" + entry:                    errFormat,
		entry + "unknown key\n":                 errFormat,
		head + "- n >= 0\n":                     errFormat,
		head + "test . TestGuard\n- n\n":        errNotOnce,
		head + "test . TestGone\n- n >= 0\n":    errNoTest,
		head + "test . TestGuard\n- >=\n+ >=\n": errNoChange,
	} {
		require.ErrorIs(t, run(t.Context(), io.Discard, module(t, list), true, nil), want, list)
	}
}

func TestASurvivorFailsTheRun(t *testing.T) {
	root := module(t, entry+"\n# A promise.\nname weak\nfile guard.go\ntest . TestOther\n- n >= 0\n+ true\n")
	require.NoError(t, run(t.Context(), io.Discard, root, false, []string{"sign"}))
	require.Error(t, run(t.Context(), io.Discard, root, false, []string{"numbers"}))
	require.Error(t, run(t.Context(), io.Discard, root, true, []string{"unknown"}))
}
