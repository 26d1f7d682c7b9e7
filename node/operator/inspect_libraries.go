package operator

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
)

// A machineFiles is what the system of this machine has.
type machineFiles struct {
	libraries map[string]string // paths by name; nil if it cannot tell
}

// systemHere asks the loader's cache, and looks where the environment leads the loader.
func systemHere() machineFiles {
	m := machineFiles{}
	ldconfig := "/sbin/ldconfig" // which is not in the PATH of most users
	if found, err := exec.LookPath("ldconfig"); err == nil {
		ldconfig = found
	}
	out, err := exec.Command(ldconfig, "-p").Output()
	if err != nil {
		return m
	}
	m.libraries = map[string]string{}
	for line := range strings.Lines(string(out)) { // "	libssl.so.3 (libc6,x86-64) => /lib/x86_64-linux-gnu/libssl.so.3"
		if name, at, is := strings.Cut(strings.TrimSpace(line), " => "); is {
			name, _, _ = strings.Cut(name, " ")
			m.libraries[name] = at
		}
	}
	for _, dir := range filepath.SplitList(os.Getenv("LD_LIBRARY_PATH")) {
		files, err := os.ReadDir(dir)
		if err != nil {
			continue // the loader does not mind either
		}
		for _, f := range files {
			m.libraries[f.Name()] = filepath.Join(dir, f.Name())
		}
	}
	return m
}

// lacks reports whether this machine surely has no such library.
func (m machineFiles) lacks(library string) bool {
	return m.libraries != nil && m.libraries[library] == ""
}

// packages are those of Debian that libraries of this machine came with, as far as it knows.
func (m machineFiles) packages(libraries []string) []string {
	args := []string{"-S"}
	for _, name := range libraries {
		if m.libraries[name] != "" {
			args = append(args, "*/"+name) // the cache may name /lib where dpkg knows /usr/lib
		}
	}
	if len(args) == 1 {
		return nil
	}
	found, _ := exec.Command("dpkg-query", args...).Output() // it fails if one of them is in no package
	var out []string
	for line := range strings.Lines(string(found)) { // "zlib1g:amd64: /lib/x86_64-linux-gnu/libz.so.1"
		if of, _, is := strings.Cut(line, ":"); is && !slices.Contains(out, of) {
			out = append(out, of)
		}
	}
	slices.Sort(out)
	return out
}

// usualInterpreters are those that every robot has, or nearly.
var usualInterpreters = []string{"sh", "bash", "dash", "env", "perl", "python3"}

// fromSystem says what a command and the other programs of an image need of a robot's own system:
// what surely keeps the command from running, and, if that is asked for, what robots must have.
func fromSystem(found *bundle.Found, command, platform string, all bool) (fails, needs []bundle.Warning) {
	program := found.Program(command)
	here := runtime.GOOS + "/" + runtime.GOARCH
	if program.Platform != "" && program.Platform != here && platform == "" {
		needs = append(needs, bundle.Warning{Name: found.Name(command), What: "is a program for " + program.Platform + ", which other robots cannot start",
			Advice: "if there are others, give each kind its own: --variant NAME=PATH,platform=" + program.Platform})
	}
	if by := cmp.Or(program.Looks, program.Interpreter); by != "" {
		at, err := exec.LookPath(by)
		switch {
		case err != nil:
			fails = append(fails, bundle.Warning{Name: found.Name(command), What: "is started by " + by + ", which this machine does not have", Fails: true,
				Advice: "install it here and on all robots, or put it into the image and start the program by it"})
		case !slices.Contains(usualInterpreters, path.Base(by)) && all:
			needs = append(needs, bundle.Warning{Name: found.Name(command), What: "is started by " + by + " of the robot's system", Advice: "see that all robots have it, as this machine has " + at})
		}
	}
	own, others := found.Libraries(command)
	if len(own)+len(others) == 0 {
		return fails, needs
	}
	machine := systemHere()
	if program.Platform != "" && !program.RunsOn(here) {
		machine = machineFiles{} // has others
	}
	var names []string
	by := ""
	for _, l := range own {
		switch {
		case l.At != "" && machine.libraries[l.Name] == "":
			beside, err := filepath.Rel(path.Dir(command), path.Dir(l.At))
			if err != nil { // both lie in the image
				beside = path.Dir(l.At)
			}
			fails = append(fails, bundle.Warning{Name: l.By, What: fmt.Sprintf("needs %s, and does not find the image's %s", l.Name, l.At), Fails: true,
				Advice: fmt.Sprintf("link it with -Wl,-rpath,'$ORIGIN/%s', or start it by a script that sets LD_LIBRARY_PATH=\"$STARLING_SLOT/%s\"", beside, path.Dir(l.At))})
		case machine.lacks(l.Name):
			fails = append(fails, bundle.Warning{Name: l.By, What: fmt.Sprintf("needs %s, which is neither in the image nor on this machine", l.Name), Fails: true,
				Advice: "put it into the image beside the program, or install it on all robots"})
		default:
			names, by = append(names, l.Name), cmp.Or(by, l.By)
		}
	}
	for _, l := range others {
		names, by = append(names, l.Name), cmp.Or(by, l.By)
	}
	if len(names) == 0 || !all {
		return fails, needs
	}
	advice := "install them on all robots, or put them into the image"
	if packages := machine.packages(names); len(packages) > 0 {
		advice = "robots need them too: sudo apt install " + strings.Join(packages, " ")
	}
	return fails, append(needs, bundle.Warning{Name: by, What: "needs libraries of the robot's system: " + strings.Join(human.Shorten(names, shownLibraries), " "), Advice: advice})
}

// shownLibraries bounds the names in one warning.
const shownLibraries = 12
