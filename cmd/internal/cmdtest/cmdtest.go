// Package cmdtest has helpers for the tests of commands.
package cmdtest

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// AgentReturning starts a fake agent that responds to each request with the JSON of answer's
// result. It returns the socket's path.
func AgentReturning(t *testing.T, answer func(*http.Request) any) string {
	return Agent(t, func(w http.ResponseWriter, r *http.Request) {
		require.NoError(t, json.NewEncoder(w).Encode(answer(r)))
	})
}

// Agent starts a fake agent with a handler, and returns the socket's path.
func Agent(t *testing.T, agent http.HandlerFunc) string {
	dir, err := os.MkdirTemp("", "agent") // a socket's path must be short
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	path := filepath.Join(dir, "api.sock")
	l, err := net.Listen("unix", path)
	require.NoError(t, err)
	srv := &http.Server{Handler: agent}
	done := make(chan error, 1)
	go func() { done <- srv.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, srv.Close())
		require.ErrorIs(t, <-done, http.ErrServerClosed)
	})
	return path
}

// FileNames returns the names in a directory.
func FileNames(t *testing.T, dir string) []string {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	return lists.Map(entries, os.DirEntry.Name)
}

// CheckSweeps checks that the function write, which creates the file at path, cleans up its
// directory. The function must remove a leftover temporary file, whose name is given as left, and
// must keep files with similar names.
func CheckSweeps(t *testing.T, path, left string, write func() error) {
	folder := filepath.Dir(path)
	require.NoError(t, os.MkdirAll(folder, 0o755))
	others := []string{".1780", left + "x", left + ".bak", "." + left, "other" + left}
	for _, n := range append(others, left) {
		require.NoError(t, os.WriteFile(filepath.Join(folder, n), nil, 0o600))
	}
	require.NoError(t, write())
	require.ElementsMatch(t, append(others, filepath.Base(path)), FileNames(t, folder))
}
