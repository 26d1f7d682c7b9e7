package bundle

import (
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
