package netsim

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFileIsComparedToItsLastByte(t *testing.T) {
	const size = 128 << 10
	path := filepath.Join(t.TempDir(), "image")
	require.NoError(t, os.WriteFile(path, make([]byte, size), 0o600))
	for i, want := range [][]byte{make([]byte, size), nil, make([]byte, size-1), make([]byte, size+1), append(make([]byte, size-1), 1)} {
		same, err := fileEquals(path, want)
		require.NoError(t, err)
		require.Equal(t, i == 0, same, i)
	}
}
