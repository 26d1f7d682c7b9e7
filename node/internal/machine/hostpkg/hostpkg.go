// Package hostpkg finds this machine's shared libraries, and reads its package database with dpkg-query.
package hostpkg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/syspkg"
)

// timeout limits one inspection.
const timeout = time.Minute

// DefaultDirs are the patterns of the directories that dynamic loaders search without being configured.
var DefaultDirs = []string{"/usr/local/lib", "/lib/*-linux-*", "/usr/lib/*-linux-*", "/lib64", "/usr/lib64", "/lib", "/usr/lib"}

// Inspect returns what this machine has of the packages and libraries in r. As a reference, it also returns
// all other packages, and the owners of the libraries.
func Inspect(ctx context.Context, r syspkg.Record, asReference bool) (s syspkg.System, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var names, libraries []string
	for _, p := range r.Packages {
		names, libraries = append(names, p.Name), append(libraries, p.Libraries...)
	}
	s.Libraries = FindLibraries(ctx, libraries, r.Dirs)
	list, err := dpkgQuery(ctx, "--show", "--showformat", syspkg.QueryFormat)
	if err == nil {
		s.Versions, err = syspkg.ParseList(list)
	}
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, syspkg.ErrNoPackages) { // other distributions have an empty database
		return s, ctx.Err()
	}
	if s.Dpkg = true; err == nil && asReference {
		s.Distribution = distribution()
		s.Owners, err = owners(ctx, s.Libraries)
	} else {
		maps.DeleteFunc(s.Versions, func(name, _ string) bool { return !slices.Contains(names, name) })
	}
	return s, err
}

// FindLibraries returns the directories of those libraries that this machine has. Like the loader, it tries
// the patterns in dirs, LD_LIBRARY_PATH, the loader's cache, and the default directories.
func FindLibraries(ctx context.Context, libraries, dirs []string) map[string]string {
	found := map[string]string{}
	if len(libraries) == 0 {
		return found
	}
	first, cached, last := expand(slices.Concat(dirs, filepath.SplitList(os.Getenv("LD_LIBRARY_PATH")))), loaderCache(ctx), expand(DefaultDirs)
	for _, name := range libraries {
		for _, dir := range slices.Concat(first, cached[name], last) {
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				found[name] = dir
				break
			}
		}
	}
	return found
}

// expand returns the existing absolute paths that match the patterns.
func expand(patterns []string) (dirs []string) {
	for _, pattern := range patterns {
		if matches, err := filepath.Glob(pattern); err == nil && filepath.IsAbs(pattern) {
			dirs = append(dirs, matches...)
		}
	}
	return dirs
}

// loaderCache returns the directories of each library in ld.so.cache. It is empty without glibc.
func loaderCache(ctx context.Context) map[string][]string {
	ldconfig, err := exec.LookPath("ldconfig")
	if err != nil {
		ldconfig = "/sbin/ldconfig" // /sbin is not in most users' PATH
	}
	out, err := exec.CommandContext(ctx, ldconfig, "-p").Output()
	if err != nil {
		return nil
	}
	dirs := map[string][]string{}
	for line := range strings.Lines(string(out)) { // "	libssl.so.3 (libc6,x86-64) => /lib/x86_64-linux-gnu/libssl.so.3"
		if _, at, ok := strings.Cut(strings.TrimSpace(line), " => "); ok {
			dirs[filepath.Base(at)] = append(dirs[filepath.Base(at)], filepath.Dir(at))
		}
	}
	return dirs
}

// owners returns the package of each library that has one. libraries maps names to directories.
func owners(ctx context.Context, libraries map[string]string) (map[string]string, error) {
	byPath := map[string][]string{}
	for name, dir := range libraries {
		file, err := filepath.EvalSymlinks(filepath.Join(dir, name)) // follows Debian's alternatives
		if err != nil {
			return nil, err
		}
		file = strings.TrimPrefix(file, "/usr") // dpkg may list /lib for a file in /usr/lib, or the reverse
		byPath[file], byPath["/usr"+file] = append(byPath[file], name), append(byPath["/usr"+file], name)
	}
	if len(byPath) == 0 {
		return nil, nil
	}
	list, err := dpkgQuery(ctx, append([]string{"--search"}, slices.Sorted(maps.Keys(byPath))...)...)
	out := map[string]string{}
	for line := range strings.Lines(list) { // "zlib1g:amd64: /lib/x86_64-linux-gnu/libz.so.1.2.13"
		owner, file, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if owner, _, _ = strings.Cut(strings.Replace(owner, ",", ":", 1), ":"); syspkg.ValidName(owner) { // unlike "diversion by …"
			for _, name := range byPath[file] {
				out[name] = owner
			}
		}
	}
	return out, err
}

func dpkgQuery(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "dpkg-query", args...).Output()
	exit, failed := errors.AsType[*exec.ExitError](err)
	if !failed {
		return string(out), err
	}
	if exit.ExitCode() == 1 { // something was not found
		return string(out), nil
	}
	return "", fmt.Errorf("cannot list the system packages: %w: %s", err, bytes.Join(bytes.Fields(exit.Stderr), []byte(" ")))
}

var distributionID = regexp.MustCompile(`(?m)^ID="?([a-z0-9][a-z0-9.-]+)"?$`)

// distribution returns "" if os-release is missing or has no usable ID.
func distribution() string {
	data, err := os.ReadFile("/etc/os-release")
	if m := distributionID.FindSubmatch(data); err == nil && m != nil {
		return string(m[1])
	}
	return ""
}
