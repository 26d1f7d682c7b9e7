package recordfile

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
)

// A record that Save has returned for survives a power cut.
func TestASavedRecordSurvivesALossOfPower(t *testing.T) {
	dir, cut := durabletest.Battery(t)
	f := New(filepath.Join(dir, "app.rec"), "app")
	for _, reason := range []string{"old", "new"} {
		require.NoError(t, f.Save(record(reason)))
		got, err := New(filepath.Join(cut(), "app.rec"), "app").Load()
		require.NoError(t, err)
		require.Equal(t, reason, got.Reason)
	}
}
