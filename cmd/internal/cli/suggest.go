package cli

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// synonyms maps the words that users know from other tools to command lines. The first line that
// starts with a subcommand or a flag of the current command applies.
var synonyms = map[string][]string{
	"unfreeze thaw":                    {"freeze --clear"},
	"use switch context":               {"swarm use NAME"},
	"start up":                         {"--detach"},
	"unpin":                            {"pin ROBOT --clear"},
	"unlock":                           {"lock release"},
	"deploy push update upload":        {"ship", "start", "apply"},
	"list ls ps":                       {"ls", "show", "node ls"},
	"robots nodes members devices":     {"node ls"},
	"status info get describe inspect": {"show", "ls", "status"},
	"abort cancel undo revert":         {"rollback", "rm"},
	"remove delete rm unset":           {"rm", "unset", "revoke"},
}

// suggestCommand returns the command line that the user probably meant with a word after cmd, or "".
// The meaning of the word takes precedence over its spelling.
func suggestCommand(cmd *cobra.Command, typed string) string {
	lines := map[string]string{} // by the word that stands for them
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
				lines[name] = sub.Name()
			}
		}
	}
	names := slices.Sorted(maps.Keys(lines))
	var words []string
	for group, meant := range synonyms {
		i := slices.IndexFunc(meant, func(line string) bool {
			return slices.Contains(names, strings.Fields(line)[0]) || strings.HasPrefix(line, "--") && cmd.Flags().Lookup(line[2:]) != nil
		})
		for word := range strings.FieldsSeq(group) {
			if i >= 0 && lines[word] == "" {
				lines[word], words = meant[i], append(words, word)
			}
		}
	}
	slices.Sort(words)
	// "unlock" is spelled like "lock", but means the opposite.
	isOpposite := func(word string) bool { return strings.HasPrefix(typed, "un") && !strings.HasPrefix(word, "un") }
	near := human.Nearest(typed, slices.DeleteFunc(append(words, names...), isOpposite))
	if similar := slices.DeleteFunc(cmd.SuggestionsFor(typed), isOpposite); near == "" && len(similar) > 0 {
		near = similar[0]
	}
	if near == "" {
		return ""
	}
	return cmd.CommandPath() + " " + lines[near]
}

// suggestFlag returns a suggestion to append to an error about an unknown flag of cmd, or "". It may
// name a subcommand, as for "starling --version".
func suggestFlag(cmd *cobra.Command, err error) string {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) || unknown.GetSpecifiedShortnames() != "" {
		return ""
	}
	meant := map[string]string{}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			meant[sub.Name()] = `"` + sub.CommandPath() + `"`
		}
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			meant[f.Name] = "--" + f.Name
		}
	})
	if meant["from"] != "" && meant["to"] == "" {
		meant["to"] = meant["swarm"]
	}
	typed, names := unknown.GetSpecifiedName(), slices.Sorted(maps.Keys(meant))
	abbreviated := lists.First(names, func(name string) bool { return len(typed) > 2 && strings.HasPrefix(name, typed) })
	if near := cmp.Or(human.Nearest(typed, names), abbreviated); near != "" {
		return "; did you mean " + meant[near] + "?"
	}
	return ""
}
