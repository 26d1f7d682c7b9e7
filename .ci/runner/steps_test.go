package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// root is Starling's own checkout.
const root = "../.."

func TestStepsNamePackagesThatExist(t *testing.T) {
	steps, err := loadSteps(root)
	require.NoError(t, err)
	require.Equal(t, "quick", steps[0].name)
	tree, err := openCheckout(root)
	require.NoError(t, err)
	for _, s := range steps {
		_, err := tree.inputs(s)
		require.NoError(t, err, s.name)
	}
	_, err = record{filepath.Join(root, recordFile)}.read()
	require.NoError(t, err)
}

func TestAStepCallsEveryScript(t *testing.T) {
	steps, err := loadSteps(root)
	require.NoError(t, err)
	called := []string{".ci/run", ".ci/long", recordFile}
	for _, s := range steps {
		called = append(called, s.paths...)
	}
	files, err := os.ReadDir("..")
	require.NoError(t, err)
	for _, f := range files {
		if name := ".ci/" + f.Name(); !f.IsDir() {
			require.True(t, slices.Contains(called, name), "no step calls %s: connect it, or delete it", name)
		}
	}
}
