package daemon

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/node/config"
)

func TestStateInMemoryIsReported(t *testing.T) {
	memory, _ := durabletest.Disk(t, "1m")
	overlay := t.TempDir()
	require.NoError(t, errors.Join(os.Mkdir(memory+"/upper", 0o755), os.Mkdir(memory+"/work", 0o755)))
	if err := syscall.Mount("overlay", overlay, "overlay", 0, "lowerdir="+t.TempDir()+",upperdir="+memory+"/upper,workdir="+memory+"/work"); err != nil {
		t.Skip("cannot mount an overlay: ", err)
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(overlay, syscall.MNT_DETACH)) })
	for dir, want := range map[string]int{memory: 1, overlay + "/not/created": 1, t.TempDir(): 0} {
		require.Len(t, volatileWarnings(&config.Config{Dir: dir, Components: map[string]config.Component{"app": {}}}), want, dir)
	}
}
