package setup

import (
	"path/filepath"
	"regexp"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// dropIn has a unit start what the link points to.
func (p *adoptedUnit) dropIn(current string) string {
	return "# Written by starling adopt. To undo it: starling adopt " + p.unit + " --undo\n[Service]\n" +
		"WorkingDirectory=" + strings.ReplaceAll(current, "%", "%%") + "\n" +
		"ExecStart=\nExecStart=" + p.prefix + unitWord(filepath.Join(current, "run")) + "\n"
}

// script is the file run of the release to go back to: it does what the unit did.
func (p *adoptedUnit) script() string {
	words := []string{"exec", human.ShellQuote(p.path)}
	for _, w := range p.argv[1:] {
		if strings.Contains(p.prefix, ":") { // the unit takes them as they stand
			words = append(words, human.ShellQuote(w))
		} else {
			words = append(words, shellWord(w))
		}
	}
	return "#!/bin/sh\n# What " + p.unit + " starts without Starling.\n" + p.changeDir() + "set -f\n" + strings.Join(words, " ") + "\n"
}

// changeDir goes to the unit's WorkingDirectory, as systemctl shows it: empty is /, ~ is the
// user's home, and one that starts with ! may be missing.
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
	return "cd " + dir + " || exit 200\n" // as systemd ends a unit whose folder is missing
}

var (
	variable = regexp.MustCompile(`^\$[A-Za-z_][A-Za-z0-9_]*$`)
	dollar   = regexp.MustCompile(`\$\$|\$\{[A-Za-z_][A-Za-z0-9_]*\}`)
)

// shellWord has the shell put in the variables of a word that systemd would put in
// (systemd.service(5), "Command lines"): $NAME alone is split into words, ${NAME} anywhere
// is not, and $$ is a dollar.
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
	if rest, ok := strings.CutPrefix(w, `''"`); ok { // for those who read the script
		w = `"` + rest
	}
	if rest, ok := strings.CutSuffix(w, `"''`); ok {
		w = rest + `"`
	}
	return w
}
