//go:build unix

package component

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install"
)

func TestSlowScriptDoesNotStarveTheWatchdog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "drive")
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\nexec sleep 1000\n"), 0o755))
	script, err := install.NewScript(install.ScriptConfig{Path: path, Root: t.TempDir(), Component: "app"})
	require.NoError(t, err)
	expired, cancel := context.WithCancel(t.Context())
	cancel()

	r, _ := newLone(t)
	require.Error(t, r.Ping(expired), "other drivers have no timeout of their own")

	r.cfg.Installer = script
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	pinged := r.Ping(expired)
	stop()
	require.ErrorIs(t, <-ended, context.Canceled)
	require.NoError(t, pinged)

	close(r.ready)
	require.Error(t, r.Ping(expired), "the event loop has started, and does not respond")
}
