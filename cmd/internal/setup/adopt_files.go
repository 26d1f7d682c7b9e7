package setup

import (
	"path/filepath"
	"regexp"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// dropIn returns a systemd drop-in that makes the unit run the release that a symlink points to.
// The parameter current is the symlink's path.
func (p *adoptedUnit) dropIn(current string) string {
	return "# Written by starling adopt. To undo it: starling adopt " + p.unit + " --undo\n[Service]\n" +
		"WorkingDirectory=" + strings.ReplaceAll(current, "%", "%%") + "\n" +
		"ExecStart=\nExecStart=" + p.prefix + unitWord(filepath.Join(current, "run")) + "\n"
}

// script returns the "run" file of the release that represents the adopted program. The file runs
// the unit's original command.
func (p *adoptedUnit) script() string {
	words := []string{"exec", human.ShellQuote(p.path)}
	for _, w := range p.argv[1:] {
		if strings.Contains(p.prefix, ":") { // the ":" prefix disables variable expansion
			words = append(words, human.ShellQuote(w))
		} else {
			words = append(words, shellWord(w))
		}
	}
	return "#!/bin/sh\n# The original command of " + p.unit + ", before it was adopted.\n" + p.changeDir() + "set -f\n" + strings.Join(words, " ") + "\n"
}

// changeDir returns a shell command that changes to the unit's WorkingDirectory. systemctl reports
// that setting with three special forms: an empty value means /, "~" means the user's home, and a
// leading "!" allows the directory to be missing.
func (p *adoptedUnit) changeDir() string {
	dir, may := strings.CutPrefix(p.dir, "!")
	switch dir {
	case "":
		dir = "/"
	case "~":
	default:
		dir = human.ShellQuote(dir)
	}
	if may {
		return "cd " + dir + " 2>/dev/null || cd /\n"
	}
	return "cd " + dir + " || exit 200\n" // systemd's exit code for a missing working directory
}

var (
	variable = regexp.MustCompile(`^\$[A-Za-z_][A-Za-z0-9_]*$`)
	dollar   = regexp.MustCompile(`\$\$|\$\{[A-Za-z_][A-Za-z0-9_]*\}`)
)

// shellWord quotes a word so that the shell expands variables as systemd does (systemd.service(5),
// "Command lines"). $NAME as a whole word is split into words, ${NAME} is expanded anywhere without
// splitting, and $$ is a literal dollar sign.
func shellWord(w string) string {
	if variable.MatchString(w) {
		return w
	}
	w = dollar.ReplaceAllStringFunc(human.ShellQuote(w), func(s string) string {
		if s == "$$" {
			return "$"
		}
		return `'"` + s + `"'`
	})
	if rest, ok := strings.CutPrefix(w, `''"`); ok { // drop empty quotes, for readability
		w = `"` + rest
	}
	if rest, ok := strings.CutSuffix(w, `"''`); ok {
		w = rest + `"`
	}
	return w
}
