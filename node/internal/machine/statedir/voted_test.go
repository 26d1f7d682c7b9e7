package statedir

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyANewKeyIsKnownNotToHaveVoted(t *testing.T) {
	d := Dir(t.TempDir())
	startsFirst := func() bool {
		_, err := d.Key()
		require.NoError(t, err)
		first, err := d.RecordReplicaStart()
		require.NoError(t, err)
		return first
	}
	require.True(t, startsFirst())
	require.False(t, startsFirst())
	require.NoError(t, os.RemoveAll(d.Path("raft")))
	require.False(t, startsFirst(), "the log is lost")
}
