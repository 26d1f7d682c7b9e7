package demo

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/config"
)

// The hint of --keep requires only that the user's program keeps running.
func TestRobotsHaveNoProbesOfTheirOwn(t *testing.T) {
	file := filepath.Join(t.TempDir(), "robot.yaml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, robotConfig, "state", "r01", "invite"), 0o600))
	c, err := config.Load(file, nil)
	require.NoError(t, err)
	require.Contains(t, c.Components, "app")
	require.Empty(t, c.Components["app"].Probes)
}
