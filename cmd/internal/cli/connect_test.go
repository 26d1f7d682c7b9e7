package cli

import (
	"io"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestCommandHasOneClientThatExecuteCloses(t *testing.T) {
	c := &Env{Out: io.Discard, Err: io.Discard, Args: []string{}, Addr: "unix:" + t.TempDir() + "/api.sock"}
	root := &cobra.Command{RunE: func(*cobra.Command, []string) error {
		first, err := c.Client()
		require.NoError(t, err)
		second, err := c.Client()
		require.Same(t, first, second)
		require.True(t, Connected(c))
		return err
	}}
	require.Zero(t, c.Execute(t.Context(), root))
	require.False(t, Connected(c))
}
