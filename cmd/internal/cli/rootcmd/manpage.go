package rootcmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/node/config"
)

func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// manPage formats a command's help as a man(7) page. Package cobra/doc is unsuitable for two
// reasons. It parses the help as Markdown, which drops asterisks and indentation, and its output
// fails "mandoc -T lint".
func manPage(cmd *cobra.Command, date string) string {
	var p roff
	fmt.Fprintf(&p, ".TH %s 1 %s Starling\n.nh\n.ad l\n.SH NAME\n", strings.ToUpper(pageName(cmd)), date)
	p.prose(pageName(cmd) + " - " + cmd.Short)
	p.WriteString(".SH SYNOPSIS\n")
	p.prose(cmd.UseLine())
	p.WriteString(".SH DESCRIPTION\n")
	for i, paragraph := range strings.Split(strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short+".")), "\n\n") {
		if i > 0 {
			p.WriteString(".PP\n")
		}
		if lines := "\n" + paragraph; strings.Contains(lines, "\n ") || strings.Contains(lines, "\n\t") {
			p.verbatim(paragraph)
		} else {
			p.prose(paragraph)
		}
	}
	p.commands(CommandGroups(cmd))
	p.flags(FlagGroups(cmd))
	if cmd.Example != "" {
		p.WriteString(".SH EXAMPLES\n")
		p.verbatim(cmd.Example)
	}
	if cmd.HasParent() {
		p.WriteString(".SH SEE ALSO\n.BR starling (1)\nfor the options and exit codes of all commands.\n")
		return p.String()
	}
	p.WriteString(".SH EXIT STATUS\n")
	p.verbatim(exitCodes())
	p.WriteString(".SH SEE ALSO\n.BR starlingd (8)\n")
	return p.String()
}

type roff struct{ strings.Builder }

// roffLine is the maximum length of a text line, to avoid style warnings from mandoc.
const roffLine = 76

func roffText(text string) string {
	var b strings.Builder
	for i, r := range text {
		switch {
		case r == '-':
			b.WriteString(`\-`)
		case r == '\\' || r == '\'' || r == '`' || r == '.' && i == 0 || r > unicode.MaxASCII:
			b.WriteString(cmp.Or(map[rune]string{'\\': `\e`, '\'': `\(aq`, '`': `\(ga`, '.': `\&.`}[r], fmt.Sprintf(`\[u%04X]`, r)))
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

func (p *roff) prose(text string) {
	fmt.Fprintln(p, strings.Join(plain.Wrap(lists.Map(strings.Fields(text), roffText), roffLine), "\n"))
}

func (p *roff) verbatim(text string) {
	p.WriteString(".nf\n")
	for line := range strings.Lines(text) {
		fmt.Fprintln(p, roffText(strings.TrimRight(line, " \n")))
	}
	p.WriteString(".fi\n")
}

func (p *roff) item(name, text string) {
	fmt.Fprintf(p, ".TP\n\\fB%s\\fR\n", roffText(name))
	p.prose(text)
}

func (p *roff) commands(groups []CommandGroup) {
	if len(groups) > 0 {
		p.WriteString(".SH COMMANDS\n")
	}
	for _, g := range groups {
		if len(groups) > 1 {
			fmt.Fprintf(p, ".SS %s\n", roffText(g.Title))
		}
		for _, sub := range g.Commands {
			if sub.IsAvailableCommand() {
				p.item(pageName(sub)+"(1)", sub.Short)
			}
		}
	}
}

func (p *roff) flags(groups []FlagGroup) {
	if len(groups) > 0 {
		p.WriteString(".SH OPTIONS\n")
	}
	for _, g := range groups {
		if len(groups) > 1 {
			fmt.Fprintf(p, ".SS %s\n", roffText(g.Title))
		}
		for _, f := range g.Flags {
			p.item(DescribeFlag(f))
		}
	}
}

// systemFilesCommand returns the hidden command "starling system-files", which is used to build
// packages.
func systemFilesCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "system-files ROOT DATE",
		Short:  "Write a package's units, man pages and completions below ROOT",
		Hidden: true,
		Args:   cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := systemFiles(cmd.Root(), args[1])
			for name, text := range files {
				path := filepath.Join(args[0], name)
				err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
			}
			return err
		},
	}
}

func systemFiles(root *cobra.Command, date string) (map[string]string, error) {
	var bash, zsh, fish strings.Builder
	err := errors.Join(root.GenBashCompletionV2(&bash, true), root.GenZshCompletion(&zsh), root.GenFishCompletion(&fish, true))
	files := map[string]string{
		"/usr/share/bash-completion/completions/starling":    bash.String(),
		"/usr/share/zsh/vendor-completions/_starling":        zsh.String(),
		"/usr/share/fish/vendor_completions.d/starling.fish": fish.String(),
	}
	for name, text := range setup.Units([]string{setup.PackagedDaemon, "--config", setup.ConfigFile}, setup.Sandbox(&config.Config{Dir: setup.StateDir}), setup.TCPSysctls) {
		files[filepath.Join(setup.PackageUnitDir, name)] = text
	}
	eachCommand(root, func(cmd *cobra.Command) { files["/usr/share/man/man1/"+pageName(cmd)+".1"] = manPage(cmd, date) })
	return files, err
}
