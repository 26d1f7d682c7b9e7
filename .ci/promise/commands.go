package promise

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Commands are the command lines that a tree understands: one for each form of a command's
// arguments, one for each flag, and one for its shorthand. What is hidden is promised only
// if it is deprecated. Other names of commands, and those that the annotation "formerly" of a
// flag lists, count as well.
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
	// One with others below it only groups them, unless it has flags of its own.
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

// forms are the command with as many arguments as it takes, named as its usage names them:
// "show [ID]" gives "show" and "show ID", "show RELEASE|FILE" one line for each. The last
// argument is repeated once if more are taken.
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

// with adds an argument to each line, in each of its forms. NAME=yes|no is one form.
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
