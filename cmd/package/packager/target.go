package main

import (
	"fmt"
	"strings"
)

// A target is a system for which the programs are built.
type target struct {
	name         string // for Linux, also Debian's name of the architecture
	goos, goarch string
}

var targets = []target{
	{"amd64", "linux", "amd64"},
	{"arm64", "linux", "arm64"},
	{"armhf", "linux", "arm"},
	{"macos-amd64", "darwin", "amd64"},
	{"macos-arm64", "darwin", "arm64"},
}

func (t target) linux() bool { return t.goos == "linux" }

// platform returns the target's name in archives, such as linux_armhf or macos_arm64.
func (t target) platform() string {
	if t.linux() {
		return "linux_" + t.name
	}
	return strings.ReplaceAll(t.name, "-", "_")
}

// programs are the main packages of a release.
var programs = []string{"./cmd/starling", "./cmd/starlingd", "./cmd/netsim"}

// A compiler runs the go command with the settings of a release.
type compiler struct {
	repo repository
	env  []string
}

// newCompiler returns a compiler. If it is reproducible, it ignores the user's flags.
func newCompiler(repo repository, reproducible bool) (compiler, error) {
	env := []string{"CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0", "GOARM=7"}
	if reproducible {
		return compiler{repo, append(env, "GOFLAGS=-trimpath -buildvcs=true -mod=readonly", "GOWORK=off", "GOFIPS140=off", "GOEXPERIMENT=")}, nil
	}
	flags, err := repo.output(nil, "go", "env", "GOFLAGS")
	// -trimpath recompiles every package. It comes first, so that tests can turn it off and reuse the
	// packages that they have compiled.
	return compiler{repo, append(env, "GOFLAGS=-trimpath "+flags)}, err
}

// run runs the go command for a target. The zero target is the host.
func (c compiler) run(t target, args ...string) (string, error) {
	return c.repo.output(append([]string{"GOOS=" + t.goos, "GOARCH=" + t.goarch}, c.env...), "go", args...)
}

// compile builds main packages into a directory.
func (c compiler) compile(t target, dir, version string, packages ...string) error {
	flags := []string{"build", "-ldflags", "-s -w -X main.packageVersion=" + version, "-o", dir + "/"}
	if _, err := c.run(t, append(flags, packages...)...); err != nil {
		return fmt.Errorf("compile the programs: %w", err)
	}
	return nil
}
