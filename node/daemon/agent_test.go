package daemon

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRescueReadsDirFromANewerConfiguration(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "robot.yaml")
	for text, want := range map[string]string{
		"dir: state\n": filepath.Join(dir, "state"),
		"\ufeffdir: '" + dir + "' # here\r\nof_next_year: {dir: x}\r\n": dir,
		"dir: state\ncomponents: {agent: {}}\n":                         "",
		"nonsense":                                                      "",
	} {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		require.EqualValues(t, want, agentsDir(file, nil), text)
	}
}
