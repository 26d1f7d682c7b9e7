package rootcmd

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

const (
	// Help is wrapped to the terminal's width, within these limits.
	minHelpWidth, maxHelpWidth = 60, 100
	// maxNameWidth limits the first column of a list. A longer name gets a line of its own.
	maxNameWidth = 28
)

const rootFooter = `
Run "starling COMMAND --help" for a command's flags and examples, and
"starling help exit-codes" for the exit codes.

The manual is in /usr/share/doc/starling/cmd/docs, or cmd/docs in the source.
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
func usage(cmd *cobra.Command, width int) string {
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
	for _, g := range FlagGroups(cmd) {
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
	line := prefix
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
		case utf8.RuneCountInString(line+word) < p.width:
			line += " "
		default:
			fmt.Fprintln(p, line)
			line = strings.Repeat(" ", utf8.RuneCountInString(prefix))
		}
		line += word
	}
	fmt.Fprintln(p, line)
}
