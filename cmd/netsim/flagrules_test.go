package main

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestNoFlagIsOctalOrDropsAValueSilently(t *testing.T) {
	root := rootCommand()
	for _, cmd := range root.Commands() {
		require.Empty(t, cmd.Commands(), "rootCommand applies the flag rules to one level")
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "bool" {
				return
			}
			var warnings strings.Builder
			root.SetErr(&warnings)
			first, second, want := "1s", "10s", "10s"
			if strings.Contains(f.Value.Type(), "int") {
				first, second, want = "09", "010", "10"
			}
			require.NoError(t, cmd.ParseFlags([]string{"--" + f.Name, first, "--" + f.Name, second}))
			require.Equal(t, want, f.Value.String(), f.Name)
			require.Contains(t, warnings.String(), first, f.Name)
		})
	}
}
