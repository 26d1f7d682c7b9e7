package command

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/proc"
)

func TestScriptExitCodes(t *testing.T) {
	run := func(script string, timeout time.Duration) error {
		path := writeExecutable(t, filepath.Join(t.TempDir(), "s"), script)
		c := Script{Name: "s", Argv: []string{path}, Timeout: timeout, Input: struct{}{}}
		_, err := c.Run(t.Context())
		return err
	}
	require.NoError(t, run("exit 0", 0))
	require.ErrorIs(t, run("exit 21", 0), outcome.ErrLater)
	require.ErrorIs(t, run("exit 22", 0), outcome.ErrUnsafe)
	require.EqualError(t, run("echo one >&2; echo two >&2; exit 7", 0), "s: exit status 7: two")
	require.EqualError(t, run("sleep 60", 50*time.Millisecond), "s: timed out after 50ms")

	var e *installtypes.ScriptError
	require.ErrorAs(t, run("yes | head -c 100000 >&2; exit 1", 0), &e)
	require.Len(t, e.Stderr, MaxStderr)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c := Script{Name: "s", Argv: []string{"/bin/sleep", "60"}, Input: struct{}{}}
	_, err := c.Run(ctx)
	require.ErrorIs(t, err, context.Canceled)
}

// TestScriptChildrenAreKilledWithIt checks that a script's children are killed with it.
func TestScriptChildrenAreKilledWithIt(t *testing.T) {
	dir := t.TempDir()
	path := writeExecutable(t, filepath.Join(dir, "s"), `sleep 60 & echo $! > `+dir+`/pid; wait`)
	var pid int
	for timeout := 100 * time.Millisecond; pid == 0; timeout *= 2 { // until the script writes the PID before the timeout
		c := Script{Name: "s", Argv: []string{path}, Timeout: timeout, Input: struct{}{}}
		_, err := c.Run(t.Context())
		require.ErrorContains(t, err, "timed out")
		if data, err := os.ReadFile(dir + "/pid"); err == nil && len(data) > 0 {
			_, err = fmt.Sscan(string(data), &pid)
			require.NoError(t, err)
		}
	}
	require.Eventually(t, func() bool { return !running(pid) }, time.Minute, time.Millisecond)

	// The children of a successful script are killed too.
	path = writeExecutable(t, filepath.Join(dir, "s"), `sleep 60 >/dev/null 2>&1 & echo $! > `+dir+`/pid`)
	c := Script{Name: "s", Argv: []string{path}, Input: struct{}{}}
	_, err := c.Run(t.Context())
	require.NoError(t, err)
	data, err := os.ReadFile(dir + "/pid")
	require.NoError(t, err)
	_, err = fmt.Sscan(string(data), &pid)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return !running(pid) }, time.Minute/2, time.Millisecond)
}

func writeExecutable(t *testing.T, path, script string) string {
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o755))
	return path
}

func running(pid int) bool {
	_, ok := proc.Lookup(pid)
	return ok
}
