package rootcmd

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/api"
)

// writeExitCodes writes the table of exit codes.
func writeExitCodes(w io.Writer) {
	for _, i := range api.Codes() {
		fmt.Fprintf(w, "  %3d   %-14s %s\n", i.Exit, i.Code, i.Meaning)
	}
	fmt.Fprintf(w, "\nLater versions may add codes. Treat an unknown code as a failure.\n")
}

// exitCodesCommand returns the help topic "exit-codes", which is not runnable.
func exitCodesCommand() *cobra.Command {
	var table strings.Builder
	writeExitCodes(&table)
	return &cobra.Command{Use: "exit-codes", Short: "List the exit codes", Long: "Every command exits with one of these codes:\n\n" + table.String()}
}

// helpCommand returns "starling help".
func helpCommand(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: "Show help for a command, or for exit-codes",
		Example: `  starling help ship
  starling help rollout start
  starling help exit-codes`,
		RunE: func(_ *cobra.Command, args []string) error {
			cmd, rest, err := root.Find(args)
			if err != nil || len(rest) > 0 {
				return cli.UnknownCommand(root, strings.Join(args, " "))
			}
			cmd.InitDefaultHelpFlag()
			return cmd.Help()
		},
	}
}

// VersionResult is the output of "starling version".
type VersionResult struct {
	Schema   string `json:"schema"`
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
	Level    uint   `json:"level"` // the newest feature level that this build reads
}

func versionCommand(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of Starling",
		Example: `  starling version
  starling version --json
  starling version -q`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			v := VersionResult{Schema: "starling.version/v1", Version: "(devel)", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH, Level: order.Level}
			if info, ok := debug.ReadBuildInfo(); ok {
				if info.Main.Version != "" {
					v.Version = info.Main.Version
				}
				for _, s := range info.Settings {
					if s.Key == "vcs.revision" {
						v.Commit = s.Value[:min(len(s.Value), 12)]
					}
				}
			}
			v.Version = cmp.Or(c.Version, v.Version)
			return c.Result(v, func() { c.Print("starling %s %s %s, feature level %d", v.Version, v.Go, v.Platform, v.Level) })
		},
	}
}
