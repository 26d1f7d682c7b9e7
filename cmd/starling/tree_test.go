package main

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/rootcmd"
	"github.com/starling-swarm/starling/node/api"
)

var update = flag.Bool("update", false, "write golden files")

// leaves returns all visible commands that are more than a group of subcommands.
func leaves(t *testing.T) []*cobra.Command {
	var out []*cobra.Command
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		if (!c.HasSubCommands() || c.HasParent() && c.LocalNonPersistentFlags().HasFlags() || strings.Contains(c.Use, " ")) && c.Runnable() && !c.Hidden {
			out = append(out, c)
		}
		for _, s := range c.Commands() {
			walk(s)
		}
	}
	walk(rootcmd.New(&cli.Env{}))
	require.Greater(t, len(out), 30)
	return out
}

// Every command shows three examples, and each of them parses.
func TestExamplesParse(t *testing.T) {
	for _, cmd := range leaves(t) {
		t.Run(strings.ReplaceAll(cmd.CommandPath(), " ", "_"), func(t *testing.T) {
			lines := strings.Split(cmd.Example, "\n")
			require.Len(t, lines, 3, "examples of %s", cmd.CommandPath())
			require.NotEmpty(t, cmd.Short)
			for _, line := range lines {
				require.Equal(t, cmd.Name(), parses(t, strings.TrimSpace(line)).Name(), line)
			}
		})
	}
}

// parses checks that a command line parses, and returns its command. The line may start with sudo.
func parses(t *testing.T, line string) *cobra.Command {
	t.Helper()
	words := split(strings.TrimPrefix(line, "sudo "))
	require.Equal(t, "starling", words[0], line)
	found, rest, err := rootcmd.New(&cli.Env{}).Find(words[1:])
	require.NoError(t, err, line)
	require.NoError(t, found.ParseFlags(rest), line)
	require.NoError(t, found.ValidateArgs(found.Flags().Args()), line)
	return found
}

// split splits a command line into words. Double quotes keep words together.
func split(line string) []string {
	var out []string
	for i, part := range strings.Split(line, `"`) {
		if i%2 == 1 {
			out[len(out)-1] += part
			continue
		}
		out = append(out, strings.Fields(part)...)
		if strings.HasSuffix(part, " ") {
			out = append(out, "")
		}
	}
	if out[len(out)-1] == "" {
		out = out[:len(out)-1]
	}
	return out
}

// With --json, every usage error prints exactly one problem document.
func TestUsageErrorsPrintOneProblem(t *testing.T) {
	t.Setenv("STARLING_HOME", t.TempDir())
	for _, cmd := range leaves(t) {
		args := append(strings.Fields(cmd.CommandPath())[1:], "--no-such-flag", "--json")
		code, out, errs := call(t, args...)
		var p api.Problem
		require.NoError(t, json.Unmarshal([]byte(out), &p), "%v: %s", args, out)
		require.Equal(t, api.ProblemSchema, p.Schema)
		require.Equal(t, api.Usage, p.Code, "%v", args)
		require.Equal(t, 2, code)
		require.Empty(t, errs, "%v", args)
		require.Contains(t, p.Next, "--help")
	}
	for _, args := range [][]string{{"frobnicate"}, {"release", "frobnicate"}, {"rollout", "watsh"}, {"help", "frobnicate"}, {"status", "surplus"}, {"status", "--timeout", "-1s"}} {
		code, out, errs := call(t, args...)
		require.Equal(t, 2, code, "%v: %s%s", args, out, errs)
		require.True(t, strings.HasPrefix(errs, "error: "), "%v: %s", args, errs)
		require.Contains(t, errs, "\nhint: starling")
	}
}

// Scripts depend on the exit codes. New ones may be added, but none may change.
func TestExitCodes(t *testing.T) {
	code, out, _ := call(t, "help", "exit-codes")
	require.Zero(t, code)
	golden(t, "exit-codes.txt", out)
	seen := map[int]bool{}
	for _, i := range api.Codes() {
		require.False(t, seen[i.Exit], "exit code %d stands twice", i.Exit)
		seen[i.Exit] = true
	}
}

func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), got)
}

// The commands of the README's quick start are valid.
func TestReadmeParses(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	_, quickStart, _ := strings.Cut(string(readme), "\n## Quick start\n")
	typed := 0
	for line := range strings.Lines(quickStart) {
		if strings.HasPrefix(line, "## ") {
			break
		}
		code, ok := strings.CutPrefix(line, "    ")
		if code, _, _ = strings.Cut(code, " #"); !ok || !strings.Contains(code, "starling ") {
			continue
		}
		for command := range strings.SplitSeq(code, " && ") {
			parses(t, strings.TrimSpace(command))
			typed++
		}
	}
	require.Equal(t, 8, typed)
}

// Chat programs turn the two hyphens of a flag into a long dash, which would be parsed as a file
// name.
func TestLongDashesInFlagsAreRefused(t *testing.T) {
	for arg, want := range map[string]string{"—canary": "--canary", "–soak=3h": "--soak", "—json": "--json", "-—yes": "--yes"} {
		var out, errs strings.Builder
		require.Equal(t, 2, run(t.Context(), []string{"rollout", "plan", "1.5.0", arg}, nil, &out, &errs), arg)
		require.Contains(t, errs.String(), "use two hyphens: "+want)
	}
	require.NoError(t, cli.CheckDashes(rootcmd.New(&cli.Env{}), []string{"rollout", "plan", "—", "--reason", "— why", "–5", "--canary"}))
}
