package releasebuild

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSplitCommand(t *testing.T) {
	for text, want := range map[string][]string{
		"":                                       nil,
		"bin/nav --safe":                         {"bin/nav", "--safe"},
		`bin/nav --name 'front camera' "a b" \*`: {"bin/nav", "--name", "front camera", "a b", "*"},
		"bin/nav *.yaml":                         {"bin/nav", "*.yaml"},
		"python3 -m patrol":                      {"python3", "-m", "patrol"},
		`nav --map "$STARLING_DATA/map"`:         {"sh", "-c", `nav --map "$STARLING_DATA/map"`},
		". ./env && exec bin/nav":                {"sh", "-c", ". ./env && exec bin/nav"},
		"source setup.bash; ros2 launch a b.py":  {"bash", "-c", "source setup.bash; ros2 launch a b.py"},
		"source setup.bash":                      {"bash", "-c", "source setup.bash"},
		"MODE=fast bin/nav 2>&1":                 {"sh", "-c", "MODE=fast bin/nav 2>&1"},
	} {
		got, err := SplitCommand(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	_, err := SplitCommand("bin/nav 'front")
	require.ErrorContains(t, err, "quote")
}
