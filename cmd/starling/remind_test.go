package main

import (
	"bytes"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Commands that change something print expiry warnings. Read-only commands and --json do not.
// With --quiet, only the hint is omitted.
func TestCommandsPrintExpiryWarnings(t *testing.T) {
	dir, err := os.MkdirTemp("", "remind") // a socket's path must be short
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	path := filepath.Join(dir, "api.sock")
	l, err := net.Listen("unix", path)
	require.NoError(t, err)
	status := node.Status{Warnings: []node.Warning{{Code: "renew", Text: "seats run out", Next: "starling bootstrap --renew"}, {Code: "disk", Text: "the disk", Next: "look"}}}
	status.Self.Operator = true
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var out any = api.Outcome{Schema: api.DoneSchema, Text: "done"}
		if r.URL.Path == "/v1/status" {
			out = status
		}
		require.NoError(t, json.NewEncoder(w).Encode(out))
	})}
	done := make(chan error, 1)
	go func() { done <- srv.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, srv.Close())
		require.ErrorIs(t, <-done, http.ErrServerClosed)
	})
	for line, want := range map[string]string{
		"node label r1 site=north":         "! seats run out\nhint: starling bootstrap --renew\n",
		"node label r1 site=north --quiet": "! seats run out\n",
		"node label r1 site=north --json":  "",
		"node ls":                          "",
	} {
		var out, errOut bytes.Buffer
		code := run(t.Context(), append(strings.Fields(line), "--addr", path), strings.NewReader(""), &out, &errOut)
		require.Zero(t, code, "%s: %s", line, errOut.String())
		require.Equal(t, want, errOut.String(), line)
	}
}
