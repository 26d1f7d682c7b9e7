package setup

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// An adoptedUnit describes the command that a systemd unit runs.
type adoptedUnit struct {
	unit   string // such as nav.service
	user   string // the User setting; empty means root
	dir    string // WorkingDirectory, as systemctl shows it
	prefix string // the prefix of ExecStart, such as "-", which adoption preserves
	path   string
	argv   []string // the words of ExecStart, with variables unexpanded

	properties map[string]string // see adoptionProperties
}

// UnitName returns the full name of a service, such as "nav.service" for "nav".
func UnitName(unit string) string {
	if !strings.Contains(unit, ".") {
		unit += ".service"
	}
	return unit
}

// Adoptable inspects a unit, and returns an error if it cannot be adopted.
func (m Machine) Adoptable(ctx context.Context, unit string) (*adoptedUnit, error) {
	name, isService := strings.CutSuffix(unit, ".service")
	switch {
	case !isService:
		return nil, problem.New(api.Usage, "systemctl list-units --type=service", "%s is not a service: expected the service that runs the program, such as nav.service", unit)
	case strings.HasSuffix(name, "@"):
		return nil, problem.New(api.Usage, "systemctl list-units "+human.ShellQuote(name+"*"), "%s is a template: expected an instance, such as %s1.service", unit, name)
	case unit == NodeUnit || unit == freezeUnit:
		return nil, problem.New(api.Usage, "systemctl list-units --type=service", "%s is part of Starling: expected the service that runs the robot's program", unit)
	}
	p, err := m.Properties(ctx, unit, adoptionProperties()...)
	if err != nil {
		return nil, err
	}
	if err := checkAdoptable(unit, p); err != nil {
		return nil, err
	}
	prog := &adoptedUnit{unit: unit, user: p["User"], dir: p["WorkingDirectory"], properties: p}
	return prog, m.readExecStart(ctx, prog)
}

// checkAdoptable returns an error if the unit's properties p rule out adoption.
func checkAdoptable(unit string, p map[string]string) error {
	path := p["FragmentPath"]
	switch {
	case p["LoadState"] == "not-found":
		return problem.New(api.Usage, "systemctl list-units --type=service", "unit %s not found on this machine", unit)
	case p["LoadState"] == "masked":
		return problem.New(api.Refused, "sudo systemctl unmask "+human.ShellQuote(unit)+" && sudo systemctl start "+human.ShellQuote(unit), "%s is masked and cannot be started", unit)
	case p["LoadState"] != "loaded":
		_, text, _ := strings.Cut(p["LoadError"], " ") // skip the D-Bus error name
		return problem.New(api.Refused, "systemd-analyze verify "+unit, "systemd cannot read %s: %s", unit, strings.Trim(text, `"`))
	case p["Type"] == "oneshot":
		return problem.New(api.Refused, "choose a long-running service; if this one starts a program in the background, "+inForeground, "cannot adopt %s: it runs once and exits (Type=oneshot)", unit)
	case strings.HasPrefix(path, "/run/systemd/"):
		return problem.New(api.Refused, "create a permanent unit for the program in "+unitDir, "cannot adopt %s: it is a transient or generated unit (%s), so the adoption would not survive a reboot", unit, path)
	case p["RootDirectory"] != "" || p["RootImage"] != "":
		return problem.New(api.Refused, "remove RootDirectory and RootImage from the unit: systemctl edit --full "+human.ShellQuote(unit), "cannot adopt %s: it has its own root directory, so it cannot access the releases", unit)
	case p["ActiveState"] != "active":
		return problem.New(api.Refused, "start the unit and check that it is healthy: sudo systemctl start "+human.ShellQuote(unit), "cannot adopt %s: it is %s, and only a running program can be the rollback target", unit, p["ActiveState"])
	}
	return checkObstacles(unit, p)
}

// readExecStart fills in prog's command. It queries systemd over D-Bus to get the words of
// ExecStart exactly as systemd parsed them.
func (m Machine) readExecStart(ctx context.Context, prog *adoptedUnit) error {
	out, err := systemTool(ctx, "busctl", "--json=short", "get-property", "org.freedesktop.systemd1", "/org/freedesktop/systemd1/unit/"+busName(prog.unit),
		"org.freedesktop.systemd1.Service", "ExecStartEx")
	if err != nil {
		return problem.New(api.ProblemOf(err).Code, "check that D-Bus is running: systemctl start dbus", "cannot read ExecStart of %s from systemd: %v", prog.unit, err)
	}
	var answer struct {
		Data [][]json.RawMessage `json:"data"`
	}
	var flags []string
	if err := json.Unmarshal([]byte(out), &answer); err != nil {
		return fmt.Errorf("parse systemd's ExecStart of %s: %w", prog.unit, err)
	}
	if n := len(answer.Data); n != 1 {
		return problem.New(api.Refused, "change the unit to have one ExecStart line: systemctl edit --full "+human.ShellQuote(prog.unit), "cannot adopt %s: it has %d ExecStart lines, expected exactly one", prog.unit, n)
	}
	if len(answer.Data[0]) < 3 {
		return fmt.Errorf("parse systemd's ExecStart of %s: %s", prog.unit, out)
	}
	for i, into := range []any{&prog.path, &prog.argv, &flags} {
		if err := json.Unmarshal(answer.Data[0][i], into); err != nil {
			return fmt.Errorf("parse systemd's ExecStart of %s: %w", prog.unit, err)
		}
	}
	if len(prog.argv) == 0 || prog.argv[0] != prog.path {
		return problem.New(api.Refused, "remove the @ prefix from ExecStart: systemctl edit --full "+human.ShellQuote(prog.unit), "cannot adopt %s: it overrides the program's name (argv[0])", prog.unit)
	}
	signs := map[string]string{"ignore-failure": "-", "no-env-expand": ":", "privileged": "+", "no-setuid": "!", "ambient": "!!"}
	for _, f := range flags {
		prog.prefix += signs[f]
	}
	return nil
}

// busName escapes a unit name for a D-Bus object path. For example, "." becomes "_2e".
func busName(unit string) string {
	var b strings.Builder
	for i, c := range []byte(unit) {
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' && i > 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "_%02x", c)
		}
	}
	return b.String()
}

// dropIn returns a systemd drop-in that makes the unit run the release that a symlink points to.
// The parameter current is the symlink's path.
func (p *adoptedUnit) dropIn(current string) string {
	text := "# Written by starling adopt. To undo it: starling adopt " + p.unit + " --undo\n[Service]\n"
	argv := p.command(current)
	if len(argv) == 1 {
		text += "WorkingDirectory=" + strings.ReplaceAll(current, "%", "%%") + "\n"
	}
	if p.properties["RemainAfterExit"] == "yes" { // it would hide an exit of the release
		text += "RemainAfterExit=no\n"
	}
	if dir := filepath.Dir(current); p.properties["ProtectSystem"] == "strict" {
		text += "ReadWritePaths=" + unitCommand([]string{"-" + dir + "/data", "-" + dir + "/cache"}) + "\n"
	}
	return text + "ExecStart=\nExecStart=" + p.prefix + unitCommand(argv) + "\n"
}

// command returns the words of ExecStart after the adoption. If the unit has other commands, they keep
// its working directory, and a shell changes to the release's.
func (p *adoptedUnit) command(current string) []string {
	run := filepath.Join(current, "run")
	if !slices.ContainsFunc(otherCommands, func(name string) bool { return p.properties[name] != "" }) {
		return []string{run}
	}
	return []string{"/bin/sh", "-c", "cd " + human.ShellQuote(current) + " && exec " + human.ShellQuote(run)}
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
