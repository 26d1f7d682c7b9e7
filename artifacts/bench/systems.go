package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// A system is one tool for distributing a file to a swarm.
type system struct {
	name   string
	pkg    string   // the member's package below peers/, built on demand
	script string   // alternatively, a script for /usr/bin/python3
	needs  []string // commands and, for scripts, modules that must be installed
	// ownLimit is true if the system can limit its own uplink as accurately as the kernel, so that
	// rate-limited cases can run without root.
	ownLimit bool
}

var systems = []system{
	{name: "starling", pkg: "starling", ownLimit: true},
	{name: "torrent", pkg: "torrent", ownLimit: true},
	{name: "libtorrent", script: "rasterbar/member.py", needs: []string{"libtorrent"}},
	{name: "aria2", pkg: "aria2", needs: []string{"aria2c"}},
}

func find(name string) (system, error) {
	for _, s := range systems {
		if s.name == name {
			return s, nil
		}
	}
	return system{}, fmt.Errorf("unknown system %q", name)
}

// python is the distribution's interpreter, which can import the distribution's Python packages.
const python = "/usr/bin/python3"

// missing names a dependency of the system that is not installed. It returns "" if all are
// installed.
func (s system) missing() string {
	for _, need := range s.needs {
		if s.script != "" {
			if exec.Command(python, "-c", "import "+need).Run() != nil {
				return "python3-" + need + " is not installed"
			}
		} else if _, err := exec.LookPath(need); err != nil {
			return need + " is not installed"
		}
	}
	return ""
}

// argv returns the command that runs a member. Each system has its own member program, so that its
// measurements do not include the libraries of other systems.
func (b *bench) argv(ctx context.Context, s system) ([]string, error) {
	if s.script != "" {
		path, err := filepath.Abs(filepath.Join("peers", s.script))
		return []string{python, path}, err
	}
	member, err := b.program(ctx, "member-"+s.pkg, ".", "./peers/"+s.pkg)
	return []string{member}, err
}

// repository is the root of Starling's module, seen from the benchmark's directory.
const repository = "../.."

// program returns the path of the named program in b.bin. If the program is missing, it is first
// built from package pkg of the module in dir.
func (b *bench) program(ctx context.Context, name, dir, pkg string) (string, error) {
	path := filepath.Join(b.bin, name)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	build := exec.CommandContext(ctx, "go", "build", "-o", path, pkg)
	build.Dir, build.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if text, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s (the benchmark must run in artifacts/bench): %w\n%s", pkg, err, text)
	}
	return path, nil
}
