package scenario

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestManualScenariosParse(t *testing.T) {
	page, err := os.ReadFile("../../cmd/docs/guides/simulator.md")
	require.NoError(t, err)
	m := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllSubmatch(page, -1)
	require.NotEmpty(t, m)
	for _, block := range m {
		_, err = Parse("simulator.md", block[1])
		require.NoError(t, err)
	}
}

func TestManualListsEveryInvariant(t *testing.T) {
	page, err := os.ReadFile("../../cmd/docs/guides/simulator.md")
	require.NoError(t, err)
	for _, i := range Invariants() {
		require.Contains(t, string(page), "| `"+i.Name+"` | "+i.Means+" |")
	}
}
