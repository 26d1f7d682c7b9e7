package setup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSuspendNoteOfAnEarlierVersion(t *testing.T) {
	const rest = "dir: /var/lib/starling\n"
	const earlier = "# Something drives this robot already. Nothing is installed before: starling adopt UNIT\nbase: true\n" + rest
	file := filepath.Join(t.TempDir(), "robot.yaml")
	require.NoError(t, os.WriteFile(file, []byte(earlier), 0o600))
	requireText := func(want string) {
		got, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	require.NoError(t, suspendInstalls(file))
	requireText(earlier)
	require.NoError(t, resumeInstalls(file, "", ""))
	requireText(rest)
}
