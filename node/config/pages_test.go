package config

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The robot.yaml examples in the manual are valid, even when all examples of a page are joined in
// one file.
func TestManualExamplesLoad(t *testing.T) {
	paths, err := filepath.Glob("../../cmd/docs/*/*.md")
	require.NoError(t, err)
	shown := 0
	for _, path := range paths {
		if name := filepath.Base(path); name == "simulator.md" || name == "alerts.md" || name == "prometheus.md" {
			continue // a scenario, and alternatives that TestAlertExamplesInTheManualLoad loads one by one
		}
		page, err := os.ReadFile(path)
		require.NoError(t, err)
		files := []string{""} // the samples of a page are one file, until a sample repeats the first key of another
		for _, m := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
			if key, _, _ := strings.Cut(m[1], ":"); strings.Contains("\n"+files[len(files)-1], "\n"+key+":") {
				files = append(files, "")
			}
			files[len(files)-1] += m[1]
			shown++
		}
		for _, text := range files {
			if !strings.Contains(text, "dir: ") {
				text += "dir: /var/lib/starling\n"
			}
			file := filepath.Join(t.TempDir(), "robot.yaml")
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			_, err = Load(file, nil)
			require.NoError(t, err, path)
		}
	}
	require.Greater(t, shown, 2)
}
