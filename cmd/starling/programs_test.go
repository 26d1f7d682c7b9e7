package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// programsDir is empty until a test has needed the real programs.
var programsDir string

// buildPrograms runs once for all tests, because linking takes seconds.
var buildPrograms = sync.OnceValue(func() (err error) {
	if programsDir, err = os.MkdirTemp("", "programs"); err != nil {
		return err
	}
	if out, err := exec.Command("go", "build", "-o", programsDir, ".", "../starlingd").CombinedOutput(); err != nil {
		return errors.Join(err, errors.New(string(out)))
	}
	return nil
})

// Programs returns a directory with the starling and starlingd of this source tree.
func Programs(t *testing.T) string {
	require.NoError(t, buildPrograms())
	return programsDir
}

// removingPrograms removes programsDir after the tests have run.
type removingPrograms struct{ *testing.M }

func (m removingPrograms) Run() int {
	code := m.M.Run()
	if err := os.RemoveAll(programsDir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}
