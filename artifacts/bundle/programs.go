package bundle

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// isHostPath reports whether file is an absolute path that is specific to the build machine, as
// opposed to a system path that robots have too.
func isHostPath(file string) bool { return path.IsAbs(file) && !isSystem(file) }

// program inspects the executable file at p.
func (w *warnings) program(shown, p string, head []byte) {
	f := executable.Of(head)
	w.programs[p] = f
	switch {
	case f.Windows:
		w.warn(shown, "has a Windows line ending in its #! line, so robots will not find "+f.Interpreter, "sed -i 's/\\r$//' "+shown)
	case isHostPath(f.Interpreter):
		w.hostScripts[f.Interpreter] = append(w.hostScripts[f.Interpreter], shown)
	}
}

// warnHostInterpreters warns about scripts whose interpreter exists only on the build machine. It
// adds one warning per interpreter.
func (w *warnings) warnHostInterpreters() {
	for _, by := range slices.Sorted(maps.Keys(w.hostScripts)) {
		files := w.hostScripts[by]
		w.warn(files[0], fmt.Sprintf("uses the interpreter %s, which robots do not have%s", by, andMore(files)), "change the first line to #!/usr/bin/env "+path.Base(by)+", or run the script with an interpreter in the image, such as venv/bin/python3 FILE")
	}
}

// venvFile names the Python installation from which a virtual environment was created. That
// installation provides the standard library.
const venvFile = "pyvenv.cfg"

// isPythonPathFile reports whether p is a file that extends Python's module search path.
func isPythonPathFile(p string) bool {
	return strings.HasSuffix(p, ".egg-link") || strings.HasSuffix(p, ".pth") || path.Base(filepath.ToSlash(p)) == venvFile
}

// python warns if the file at p, which configures Python's module search path, refers to a path
// that exists only on the build machine. head holds the first bytes of the file, and shown is its
// name for messages.
func (w *warnings) python(shown, p string, head []byte) {
	advice := "install a copy of the package: run colcon build without --symlink-install, or pip install without -e"
	for line := range strings.Lines(string(head)) {
		line = strings.TrimSpace(line)
		if path.Base(p) == venvFile {
			key, value, _ := strings.Cut(line, "=")
			if strings.TrimSpace(key) != "home" {
				continue
			}
			line, advice = strings.TrimSpace(value), "create the venv with a Python that robots have: /usr/bin/python3 -m venv DIR"
		}
		if isHostPath(line) {
			w.add(Warning{Name: shown, What: fmt.Sprintf("points Python to %s, which robots do not have", line), Advice: advice, Fails: true})
			return
		}
	}
}

// Runs returns the problems that would prevent robots of the given platform from running command.
// command is the first word of the Run field of a variant. platform may be empty.
func (f *Found) Runs(command, platform string) []Warning {
	var out []Warning
	fail := func(what, advice string) []Warning {
		out = append(out, Warning{Name: f.displayPath(command), What: what, Advice: advice, Fails: true})
		return out
	}
	e := f.File(command)
	if e == nil || e.Kind != manifest.File {
		return fail("the program to run is not in the image", "specify an existing program with --run")
	}
	if e.Mode&0o100 == 0 {
		if f.packed {
			return fail("the program to run is not executable", "chmod +x "+human.ShellQuote(command)+", then create the archive again (some Windows tools drop the executable bit)")
		}
		fail("the program to run is not executable", "chmod +x "+human.ShellQuote(f.displayPath(command)))
	}
	p := f.programs[e.Path]
	switch {
	case p.Windows:
		return fail("the program to run has a Windows line ending in its #! line", "sed -i 's/\\r$//' "+f.displayPath(command))
	case isHostPath(p.Interpreter):
		return fail("the program to run needs an interpreter that robots do not have", "use an interpreter that exists on robots, such as #!/bin/sh")
	case !runsOn(p, platform):
		return fail("the program to run is built for "+p.Platform, "build it for the robots' platform: "+cmp.Or(platform, "linux"))
	}
	return out
}

// runsOn reports whether p can run on the platform. It returns true if that is unknown.
func runsOn(p executable.Program, platform string) bool {
	if platform == "" {
		return p.Platform == "" || strings.HasPrefix(p.Platform, "linux/")
	}
	want := parsePlatform(platform)
	return p.RunsOn(want.OS + "/" + want.Architecture)
}

// Program returns the header information of a command's file, or the zero value if the image lacks
// the file.
func (f *Found) Program(command string) executable.Program {
	if e := f.File(command); e != nil {
		return f.programs[e.Path]
	}
	return executable.Program{}
}

// Name returns the name of a path in the image for messages.
func (f *Found) Name(entry string) string { return f.displayPath(path.Clean(entry)) }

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
