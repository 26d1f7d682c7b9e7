package configcmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
)

func TestSecretOfOneLineLosesItsLineBreak(t *testing.T) {
	for in, want := range map[string]string{"a b \n": "a b ", "\ufeffa\r\n": "a", "a": "a", "a\nb\n": "a\nb\n"} {
		value, err := readSecret(&cli.Env{In: strings.NewReader(in)}, "TOKEN")
		require.NoError(t, err)
		require.Equal(t, want, value)
	}
	_, err := readSecret(&cli.Env{In: strings.NewReader("\n")}, "TOKEN")
	require.ErrorContains(t, err, "is empty")
}
