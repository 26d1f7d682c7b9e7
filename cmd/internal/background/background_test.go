package background

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLogKeepsOnlyItsNewestLines(t *testing.T) {
	path := filepath.Join(t.TempDir(), LogFile)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(t, err)
	defer f.Close()
	for i := range 8 {
		_, err := fmt.Fprintln(boundedLog{f, path, 6}, i)
		require.NoError(t, err)
	}
	for name, want := range map[string]string{path: "6\n7\n", path + ".1": "3\n4\n5\n"} {
		got, err := os.ReadFile(name)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
}
