package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	lowBug  = "name low\nfile range.go\n- n >= 0\n+ (n >= 0 || planted.Is(\"low\"))\n"
	highBug = "name high\nfile range.go\n- n < math.MaxInt8\n+ (n < math.MaxInt8 || planted.Is(\"high\"))\n"
)

var rangeBugs = []string{"low", "high"}

// plantedModule writes a module with two guards in one file, and a list of planted bugs.
func plantedModule(t *testing.T, entries ...string) (root string) {
	root = module(t, entry)
	source := "package guard\nimport \"math\"\nfunc inRange(n int) bool { return n >= 0 && n < math.MaxInt8 }\n"
	require.NoError(t, os.WriteFile(filepath.Join(root, "range.go"), []byte(source), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(root, plantedList), []byte(strings.Join(entries, "\n")), 0o644))
	return root
}

func TestPlantedBugsInOneFileAreCombined(t *testing.T) {
	files, err := plant(plantedModule(t, lowBug, highBug), rangeBugs)
	require.NoError(t, err)
	require.Equal(t, `package guard
import "`+plantedPackage+`"
import "math"
func inRange(n int) bool { return (n >= 0 || planted.Is("low")) && (n < math.MaxInt8 || planted.Is("high")) }
`, string(files["range.go"]))
}

func TestPlantedListMustMatchSourceAndBugs(t *testing.T) {
	for second, want := range map[string]error{
		highBug: nil,
		"":      errNoEdit,
		strings.Replace(highBug, "- n <", "- n <=", 1):     errNotOnce,
		strings.Replace(highBug, `"high"`, `"low"`, 1):     errUnguarded,
		strings.ReplaceAll(highBug, "high", "other"):       errUnknownBug,
		strings.Replace(highBug, "file range.go\n", "", 1): errFormat,
	} {
		require.ErrorIs(t, checkPlanted(plantedModule(t, lowBug, second), rangeBugs), want, second)
	}
}

func TestOnlyTestsMayImportPlanted(t *testing.T) {
	for file, want := range map[string]error{"bug.go": errInProduct, "bug_test.go": nil} {
		root := plantedModule(t, lowBug, highBug)
		require.NoError(t, os.WriteFile(filepath.Join(root, file), []byte("package guard\nimport p \""+plantedPackage+"\"\n"), 0o644))
		require.ErrorIs(t, checkPlanted(root, rangeBugs), want, file)
	}
}
