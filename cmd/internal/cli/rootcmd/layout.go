package rootcmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The tables in this file arrange commands and flags for the help, the man pages and the command
// reference.

// A section is a heading and the names below it, in order of use.
type section struct{ title, names string }

// otherCommands is the group of the commands that cobra adds, among others.
const otherCommands = "Other commands"

// commandGroups lists the top-level commands by role.
var commandGroups = []section{
	{"Set up a swarm", "init agent invite join adopt bootstrap voters swarm"},
	{"Ship releases (operator)", "ship promote watch rollback freeze pin release rollout component"},
	{"Configure robots (operator)", "config secret"},
	{"Monitor and diagnose", "status doctor node program logs metrics alerts ui record audit preserve"},
	{"On a robot", "lock condition store"},
	{"Keys and recovery", "key operator restore recover"},
	{"Try and test", "demo try bench report drill driver"},
	{otherCommands, "version completion help"},
}

// subcommandOrder lists the subcommands of each top-level command that has several.
var subcommandOrder = map[string]string{
	"agent":     "status stop",
	"invite":    "ls rm",
	"swarm":     "ls use power upgrade",
	"release":   "check build sign import ls show diff sbom verify export pack rm withdraw",
	"rollout":   "plan start watch wait ls show explain pause resume skip rollback",
	"node":      "ls show label retry reach replace revoke",
	"config":    "set unset import diff apply pull show",
	"secret":    "set rm seal",
	"alerts":    "test prometheus-rules",
	"audit":     "export verify",
	"program":   "restart stop start",
	"lock":      "show hold permit release",
	"condition": "show set",
	"store":     "ls verify gc",
	"key":       "ls backup renew cache forget passwd rotate new add rm threshold cosign publish merge",
	"operator":  "ls invite join accept credential rm",
	"report":    "sign submit",
	"drill":     "rollback freeze lose-leader lose-operator ls",
}

// maxPlainFlags is the largest number of flags that is shown as one list, without topics.
const maxPlainFlags = 10

// maxShownFlags is the largest number of flags that --help lists completely.
const maxShownFlags = 24

// The topics that --help always shows.
const commonFlags, otherFlags = "Common flags", "Other flags"

// flagTopics lists the flags of all commands that have more than maxPlainFlags.
var flagTopics = []section{
	{commonFlags, "version release run component with-config file only now quick careful plan logs detach overwrite out write"},
	{"Signing and CI jobs", "signer credential peer wait previous"},
	{"Release contents", "add notes settings config-file variant driver follow-links packages-from no-compress no-cache"},
	{"Release compatibility", "from upgrade-from needs requires fallback counter security-floor"},
	{"Provenance", "source lockfile builder-key require-provenance"},
	{"Robots and stages", "canary canary-min waves batch together floor window hold-after replace"},
	{"Soak times and metrics", "soak wave-soak final-soak robot-hours soak-in-use metrics"},
	{"Failure handling", "on-canary-fail on-wave-fail on-silence canary-max-failures max-failures"},
	{"Health checks and deadlines", "min-healthy healthy-deadline silence-deadline install-deadline expires lease on-operator-lost"},
	{"Downloads", "max-rate only-when prefetch"},
	{"Required tests and overrides", "sim bench-result waived allow-untested allow-blocked reason"},
}

// groupCommands assigns the top-level commands to their groups.
func groupCommands(root *cobra.Command) {
	for _, g := range commandGroups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(g.names), cmd.Name()) {
				cmd.GroupID = g.title
			}
		}
	}
	root.SetHelpCommandGroupID(otherCommands)
	root.SetCompletionCommandGroupID(otherCommands)
}

// sortCommands sorts commands into the order of names. Commands that are not listed come last.
func sortCommands(commands []*cobra.Command, names string) {
	order := strings.Fields(names)
	rank := func(cmd *cobra.Command) uint { return uint(slices.Index(order, cmd.Name())) } // -1 becomes the maximum
	slices.SortStableFunc(commands, func(a, b *cobra.Command) int { return cmp.Compare(rank(a), rank(b)) })
}

