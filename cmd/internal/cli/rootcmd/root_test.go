package rootcmd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
)

func TestNoFlagIsOctalOrDropsAValueSilently(t *testing.T) {
	lists := map[string][]string{
		"require-provenance": {"revision", "lockfiles"}, "requires": releasebuild.Abilities, "canary": {"r03", "r11"},
		"waves": {"15%", "100%"}, "max-rate": {"up=1MB", "down=2MB"}, "only": {"r03", "r11"},
		"together": {"r03", "r11"}, "metrics": {"aa", "bb"}, "only-when": {"idle", "still"},
	}
	c := &cli.Env{}
	eachCommand(New(c), func(cmd *cobra.Command) {
		set := cmd.LocalFlags()
		set.VisitAll(func(f *pflag.Flag) {
			name := cmd.CommandPath() + " --" + f.Name
			values, isList := lists[f.Name]
			switch kind := f.Value.Type(); {
			case kind == "bool":
				return
			case strings.Contains(kind, "int"):
				require.NoError(t, set.Set(f.Name, "010"), name)
				require.Equal(t, "10", f.Value.String(), name)
				require.Error(t, set.Set(f.Name, "0o10"), name)
				values = []string{"11", "22"}
			case !isList:
				values = []string{"11s", "22s"}
			}
			require.NoError(t, set.Set(f.Name, values[0]), name)
			c.FlagWarnings = nil
			if err := set.Set(f.Name, values[1]); err != nil {
				require.ErrorContains(t, err, "only once", name)
				return
			}
			require.Contains(t, f.Value.String(), values[1], name)
			if !strings.Contains(f.Value.String(), values[0]) {
				require.False(t, isList, name)
				require.Contains(t, fmt.Sprint(c.FlagWarnings), values[0], name)
			}
		})
	})
}

func TestTimeoutAsPeopleTypeIt(t *testing.T) {
	c := &cli.Env{}
	require.NoError(t, New(c).PersistentFlags().Parse([]string{"--timeout", "5 min"}))
	require.Equal(t, 5*time.Minute, c.Timeout)
}
