package joincmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/config"
)

func TestWrittenNamesReadBack(t *testing.T) {
	for _, name := range []string{"010", "1.10", "0x68", "null", "true", "1_000"} {
		h := swarmdir.Dir(t.TempDir())
		require.NoError(t, h.WriteOperatorConfig(name, name, ""))
		require.NoError(t, writeRobot(h, name, "", joinOptions{name: name, links: setup.Network{Profile: "lan"}}))
		for _, file := range []string{swarmdir.OperatorFile, swarmdir.RobotFile} {
			c, notes, err := config.Check(h.Path(file), nil)
			require.NoError(t, err)
			require.Empty(t, notes)
			require.Equal(t, []string{name, name}, []string{c.Name, c.Swarm})
		}
	}
}
