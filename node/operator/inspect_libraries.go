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
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
)

// hostLibraries lists the shared libraries that are installed on this machine.
type hostLibraries struct {
	libraries map[string]string // paths by name; nil if unknown
}

// loadHostLibraries reads the dynamic loader's cache and the directories in LD_LIBRARY_PATH.
func loadHostLibraries() hostLibraries {
	m := hostLibraries{}
	ldconfig := "/sbin/ldconfig" // /sbin is not in most users' PATH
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
			continue // the loader also ignores unreadable directories
		}
		for _, f := range files {
			m.libraries[f.Name()] = filepath.Join(dir, f.Name())
		}
	}
	return m
}

// lacks reports whether the library is known to be missing on this machine.
func (m hostLibraries) lacks(library string) bool {
	return m.libraries != nil && m.libraries[library] == ""
}

// packages returns the Debian packages that provide the libraries on this machine, as far as dpkg
// knows them.
func (m hostLibraries) packages(libraries []string) []string {
	args := []string{"-S"}
	for _, name := range libraries {
		if m.libraries[name] != "" {
			args = append(args, "*/"+name) // the cache may list /lib where dpkg lists /usr/lib
		}
	}
	if len(args) == 1 {
		return nil
	}
	found, _ := exec.Command("dpkg-query", args...).Output() // fails if any library belongs to no package, but still prints the others
	var out []string
	for line := range strings.Lines(string(found)) { // "zlib1g:amd64: /lib/x86_64-linux-gnu/libz.so.1"
		if of, _, is := strings.Cut(line, ":"); is && !slices.Contains(out, of) {
			out = append(out, of)
		}
	}
	slices.Sort(out)
	return out
}

// usualInterpreters are installed on almost every robot.
var usualInterpreters = []string{"sh", "bash", "dash", "env", "perl", "python3"}

// systemDependencies checks what a command and the image's other programs require from the robot's
// system. The first result lists problems that will prevent the command from running. The second
// lists what robots must provide, and is complete only if the parameter all is true.
func systemDependencies(found *bundle.Found, command, platform string, all bool) (fails, needs []bundle.Warning) {
	program := found.Program(command)
	here := runtime.GOOS + "/" + runtime.GOARCH
	if program.Platform != "" && program.Platform != here && platform == "" {
		needs = append(needs, bundle.Warning{Name: found.Name(command), What: "is built for " + program.Platform + ", and cannot run on other platforms",
			Advice: "if the swarm has other platforms, add a variant for each: --variant NAME=PATH,platform=" + program.Platform})
	}
	if by := cmp.Or(program.Looks, program.Interpreter); by != "" {
		at, err := exec.LookPath(by)
		switch {
		case err != nil:
			fails = append(fails, bundle.Warning{Name: found.Name(command), What: "needs the interpreter " + strconv.Quote(by) + ", which is not installed on this machine", Fails: true,
				Advice: "install the interpreter here and on all robots, or add it to the image and start the program with it"})
		case !slices.Contains(usualInterpreters, path.Base(by)) && all:
			needs = append(needs, bundle.Warning{Name: found.Name(command), What: "needs the interpreter " + strconv.Quote(by) + " on the robot", Advice: "make sure that it is installed on all robots; on this machine it is " + at})
		}
	}
	own, others := found.Libraries(command)
	if len(own)+len(others) == 0 {
		return fails, needs
	}
	machine := loadHostLibraries()
	if program.Platform != "" && !program.RunsOn(here) {
		machine = hostLibraries{} // this machine's libraries are for another platform
	}
	var names []string
	by := ""
	for _, l := range own {
		switch {
		case l.At != "" && machine.libraries[l.Name] == "":
			beside, err := filepath.Rel(path.Dir(command), path.Dir(l.At))
			if err != nil { // not expected: both paths are inside the image
				beside = path.Dir(l.At)
			}
			fails = append(fails, bundle.Warning{Name: l.By, What: fmt.Sprintf("needs %s, but cannot find the copy at %s in the image", l.Name, l.At), Fails: true,
				Advice: fmt.Sprintf("link it with -Wl,-rpath,'$ORIGIN/%s', or start it from a script that sets LD_LIBRARY_PATH=\"$STARLING_SLOT/%s\"", beside, path.Dir(l.At))})
		case machine.lacks(l.Name):
			fails = append(fails, bundle.Warning{Name: l.By, What: fmt.Sprintf("needs %s, which is neither in the image nor on this machine", l.Name), Fails: true,
				Advice: "add the library to the image next to the program, or install it on all robots"})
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
	advice := "install them on all robots, or add them to the image"
	if packages := machine.packages(names); len(packages) > 0 {
		advice = "install them on all robots: sudo apt install " + strings.Join(packages, " ")
	}
	return fails, append(needs, bundle.Warning{Name: by, What: "needs system libraries on the robot: " + human.JoinFirst(names, shownLibraries, " "), Advice: advice})
}

// shownLibraries is the maximum number of library names in one warning.
const shownLibraries = 12
