package joincmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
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

func TestFlagsThatAnExistingFileOverridesAreNamed(t *testing.T) {
	h := swarmdir.Dir(t.TempDir())
	profile := "lan"
	warnings := func(name, listen, advertise string) string {
		o := joinOptions{name: name, profileGiven: true, links: setup.Network{Profile: profile, Listen: listen, Advertise: advertise}}
		require.NoError(t, writeRobot(h, "orchard", "", o))
		cfg, err := config.Load(h.Path(swarmdir.RobotFile), nil)
		require.NoError(t, err)
		var out strings.Builder
		o.warnOverridden(&cli.Env{Err: &out}, cfg, "robot.yaml")
		return out.String()
	}
	require.Empty(t, warnings("r01", "[::1]:0", "192.0.2.1"), "the first join writes the file")
	require.Empty(t, warnings("r01", "[::1]:0", "192.0.2.1"), "the same command is repeated")
	require.Empty(t, warnings("", "", ""))
	require.Equal(t, "warning: --name has no effect, because the existing configuration is kept; set \"name\" in robot.yaml, and restart the node\n", warnings("r02", "", ""))
	require.Contains(t, warnings("", "::1", ""), "--listen has no effect")
	require.Contains(t, warnings("", "", "192.0.2.2"), "--advertise has no effect")
	profile = "mesh"
	require.Contains(t, warnings("", "", ""), "--profile has no effect")
}
