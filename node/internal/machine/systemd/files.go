package systemd

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/human"
)

// RunDir holds the files of transient services. It is writable even if the disk is full or
// read-only, and is empty after a reboot.
const RunDir = "/run/starling-services"

// Shell runs the Script of a service.
const Shell = "/bin/sh"

// Files holds the paths of a service's command and environment. Unit properties are unsuitable for
// these: any user can read them, and systemd expands variables in commands. Version 252 also
// corrupts commands that contain $ ; < or > at each reload.
type Files struct {
	Script      string
	Environment string // readable only by root
}

// FilesOf returns the paths of the files of a service.
func FilesOf(unit string) Files {
	return Files{filepath.Join(RunDir, unit+".sh"), filepath.Join(RunDir, unit+".env")}
}

// WriteFiles writes the script and the environment file of a service. The script runs the shell
// lines given as first, and then executes argv. environment is a result of Environment.
func WriteFiles(unit, first string, argv []string, environment string) (Files, error) {
	script := first + "exec"
	for _, word := range argv {
		script += " " + human.ShellQuote(word)
	}
	f := FilesOf(unit)
	return f, cmp.Or(
		os.MkdirAll(RunDir, 0o711), os.WriteFile(f.Environment, []byte(environment), 0o600), os.WriteFile(f.Script, []byte(script+"\n"), 0o644),
		os.Chmod(RunDir, 0o711), os.Chmod(f.Script, 0o644), // the service's user needs access, regardless of the umask
	)
}

func (f Files) remove() error {
	return errors.Join(os.RemoveAll(f.Script), os.RemoveAll(f.Environment))
}
