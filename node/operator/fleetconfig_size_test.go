package operator

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/node/install"
)

func TestOlderRobotsDeferALargeConfiguration(t *testing.T) {
	doc, value, dir := &fleetconfig.Document{Format: 1}, strings.Repeat("x", fleetconfig.MaxValueBytes), t.TempDir()
	for i := range 1024 {
		doc.Entries = append(doc.Entries, fleetconfig.Entry{Name: "A", Value: value, Robot: fmt.Sprint("r", i)})
	}
	v, err := ConfigVariant(doc, dir)
	require.NoError(t, err)
	require.Equal(t, []string{"fleet-config", "newer-starling.large-settings"}, v.Requires)
	require.Empty(t, install.Capabilities{FleetConfig: true}.Missing(v.Requires))
	data, err := os.ReadFile(filepath.Join(dir, fleetconfig.File))
	require.NoError(t, err)
	_, err = fleetconfig.Decode(data)
	require.NoError(t, err)
}
