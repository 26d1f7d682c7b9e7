package rootcmd

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/api"
)

// exitCodes returns the table of exit codes.
func exitCodes() (table string) {
	for _, i := range api.Codes() {
		table += fmt.Sprintf("  %3d   %-14s %s\n", i.Exit, i.Code, i.Meaning)
	}
	return table + "\nLater versions may add codes. Treat an unknown code as a failure.\n"
}

// exitCodesCommand returns the help topic "exit-codes", which is not runnable.
func exitCodesCommand() *cobra.Command {
	return &cobra.Command{Use: "exit-codes", Short: "List the exit codes", Long: "Every command exits with one of these codes:\n\n" + exitCodes()}
}

// helpCommand returns "starling help".
func helpCommand(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: "Show help for a command, all flags of a command, or the exit codes",
		Example: `  starling help ship
  starling help rollout start flags
  starling help exit-codes`,
		RunE: func(_ *cobra.Command, args []string) error {
			cmd, rest, err := root.Find(args)
			if err == nil && slices.Equal(rest, []string{"flags"}) {
				_, err := io.WriteString(root.OutOrStdout(), usage(cmd, helpWidth(root.OutOrStdout()), true))
				return err
			}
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

const (
	// Help is wrapped to the terminal's width, within these limits.
	minHelpWidth, maxHelpWidth = 60, 100
	// maxNameWidth limits the first column of a list. A longer name gets a line of its own.
	maxNameWidth = 28
)

const rootFooter = `
Run "starling COMMAND --help" for a command's flags and examples, and
"starling help exit-codes" for the exit codes.

The manual is in share/doc/starling/cmd/docs below /usr or /usr/local, and in
cmd/docs in the source.
`

// helpWidth returns the number of columns for help that is written to out.
func helpWidth(out io.Writer) int {
	if f, ok := out.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return min(max(width, minHelpWidth), maxHelpWidth)
		}
	}
	return maxHelpWidth
}

// usage returns the part of a command's help that follows its description.
func usage(cmd *cobra.Command, width int, allFlags bool) string {
	p := &usagePage{width: width}
	p.WriteString("Usage:\n")
	commands := CommandGroups(cmd)
	if len(commands) == 0 || cmd.HasParent() && (len(FlagGroups(cmd)) > 0 || cmd.Use != cmd.Name()) {
		fmt.Fprintf(p, "  %s\n", cmd.UseLine())
	}
	if len(commands) > 0 {
		fmt.Fprintf(p, "  %s COMMAND [flags]\n", cmd.CommandPath())
	}
	var lists []list
	for _, g := range commands {
		l := list{title: g.Title}
		for _, sub := range g.Commands {
			l.rows = append(l.rows, row{sub.Name(), sub.Short})
		}
		lists = append(lists, l)
	}
	p.lists(lists)
	if cmd.HasExample() {
		fmt.Fprintf(p, "\nExamples:\n%s\n", cmd.Example)
	}
	lists = nil
	groups, omitted := briefFlags(cmd)
	if allFlags {
		groups, omitted = FlagGroups(cmd), nil
	}
	for _, g := range groups {
		l := list{title: g.Title}
		for _, f := range g.Flags {
			syntax, text := DescribeFlag(f)
			if f.Shorthand == "" {
				syntax = "    " + syntax
			}
			l.rows = append(l.rows, row{syntax, text})
		}
		lists = append(lists, l)
	}
	p.lists(lists)
	if len(omitted) > 0 {
		fmt.Fprintf(p, "\nMore flags (see \"%s flags\"):\n", strings.Replace(cmd.CommandPath(), " ", " help ", 1))
		p.wrap("  ", strings.Join(omitted, ", "))
	}
	if !cmd.HasParent() {
		return p.String() + rootFooter
	}
	var global []string
	for _, f := range visibleFlags(cmd.InheritedFlags()) {
		global = append(global, "--"+f.Name)
	}
	p.WriteString("\nGlobal flags (see \"starling --help\"):\n")
	p.wrap("  ", strings.Join(global, ", "))
	return p.String()
}

// A usagePage collects help text that is wrapped to a width.
type usagePage struct {
	strings.Builder
	width int
}

// A list is a heading with a table of commands or flags.
type list struct {
	title string
	rows  []row
}

type row struct{ name, text string }

// lists writes several lists with their descriptions in one column.
func (p *usagePage) lists(lists []list) {
	column := 0
	for _, l := range lists {
		for _, r := range l.rows {
			column = max(column, min(utf8.RuneCountInString(r.name), maxNameWidth))
		}
	}
	for _, l := range lists {
		fmt.Fprintf(p, "\n%s:\n", l.title)
		for _, r := range l.rows {
			if utf8.RuneCountInString(r.name) > column {
				fmt.Fprintf(p, "  %s\n", r.name)
				r.name = ""
			}
			p.wrap(fmt.Sprintf("  %-*s  ", column, r.name), r.text)
		}
	}
}

// wrap writes text after prefix, and indents further lines by the width of prefix.
func (p *usagePage) wrap(prefix, text string) {
	indent := utf8.RuneCountInString(prefix)
	fmt.Fprintln(p, prefix+strings.Join(plain.Wrap(strings.Fields(text), p.width-indent), "\n"+strings.Repeat(" ", indent)))
}
