package rootcmd

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
)

// execute runs a command line, and returns its exit code and all its output.
func execute(t *testing.T, args ...string) (int, string) {
	var out strings.Builder
	c := &cli.Env{Out: &out, Err: &out, Args: args, Signal: t.Context()}
	return c.Execute(t.Context(), New(c)), out.String()
}

func helpOf(t *testing.T, cmd *cobra.Command) string {
	code, out := execute(t, append(strings.Fields(cmd.CommandPath())[1:], "--help")...)
	require.Zero(t, code, out)
	return out
}

func namesOf(commands []*cobra.Command) string {
	var names []string
	for _, cmd := range commands {
		names = append(names, cmd.Name())
	}
	return strings.Join(names, " ")
}

func TestTablesListExactlyTheVisibleCommands(t *testing.T) {
	root := New(&cli.Env{})
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	var groups []section
	order := map[string]string{}
	for _, g := range CommandGroups(root) {
		groups = append(groups, section{g.Title, namesOf(g.Commands)})
		for _, cmd := range g.Commands {
			if subs := CommandGroups(cmd); len(subs) > 0 && len(subs[0].Commands) > 1 && cmd.Name() != "completion" {
				order[cmd.Name()] = namesOf(subs[0].Commands)
			}
		}
	}
	require.Equal(t, commandGroups, groups)
	require.Equal(t, subcommandOrder, order)
}

func TestTopicsListExactlyTheFlagsOfLargeCommands(t *testing.T) {
	var listed, defined []string
	for _, topic := range flagTopics {
		listed = append(listed, strings.Fields(topic.names)...)
	}
	eachCommand(New(&cli.Env{}), func(cmd *cobra.Command) {
		if flags := visibleFlags(cmd.LocalFlags()); len(flags) > maxPlainFlags {
			for _, f := range flags {
				defined = append(defined, f.Name)
			}
		}
	})
	slices.Sort(defined)
	require.ElementsMatch(t, slices.Compact(defined), listed)
}

func TestShipHelpStartsWithCommonFlags(t *testing.T) {
	_, out := execute(t, "ship", "--help")
	_, flags, _ := strings.Cut(out, "\nCommon flags:\n")
	require.True(t, strings.HasPrefix(flags, "      --version "), out)
	require.Contains(t, flags, "--only ")
	require.Contains(t, flags, "\nMore flags (see \"starling help ship flags\"):\n")
	require.NotContains(t, flags, "--passphrase-file file", "global flags are only named")
}

// --help is short, and names the topic that has the other flags. The man page has them all.
func TestEveryFlagIsInTheHelpTopicAndTheManPage(t *testing.T) {
	eachCommand(New(&cli.Env{}), func(cmd *cobra.Command) {
		if !cmd.HasParent() {
			return
		}
		path := strings.TrimPrefix(cmd.CommandPath(), "starling ")
		brief := helpOf(t, cmd)
		require.Less(t, strings.Count(brief, "\n"), 100, path)
		code, all := execute(t, strings.Fields("help "+path+" flags")...)
		require.Zero(t, code, all)
		for _, f := range visibleFlags(cmd.LocalFlags()) {
			syntax, _ := DescribeFlag(f)
			require.Contains(t, all, "  "+syntax, path)
			require.Contains(t, manPage(cmd, "2027-01-01"), roffText(syntax), path)
			if !strings.Contains(brief, "  "+syntax) {
				require.Contains(t, brief, `"starling help `+path+` flags"`)
			}
		}
	})
}

func TestCompletionNeedsNoAgentForFixedWords(t *testing.T) {
	t.Setenv("STARLING_HOME", t.TempDir())
	for line, want := range map[string]string{
		"init x --profile m": "mesh", "voters set l": "laptop", "voters set r1 a": "auto", "swarm power i": "intermittent",
		"ship --packages-from n": "none", "ship --wave-s": "--wave-soak",
	} {
		_, out := execute(t, strings.Fields("__completeNoDesc "+line)...)
		require.True(t, strings.HasPrefix(out, want+"\n:"), "%s: %s", line, out)
	}
}

func TestMistypedFlagGetsASuggestion(t *testing.T) {
	for typed, want := range map[string]string{"ship --verison 1": "--version", "status --jsno": "--json", "--verison": `"starling version"`} {
		code, out := execute(t, strings.Fields(typed)...)
		require.Equal(t, 2, code)
		require.Contains(t, out, "; did you mean "+want+"?\n")
	}
}

func TestHelpShowsNoFormerName(t *testing.T) {
	root := New(&cli.Env{})
	var commands, flags []string
	current := map[string]bool{}
	eachCommand(root, func(cmd *cobra.Command) {
		for _, alias := range cmd.Aliases {
			commands = append(commands, cmd.Parent().CommandPath()+" "+alias)
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			current[f.Name] = true
			flags = append(flags, f.Annotations[cli.FormerNames]...)
		})
	})
	require.Contains(t, commands, "starling begin")
	require.Contains(t, flags, "anew")
	eachCommand(root, func(cmd *cobra.Command) {
		former := append(slices.Clone(commands), "Aliases")
		for _, name := range flags {
			// The former name of one command's flag may be the current name of another command's.
			if f := cmd.Flags().Lookup(name); !current[name] || f != nil && f.Name != name {
				former = append(former, "--"+name)
			}
		}
		pattern := regexp.MustCompile(`(` + strings.Join(former, "|") + `)([^\w-]|$)`)
		require.Empty(t, pattern.FindAllString(strings.Join(strings.Fields(helpOf(t, cmd)+usage(cmd, maxHelpWidth, true)), " "), -1), cmd.CommandPath())
	})
}

func TestFormerNamesKeepWorking(t *testing.T) {
	for line, flag := range map[string]string{"begin --deciding 2": "voters", "invite --not-deciding": "no-vote", "join --anew": "rejoin"} {
		cmd, args, err := New(&cli.Env{}).Find(strings.Fields(line))
		require.NoError(t, err, line)
		require.NoError(t, cmd.ParseFlags(args), line)
		require.True(t, cmd.Flags().Changed(flag), line)
	}
}

func TestMistypedCommandGetsASuggestion(t *testing.T) {
	for typed, want := range map[string]string{
		"stauts": "status", "begn": "bootstrap", "rollout watsh": "rollout watch", "frobnicate": "--help",
		"unfreeze": "freeze --clear", "unfreze": "freeze --clear", "unpin": "pin ROBOT --clear", "unjoin": "--help", "secret unseal": "secret --help",
		"deploy": "ship", "list": "node ls", "robots": "node ls", "key list": "key ls", "node remove": "node revoke",
		"rollout abort": "rollout rollback", "rollout status": "rollout show",
	} {
		code, out := execute(t, strings.Fields(typed)...)
		require.Equal(t, 2, code)
		require.Contains(t, out, "hint: starling "+want+"\n")
	}
}

func TestListsAreWrapped(t *testing.T) {
	p := &usagePage{width: 50}
	p.lists([]list{{"Flags", []row{{"--a", "one two three four five"}, {"--a-name-that-is-longer-than-the-column", "six"}}}})
	require.Equal(t, `
Flags:
  --a                           one two three four
                                five
  --a-name-that-is-longer-than-the-column
                                six
`, p.String())
}
