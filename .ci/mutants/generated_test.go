package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// guardedModule writes a module whose package p has the given functions and the given body of a test.
func guardedModule(t *testing.T, functions, test string) (root string) {
	root = module(t, entry)
	require.NoError(t, os.Mkdir(filepath.Join(root, "p"), 0o755))
	for name, text := range map[string]string{
		packageList:   "# A comment.\np\n",
		"p/p.go":      "package p\n" + functions,
		"p/p_test.go": "package p\nimport \"testing\"\nfunc TestP(t *testing.T) { " + test + " }\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o644))
	}
	return root
}

func everyMutant() sampler {
	return sampler{size: 100, only: regexp.MustCompile(""), maxPercent: 100, patience: time.Minute}
}

func TestGeneratedMutantsGetTheirVerdicts(t *testing.T) {
	root := guardedModule(t, `func valid(n int, err error) bool {
	const always = true || false
	if err != nil { return false }
	switch { case n == 5: return always }
	if n < 0 || n > 9 && n != 20 { return false }
	return true
}`, "if valid(-1, nil) || !valid(5, nil) || !valid(1, nil) { t.Fail() }")
	var out strings.Builder
	require.NoError(t, everyMutant().run(t.Context(), &out, root, nil))
	require.Equal(t, `7 of 7 possible mutants, with seed 0
UNREACHED p/p.go:4 valid: err != nil => false
SURVIVED  p/p.go:5 valid: n == 5 => false
caught    p/p.go:6 valid: n < 0 || n > 9 && n != 20 => false
caught    p/p.go:6 valid: n < 0 => false
UNREACHED p/p.go:6 valid: n > 9 && n != 20 => false
caught    p/p.go:6 valid: n > 9 => true
UNREACHED p/p.go:6 valid: n != 20 => true
branch         1 of    2 survive (50 %)
operand        2 of    4 survive (50 %)
error check    1 of    1 survive (100 %)
all            4 of    7 survive (57 %)
`, out.String())

	s := everyMutant()
	s.maxPercent = 50
	require.ErrorIs(t, s.run(t.Context(), io.Discard, root, nil), errTooManySurvive)
	s.only = regexp.MustCompile(":6 .*n < 0")
	require.NoError(t, s.run(t.Context(), io.Discard, root, []string{"./p"}))
	s.tests = "TestOther"
	require.ErrorIs(t, s.run(t.Context(), io.Discard, root, nil), errTooManySurvive)
}

func TestGeneratedMutantsNeedPassingTests(t *testing.T) {
	root := guardedModule(t, "func valid(n int) bool { return n > 0 && n < 9 }", "t.Fail()")
	require.ErrorIs(t, everyMutant().run(t.Context(), io.Discard, root, nil), errFails)
}

func TestAMutantCannotChangeTheSources(t *testing.T) {
	root := guardedModule(t, `import "os"
func clean(name string) { if name == "p.go" { return }; os.Remove(name) }`, `clean("p.go")`)
	require.NoError(t, everyMutant().run(t.Context(), io.Discard, root, nil))
	require.FileExists(t, filepath.Join(root, "p", "p.go"))
}

func TestAMutantThatHangsDoesNotSurvive(t *testing.T) {
	root := guardedModule(t, "func count(n int) { for i := 0; ; i++ { if i == n { return } } }", "count(3)")
	var out strings.Builder
	s := everyMutant()
	s.patience, s.maxPercent = 0, 0
	require.NoError(t, s.run(t.Context(), &out, root, nil))
	require.Contains(t, out.String(), "hung      p/p.go:2 count: i == n => false")
}

func TestASampleDependsOnTheSeedButNotOnLines(t *testing.T) {
	draw := func(header string, seed uint64) (texts []string) {
		source := "package p\n" + header + "func f(n int) {\n"
		for i := range 100 {
			source += fmt.Sprintf("if n == %d {}\n", i)
		}
		all, err := conditionsOf("p.go", []byte(source+"}"))
		require.NoError(t, err)
		for _, c := range sample(all, 10, seed) {
			texts = append(texts, c.text)
		}
		return texts
	}
	require.Len(t, draw("", 1), 10)
	require.Equal(t, draw("", 1), draw("// A new line.\n", 1))
	require.NotEqual(t, draw("", 1), draw("", 2))
}
