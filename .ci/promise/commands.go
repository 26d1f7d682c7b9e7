package promise

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Commands returns the command lines that a command tree accepts: a line for each accepted list of
// arguments, a line for each flag, and a line for each flag shorthand. Hidden commands and hidden
// flags are included only if they are deprecated. Command aliases and the names in a flag's
// "formerly" annotation are included too.
func Commands(root *cobra.Command) (lines []string) {
	for _, c := range root.Commands() {
		if c.Hidden && c.Deprecated == "" {
			continue
		}
		own := Commands(c)
		lines = append(lines, own...)
		for _, alias := range c.Aliases {
			for _, line := range own {
				lines = append(lines, root.CommandPath()+" "+alias+strings.TrimPrefix(line, c.CommandPath()))
			}
		}
	}
	// A command with subcommands is only a group, unless it has flags of its own.
	if root.Runnable() && (!root.HasSubCommands() || root.HasParent() && root.LocalNonPersistentFlags().HasFlags()) {
		lines = append(lines, forms(root)...)
	}
	root.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden && f.Deprecated == "" {
			return
		}
		value := " VALUE"
		if f.NoOptDefVal != "" {
			value = ""
		}
		for _, name := range append([]string{f.Name}, f.Annotations["formerly"]...) {
			lines = append(lines, root.CommandPath()+" --"+name+value)
		}
		if f.Shorthand != "" {
			lines = append(lines, root.CommandPath()+" -"+f.Shorthand+value)
		}
	})
	return lines
}

// forms returns one command line for each number of arguments that c accepts. The arguments are
// named as in the usage line of c. "show [ID]" gives "show" and "show ID", and "show RELEASE|FILE"
// gives one line for each alternative. If c accepts more arguments than its usage line names, forms
// also returns a line in which the last argument appears twice.
func forms(c *cobra.Command) (lines []string) {
	var names []string
	for _, word := range strings.Fields(c.Use)[1:] {
		if word == "|" || strings.HasPrefix(strings.Trim(word, "["), "--") {
			break // flags follow
		}
		if name := strings.Trim(word, "[].…"); name != "" {
			names = append(names, name)
		}
	}
	paths := []string{c.CommandPath()}
	for n := range len(names) + 2 {
		if c.ValidateArgs(slices.Repeat([]string{"x"}, n)) == nil {
			lines = append(lines, paths...)
		}
		name := "ARGUMENT"
		if len(names) > 0 {
			name = names[min(n, len(names)-1)]
		}
		paths = with(paths, name)
	}
	return lines
}

// with appends name, the name of a command argument, to each line and returns the resulting lines.
// If name lists alternatives, as in RELEASE|FILE, each line is returned once for each alternative.
// A name that contains "=", such as NAME=yes|no, is not split.
func with(lines []string, name string) (out []string) {
	forms := []string{name}
	if !strings.Contains(name, "=") {
		forms = strings.Split(name, "|")
	}
	for _, line := range lines {
		for _, form := range forms {
			out = append(out, line+" "+form)
		}
	}
	return out
}
