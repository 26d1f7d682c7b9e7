package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/rootcmd"
)

const referenceHead = `# starling, command by command

Made from the program's own help (` + "`go test ./cmd/starling -run TestReference -update`" + `). How it goes together: [a swarm, day by day](README.md).

`

// reference.md matches the program's help.
func TestReference(t *testing.T) {
	var b strings.Builder
	b.WriteString(referenceHead)
	root := rootcmd.New(&cli.Env{})
	b.WriteString("Flags that every command has:\n\n")
	writeFlags(&b, root.PersistentFlags(), nil)
	b.WriteString("\nEvery command ends with one of these exit codes:\n\n| Exit code | |\n|---|---|\n")
	var table strings.Builder
	rootcmd.WriteExitCodes(&table)
	for line := range strings.Lines(table.String()) {
		if words := strings.Fields(line); strings.HasPrefix(line, "  ") {
			fmt.Fprintf(&b, "| %s `%s` | %s |\n", words[0], words[1], strings.Join(words[2:], " "))
		}
	}
	plan, _, err := root.Find([]string{"rollout", "plan"})
	require.NoError(t, err)
	for _, cmd := range leaves(t) {
		if cmd.CommandPath() != "starling help" && cmd.Name() != "exit-codes" {
			writeCommand(&b, cmd, plan)
		}
	}
	got := b.String()
	if *update {
		require.NoError(t, os.WriteFile("reference.md", []byte(got), 0o644))
	}
	want, err := os.ReadFile("reference.md")
	require.NoError(t, err)
	require.Equal(t, string(want), got, "go test ./cmd/starling -run TestReference -update writes the page anew")
}

// writeCommand writes the help of cmd. Flags that it shares with plan are replaced by a link.
func writeCommand(b *strings.Builder, cmd, plan *cobra.Command) {
	fmt.Fprintf(b, "\n## %s\n\n", strings.TrimSuffix(cmd.UseLine(), " [flags]"))
	text := cmd.Long
	if text == "" {
		text = cmd.Short + "."
	}
	fmt.Fprintf(b, "%s\n\n", strings.TrimSpace(text))
	if also := otherNames(cmd); len(also) > 0 {
		fmt.Fprintf(b, "Also: `%s`\n\n", strings.Join(also, "`, `"))
	}
	for _, line := range strings.Split(cmd.Example, "\n") {
		fmt.Fprintf(b, "    %s\n", strings.TrimSpace(line))
	}
	if !cmd.LocalNonPersistentFlags().HasAvailableFlags() {
		return
	}
	b.WriteByte('\n')
	if cmd.Flags().Lookup("wave-soak") == nil || cmd.CommandPath() == plan.CommandPath() {
		writeFlags(b, cmd.LocalNonPersistentFlags(), nil)
		return
	}
	writeFlags(b, cmd.LocalNonPersistentFlags(), plan.LocalNonPersistentFlags())
	fmt.Fprintf(b, "\nAnd what the plan is to be: the flags of [%s](#starling-rollout-plan-release).\n", plan.CommandPath())
}

// otherNames returns the command paths that reach cmd through its own aliases or those of its
// parent.
func otherNames(cmd *cobra.Command) (out []string) {
	parent := cmd.Parent()
	for _, alias := range cmd.Aliases {
		out = append(out, parent.CommandPath()+" "+alias)
	}
	for _, alias := range parent.Aliases {
		out = append(out, parent.Parent().CommandPath()+" "+alias+" "+cmd.Name())
	}
	return out
}

func writeFlags(b *strings.Builder, flags, but *pflag.FlagSet) {
	b.WriteString("| Flag | |\n|---|---|\n")
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		if but != nil && but.Lookup(f.Name) != nil && but.Lookup(f.Name).Usage == f.Usage {
			return
		}
		name := "--" + f.Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		value, usage := pflag.UnquoteUsage(f)
		if value != "" {
			name += " " + value
		}
		if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
			usage += " (default " + f.DefValue + ")"
		}
		fmt.Fprintf(b, "| `%s` | %s |\n", name, strings.ReplaceAll(usage, "|", `\|`))
	})
}
