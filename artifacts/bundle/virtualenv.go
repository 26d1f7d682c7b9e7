package bundle

import (
	"bytes"
	"path"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// virtualEnvs tracks the Python virtual environments of a tree and the scripts that source their
// activate script. That script hard-codes the directory in which the environment was created, so it
// does not work on a robot.
type virtualEnvs struct {
	activate  string   // display path of the first activate script
	createdIn string   // directory in which that environment was created
	readers   []string // scripts that source an activate script
}

// isActivate reports whether p is the activate script of a virtual environment.
func isActivate(p string) bool { return strings.HasSuffix(filepath.ToSlash(p), "bin/activate") }

// usesActivate reports whether shell code refers to an activate script.
func usesActivate(text string) bool { return strings.Contains(text, "bin/activate") }

// inspect examines head, the first bytes of a file.
func (v *virtualEnvs) inspect(shown string, e *manifest.Entry, head []byte) {
	switch {
	case isActivate(e.Path):
		for line := range strings.Lines(string(head)) {
			_, made, is := strings.Cut(line, "VIRTUAL_ENV=")
			if made = strings.Trim(strings.TrimSpace(made), `"'`); is && path.IsAbs(made) && v.activate == "" {
				v.activate, v.createdIn = shown, made
			}
		}
	case e.Mode&0o100 != 0 && bytes.HasPrefix(head, []byte("#!")) && usesActivate(string(head)):
		v.readers = append(v.readers, shown)
	}
}

// warning returns the warning for a script or command that sources the activate script of a Python
// virtual environment. reader is the name of that script or command. If the tree has no virtual
// environment, the result is nil.
func (v *virtualEnvs) warning(reader string) *Warning {
	if v.activate == "" {
		return nil
	}
	return &Warning{Name: reader, What: "sources " + v.activate + ", which hard-codes the path " + v.createdIn + ", but the venv has a different path on robots",
		Advice: "run the venv's bin/python3 directly, which needs no activation", Fails: true}
}

// Activates returns a warning if the given command line sources the activate script of a Python
// virtual environment. Such a command would fail on a robot.
func (f *Found) Activates(run []string) []Warning {
	if w := f.venv.warning("the command to run"); w != nil && usesActivate(strings.Join(run, " ")) {
		return []Warning{*w}
	}
	return nil
}
