package enroll

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
)

func TestHintsDoNotRepeatATextInvite(t *testing.T) {
	parts := []string{strings.Repeat("ABC234", 10), "A"}
	c := &cli.Env{CommandLine: "starling join " + parts[0] + " --service " + parts[1]}
	_, _, err := ReadInvite(c, parts)
	require.Error(t, err, "it is incomplete")
	require.Equal(t, "starling join - --service", c.CommandLine)
}
