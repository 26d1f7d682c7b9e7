package compose

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIgnoreFileAppliesToMountedDirectories(t *testing.T) {
	l := newLaptop(t, files{
		"compose.yaml":    "services:\n  nav:\n    image: nav:1\n    volumes: ['.:/app:ro', './build:/build:ro']\n",
		".starlingignore": ".git\nbuild/\n*.log\n", ".git/HEAD": "x", "build/nav": "x", "src/a.log": "x", "src/a.py": "x",
	})
	r, err := l.try()
	require.NoError(t, err)
	require.Equal(t, []string{".git/", "src/a.log"}, r.Ignored)
	require.Equal(t, "xx", l.read("src/a.py")+l.read("build/nav"), "the compose file names build")
	require.NoDirExists(t, filepath.Join(l.release, ".git"))
	require.NoFileExists(t, filepath.Join(l.release, ".starlingignore"), "it would apply to the images too")
}