// A CommandGroup is a list of commands with a heading.
type CommandGroup struct {
	Title    string
	Commands []*cobra.Command
}

// CommandGroups returns the visible subcommands of cmd, in order of use.
func CommandGroups(cmd *cobra.Command) (groups []CommandGroup) {
	add := func(title, groupID, order string) {
		subs := slices.DeleteFunc(slices.Clone(cmd.Commands()), func(sub *cobra.Command) bool {
			return sub.GroupID != groupID || !sub.IsAvailableCommand() && sub.Name() != "help"
		})
		if len(subs) > 0 {
			sortCommands(subs, order)
			groups = append(groups, CommandGroup{title, subs})
		}
	}
	for _, g := range commandGroups {
		add(g.title, g.title, g.names)
	}
	add("Commands", "", subcommandOrder[cmd.Name()])
	return groups
}

// A FlagGroup is a list of flags with a heading.
type FlagGroup struct {
	Title string
	Flags []*pflag.Flag
}

// FlagGroups returns the visible flags that cmd defines, by topic if there are many.
func FlagGroups(cmd *cobra.Command) (groups []FlagGroup) {
	rest, title := visibleFlags(cmd.LocalFlags()), "Flags"
	if !cmd.HasParent() {
		return []FlagGroup{{"Global flags", rest}}
	}
	if len(rest) > maxPlainFlags {
		title = otherFlags
		for _, topic := range flagTopics {
			g := FlagGroup{Title: topic.title}
			for name := range strings.FieldsSeq(topic.names) {
				if i := slices.IndexFunc(rest, func(f *pflag.Flag) bool { return f.Name == name }); i >= 0 {
					g.Flags = append(g.Flags, rest[i])
					rest = slices.Delete(rest, i, i+1)
				}
			}
			if len(g.Flags) > 0 {
				groups = append(groups, g)
			}
		}
	}
	if len(rest) > 0 {
		groups = append(groups, FlagGroup{title, rest})
	}
	return groups
}

// briefFlags returns the flags that --help shows for cmd, and the topics that it omits. A command with
// many flags shows the common ones, and those in its usage line and examples.
func briefFlags(cmd *cobra.Command) (shown []FlagGroup, omitted []string) {
	if len(visibleFlags(cmd.LocalFlags())) <= maxShownFlags {
		return FlagGroups(cmd), nil
	}
	mentioned := strings.FieldsFunc(cmd.Use+" "+cmd.Example, func(r rune) bool { return strings.ContainsRune(" \n=[]|", r) })
	common := FlagGroup{Title: commonFlags}
	for _, g := range FlagGroups(cmd) {
		flags := slices.DeleteFunc(slices.Clone(g.Flags), func(f *pflag.Flag) bool {
			return g.Title != commonFlags && g.Title != otherFlags && !slices.Contains(mentioned, "--"+f.Name)
		})
		if common.Flags = append(common.Flags, flags...); len(flags) < len(g.Flags) {
			omitted = append(omitted, g.Title)
		}
	}
	return []FlagGroup{common}, omitted
}

func visibleFlags(set *pflag.FlagSet) (flags []*pflag.Flag) {
	set.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			flags = append(flags, f)
		}
	})
	return flags
}

// DescribeFlag returns the syntax of a flag, such as "-o, --out file", and its usage text with the
// default value.
func DescribeFlag(f *pflag.Flag) (syntax, usage string) {
	value, usage := pflag.UnquoteUsage(f)
	syntax = strings.TrimSpace("--" + f.Name + " " + strings.TrimSuffix(value, "Array"))
	if f.Shorthand != "" {
		syntax = "-" + f.Shorthand + ", " + syntax
	}
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		usage += " (default " + f.DefValue + ")"
	}
	return syntax, usage
}
