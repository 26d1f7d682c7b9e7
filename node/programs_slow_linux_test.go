package node

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A hanging disk delays the node, but not the program. The test simulates it by making the file of
// peer addresses a FIFO.
func TestTheProgramDoesNotWaitForTheDisk(t *testing.T) {
	r := newLoneRobot(t)
	r.cfg.AtOnce = true
	require.NoError(t, r.disk.Save(r.rec))
	peers := filepath.Join(r.cfg.Dir, "peers")
	require.NoError(t, syscall.Mkfifo(peers, 0o600))
	opened := make(chan error, 1)
	go func() {
		n, err := New(r.cfg)
		if err == nil {
			err = n.Close()
		}
		opened <- err
	}()
	r.ranOnce()
	select {
	case err := <-opened:
		require.Fail(t, "the node did not wait for its disk", "%v", err)
	default:
	}
	answer, err := os.OpenFile(peers, os.O_WRONLY, 0)
	require.NoError(t, err)
	require.NoError(t, answer.Close())
	require.NoError(t, <-opened)
}
