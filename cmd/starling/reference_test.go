package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/rootcmd"
	"github.com/starling-swarm/starling/node/api"
)

const referenceFile = "../docs/reference/commands.md"

const referenceHead = `# Command reference

<!-- Generated from the help texts by: go test ./cmd/starling -run TestReference -update -->

This page lists every ` + "`starling`" + ` command and flag, with the same text as ` + "`starling COMMAND --help`" + `
and ` + "`starling help COMMAND flags`" + `.
For tutorials and guides, see the [manual](../README.md).

## Contents

[Global flags](#global-flags), [exit codes](#exit-codes) and [former names](#former-names) are at the end.
`

// formerValues lists the renamed values of flags, which the command tree does not know.
const formerValues = "| `--on-canary-fail revert` | `--on-canary-fail rollback` | all with this flag |\n" +
	"| `--on-wave-fail revert` | `--on-wave-fail rollback` | all with this flag |\n" +
	"| `--demand locks` | `--require-provenance lockfiles` | all with this flag |\n"

// The command reference matches the program's help.
func TestReference(t *testing.T) {
	root := rootcmd.New(&cli.Env{})
	plan, _, err := root.Find([]string{"rollout", "plan"})
	require.NoError(t, err)
	r := &reference{plan: plan, leaves: map[string]bool{}}
	for _, cmd := range leaves(t) {
		r.leaves[cmd.CommandPath()] = true
	}
	r.write(root)
	if *update {
		require.NoError(t, os.MkdirAll(filepath.Dir(referenceFile), 0o755))
		require.NoError(t, os.WriteFile(referenceFile, []byte(r.String()), 0o644))
	}
	want, err := os.ReadFile(referenceFile)
	require.NoError(t, err)
	require.Equal(t, string(want), r.String(), "to regenerate the page, run: go test ./cmd/starling -run TestReference -update")
}

// A reference collects the Markdown text of the command reference.
type reference struct {
	strings.Builder
	plan   *cobra.Command  // documents the plan flags for all commands that have them
	leaves map[string]bool // the paths of the commands that do more than group others
}

func (r *reference) write(root *cobra.Command) {
	r.WriteString(referenceHead)
	groups := rootcmd.CommandGroups(root)
	for _, g := range groups {
		fmt.Fprintf(r, "\n| %s | Description |\n|---|---|\n", g.Title)
		for _, cmd := range r.documented(g.Commands) {
			fmt.Fprintf(r, "| %s | %s |\n", referenceLink(cmd), markdownCell(cmd.Short))
		}
	}
	for _, g := range groups {
		fmt.Fprintf(r, "\n## %s\n", g.Title)
		for _, cmd := range r.documented(g.Commands) {
			r.command(cmd)
		}
	}
	r.WriteString("\n## Global flags\n\nEvery command accepts these flags.\n")
	r.flags("Flag", rootcmd.FlagGroups(root)[0].Flags)
	r.WriteString("\n## Exit codes\n\nLater versions may add codes. Treat an unknown code as a failure.\n\n| Exit code | Code in JSON | Meaning |\n|---|---|---|\n")
	for _, i := range api.Codes() {
		fmt.Fprintf(r, "| %d | `%s` | %s |\n", i.Exit, i.Code, i.Meaning)
	}
	r.formerNames(root)
}

// withSubcommands returns the commands, each followed by its subcommands.
func withSubcommands(commands []*cobra.Command) (out []*cobra.Command) {
	for _, cmd := range commands {
		out = append(out, cmd)
		for _, g := range rootcmd.CommandGroups(cmd) {
			out = append(out, withSubcommands(g.Commands)...)
		}
	}
	return out
}

// documented returns those of the commands and their subcommands that get a section.
func (r *reference) documented(commands []*cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(withSubcommands(commands), func(cmd *cobra.Command) bool { return !r.leaves[cmd.CommandPath()] && cmd.Long == "" })
}

// command writes the help of cmd. Flags that it shares with "rollout plan" are replaced by a link,
// except for the common flags.
func (r *reference) command(cmd *cobra.Command) {
	fmt.Fprintf(r, "\n### %s\n\n    %s\n", cmd.CommandPath(), strings.TrimSuffix(cmd.UseLine(), " [flags]"))
	for paragraph := range strings.SplitSeq(strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short+".")), "\n\n") {
		if strings.Contains("\n"+paragraph, "\n ") { // a table or a list, aligned with spaces
			paragraph = "```text\n" + paragraph + "\n```"
		}
		fmt.Fprintf(r, "\n%s\n", paragraph)
	}
	r.WriteString("\nExamples:\n\n")
	for line := range strings.Lines(cmd.Example) {
		fmt.Fprintf(r, "    %s\n", strings.TrimSpace(line))
	}
	sharesPlan := cmd != r.plan && cmd.Flags().Lookup("wave-soak") != nil
	groups := rootcmd.FlagGroups(cmd)
	for i, g := range groups {
		if sharesPlan && i > 0 {
			g.Flags = slices.DeleteFunc(g.Flags, func(f *pflag.Flag) bool {
				shared := r.plan.Flags().Lookup(f.Name)
				return shared != nil && shared.Usage == f.Usage
			})
		}
		if len(groups) == 1 {
			g.Title = "Flag"
		}
		r.flags(g.Title, g.Flags)
	}
	if sharesPlan {
		fmt.Fprintf(r, "\nThis command also accepts the plan flags of %s.\n", referenceLink(r.plan))
	}
}

func (r *reference) flags(title string, flags []*pflag.Flag) {
	if len(flags) > 0 {
		fmt.Fprintf(r, "\n| %s | Description |\n|---|---|\n", title)
	}
	for _, f := range flags {
		syntax, usage := rootcmd.DescribeFlag(f)
		fmt.Fprintf(r, "| `%s` | %s |\n", markdownCell(syntax), markdownCell(usage))
	}
}

func (r *reference) formerNames(root *cobra.Command) {
	r.WriteString("\n## Former names\n\nThese names still work, but are not shown in the help.\n\n| Former name | Current name | Commands |\n|---|---|---|\n")
	users := map[string][]string{} // by the first two columns
	for _, cmd := range withSubcommands([]*cobra.Command{root}) {
		for _, alias := range cmd.Aliases {
			fmt.Fprintf(r, "| `%s %s` | `%s` | |\n", cmd.Parent().CommandPath(), alias, cmd.CommandPath())
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			for _, old := range f.Annotations[cli.FormerNames] {
				names := fmt.Sprintf("`--%s` | `--%s`", old, f.Name)
				users[names] = append(users[names], "`"+strings.TrimPrefix(cmd.CommandPath(), "starling ")+"`")
			}
		})
	}
	for _, names := range slices.Sorted(maps.Keys(users)) {
		fmt.Fprintf(r, "| %s | %s |\n", names, strings.Join(users[names], ", "))
	}
	r.WriteString(formerValues)
}

func referenceLink(cmd *cobra.Command) string {
	return fmt.Sprintf("[`%s`](#%s)", cmd.CommandPath(), strings.ReplaceAll(cmd.CommandPath(), " ", "-"))
}

func markdownCell(text string) string { return strings.ReplaceAll(text, "|", `\|`) }
