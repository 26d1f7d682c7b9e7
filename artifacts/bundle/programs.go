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

// isForeign reports whether a whole path is one of this machine, and not of every robot.
func isForeign(file string) bool { return path.IsAbs(file) && !isSystem(file) }

// program takes in the executable file at p.
func (w *warnings) program(shown, p string, head []byte) {
	f := executable.Of(head)
	w.programs[p] = f
	switch {
	case f.Windows:
		w.warn(shown, "its first line ends as on Windows, so that robots look for another program than "+f.Interpreter, "sed -i 's/\\r$//' "+shown)
	case isForeign(f.Interpreter):
		w.foreign[f.Interpreter] = append(w.foreign[f.Interpreter], shown)
	}
}

// strangers warns of scripts that only this machine can start, once for each interpreter.
func (w *warnings) strangers() {
	for _, by := range slices.Sorted(maps.Keys(w.foreign)) {
		files := w.foreign[by]
		w.warn(files[0], fmt.Sprintf("is started by %s, which robots do not have%s", by, andMore(files, ", as are")), "let it begin with #!/usr/bin/env "+path.Base(by)+", or start it by a program in the image, such as venv/bin/python3 FILE")
	}
}

// venvFile says which Python an environment was made with: that has the standard library.
const venvFile = "pyvenv.cfg"

// leadsPython reports whether a file tells Python where else to look.
func leadsPython(p string) bool {
	return strings.HasSuffix(p, ".egg-link") || strings.HasSuffix(p, ".pth") || path.Base(filepath.ToSlash(p)) == venvFile
}

// python looks for where such a file leads.
func (w *warnings) python(shown, p string, head []byte) {
	advice := "install the package itself: colcon build without --symlink-install, pip install without -e"
	for line := range strings.Lines(string(head)) {
		line = strings.TrimSpace(line)
		if path.Base(p) == venvFile {
			key, value, _ := strings.Cut(line, "=")
			if strings.TrimSpace(key) != "home" {
				continue
			}
			line, advice = strings.TrimSpace(value), "make the environment with a Python that robots have: /usr/bin/python3 -m venv DIR"
		}
		if isForeign(line) {
			w.add(Warning{Name: shown, What: fmt.Sprintf("leads Python to %s, which robots do not have", line), Advice: advice, Fails: true})
			return
		}
	}
}

// Runs says what keeps robots of a platform, which may be empty, from running a command of the
// image, in the words of a variant's Run.
func (f *Found) Runs(command, platform string) []Warning {
	var out []Warning
	fail := func(what, advice string) []Warning {
		out = append(out, Warning{Name: f.shown(command), What: what, Advice: advice, Fails: true})
		return out
	}
	e := f.File(command)
	if e == nil || e.Kind != manifest.File {
		return fail("is to be run, and is not in the image", "name what is there with --run")
	}
	if e.Mode&0o100 == 0 {
		if f.packed {
			return fail("is to be run, and is not executable", "chmod +x "+human.ShellQuote(command)+", and pack the tree again; some packers for Windows lose it")
		}
		fail("is to be run, and is not executable", "chmod +x "+human.ShellQuote(f.shown(command)))
	}
	p := f.programs[e.Path]
	switch {
	case p.Windows:
		return fail("is to be run, and its first line ends as on Windows", "sed -i 's/\\r$//' "+f.shown(command))
	case isForeign(p.Interpreter):
		return fail("is to be run, and robots cannot start it", "give it a first line that they know, such as #!/bin/sh")
	case !runsOn(p, platform):
		return fail("is to be run, and is a program for "+p.Platform, "build it for the robots: "+cmp.Or(platform, "linux"))
	}
	return out
}

// runsOn reports whether machine code is for such robots, as far as is known.
func runsOn(p executable.Program, platform string) bool {
	if platform == "" {
		return p.Platform == "" || strings.HasPrefix(p.Platform, "linux/")
	}
	want := parsePlatform(platform)
	return p.RunsOn(want.OS + "/" + want.Architecture)
}

// Program is what the start of a command's file says, if the image has it.
func (f *Found) Program(command string) executable.Program {
	if e := f.File(command); e != nil {
		return f.programs[e.Path]
	}
	return executable.Program{}
}

// Name is how people know what a path in the image leads to.
func (f *Found) Name(entry string) string { return f.shown(path.Clean(entry)) }
