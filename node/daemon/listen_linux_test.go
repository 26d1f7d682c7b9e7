package daemon

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// On a read-only disk the node runs, and clients reach it with the configured socket path.
func TestNodeServesItsAPIOnAReadOnlyDisk(t *testing.T) {
	dir := t.TempDir()
	c, key := operator(t, dir)
	c.API = filepath.Join(dir, "ro", "api.sock")
	require.NoError(t, os.Mkdir(filepath.Dir(c.API), 0o755))
	if err := syscall.Mount("none", filepath.Dir(c.API), "tmpfs", syscall.MS_RDONLY, ""); err != nil {
		t.Skip("a read-only file system cannot be mounted here: ", err)
	}
	defer func() { require.NoError(t, syscall.Unmount(filepath.Dir(c.API), 0)) }()

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	opened, done := make(chan *node.Node, 1), make(chan error, 1)
	go func() {
		done <- Run(ctx, c, nil, Options{OperatorKey: key, Started: func(n *node.Node) { opened <- n }})
	}()
	<-(<-opened).Ready()
	client := api.Dial(c.API)
	defer client.Close()
	s, err := client.Status(t.Context())
	require.NoError(t, err)
	require.Equal(t, "orchard-3", s.Swarm)
	cancel()
	require.NoError(t, <-done)
	require.NoFileExists(t, api.Spare(c.API))
}
