package systemd

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// RunDir holds files about services. It can be written whatever the disk does, and a boot empties it.
const RunDir = "/run/starling-services"

var (
	// variable begins with a name that systemd takes for one.
	variable = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*=`)
	quoted   = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", "$", `\$`)
)

// Environment is env as an EnvironmentFile has it (systemd.exec(5)).
func Environment(env []string) string {
	var out strings.Builder
	for _, kv := range env {
		if name, value, _ := strings.Cut(kv, "="); variable.MatchString(kv) {
			out.WriteString(name + `="` + quoted.Replace(value) + "\"\n")
		}
	}
	return out.String()
}

// Shell runs the Script of a service.
const Shell = "/bin/sh"

// Files say what a service runs. Its properties do not serve for that: anybody may ask for them, systemd puts
// variables into a command, and version 252 reads back another one than it wrote ($ ; < >) at each reload.
type Files struct {
	Script      string
	Environment string // for root alone
}

func filesOf(unit string) Files {
	return Files{filepath.Join(RunDir, unit+".sh"), filepath.Join(RunDir, unit+".env")}
}

// WriteFiles writes those of a service whose shell runs the lines first, and then becomes argv.
func WriteFiles(unit, first string, argv, env []string) (Files, error) {
	script := first + "exec"
	for _, word := range argv {
		script += " " + human.ShellQuote(word)
	}
	f := filesOf(unit)
	return f, cmp.Or(
		os.MkdirAll(RunDir, 0o711), os.WriteFile(f.Environment, []byte(Environment(env)), 0o600), os.WriteFile(f.Script, []byte(script+"\n"), 0o644),
		os.Chmod(RunDir, 0o711), os.Chmod(f.Script, 0o644), // for the service's user, whatever the umask
	)
}

func (f Files) remove() error {
	return errors.Join(os.RemoveAll(f.Script), os.RemoveAll(f.Environment))
}
