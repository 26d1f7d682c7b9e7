package operator

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// agentReturning starts a fake agent that responds to each request with the JSON of answer's
// result. It returns the socket's path.
func agentReturning(t *testing.T, answer func(*http.Request) any) string {
	return agentServing(t, func(w http.ResponseWriter, r *http.Request) {
		require.NoError(t, json.NewEncoder(w).Encode(answer(r)))
	})
}

// agentServing starts a fake agent with a handler, and returns the socket's path.
func agentServing(t *testing.T, agent http.HandlerFunc) string {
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
