// Command packager builds a release of Starling: Debian packages, archives, an SBOM, third-party
// notices and checksums. Start it through cmd/package/build.
//
// It writes every format itself, so that the bytes of a release depend only on the commit, the
// repository's tags and the toolchain in go.mod, and not on the host's tar, gzip or dpkg-deb.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	debversion "pault.ag/go/debian/version"
)

const usage = `usage: bash cmd/package/build [--snapshot] [TARGET...]
       bash cmd/package/build VERSION [amd64] [arm64] [armhf]

The first form builds a release of the current commit in the directory dist. The version comes
from the commit's tag, such as v1.0.0, or else from its time and hash. The commit must have passed
the release checks. --snapshot skips that requirement, and marks the version with +snapshot, or
with +dirty if there are uncommitted changes.

The targets are amd64, arm64, armhf, macos-amd64 and macos-arm64. The default is all of them.

The second form builds only Debian packages with the given version, in the current directory.
`

const (
	exitFailed = 1
	exitUsage  = 2
)

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

// run takes the root of the repository, followed by the user's arguments. It returns the exit code.
func run(args []string, out, errOut io.Writer) int {
	if len(args) == 0 || slices.Contains(args, "--help") || slices.Contains(args, "-h") {
		fmt.Fprint(out, usage)
		return 0
	}
	req, err := parse(args[1:])
	if err != nil {
		fmt.Fprintf(errOut, "error: %v\n\n%s", err, usage)
		return exitUsage
	}
	if err := build(repository{args[0]}, req, out); err != nil {
		fmt.Fprintln(errOut, "error:", err)
		return exitFailed
	}
	return 0
}

// A request is a parsed command line.
type request struct {
	version  string // empty if the version comes from the repository
	snapshot bool
	targets  []target
}

func parse(args []string) (request, error) {
	var req request
	known := targets
	if len(args) > 0 && strings.IndexAny(args[0], "0123456789") == 0 {
		req.version, args = args[0], args[1:]
		if _, err := debversion.Parse(req.version); err != nil {
			return req, fmt.Errorf("%q is not a Debian version: %w", req.version, err)
		}
		known = slices.DeleteFunc(slices.Clone(known), func(t target) bool { return !t.linux() })
	}
	for _, arg := range args {
		at := slices.IndexFunc(known, func(t target) bool { return t.name == arg })
		switch {
		case arg == "--snapshot" && req.version == "":
			req.snapshot = true
		case at < 0:
			return req, fmt.Errorf("unexpected argument %q", arg)
		case !slices.Contains(req.targets, known[at]):
			req.targets = append(req.targets, known[at])
		}
	}
	if len(req.targets) == 0 {
		req.targets = known
	}
	return req, nil
}

// build carries out a request, and prints the name of each file that it has written.
func build(repo repository, req request, out io.Writer) (err error) {
	if req.version == "" && !req.snapshot {
		if err := checkGate(repo); err != nil {
			return err
		}
	}
	work, err := os.MkdirTemp("", "starling-package")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	b, err := newBuilder(repo, req, work)
	if err != nil {
		return err
	}
	if req.version != "" {
		return b.writePackages(req.targets, out)
	}
	return b.writeRelease(req.targets, out)
}
