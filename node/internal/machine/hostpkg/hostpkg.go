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

// Inspect returns what this machine has of the packages and libraries in r. As a reference, it also returns
// all other packages, and the owners of the libraries.
func Inspect(ctx context.Context, r syspkg.Record, asReference bool) (s syspkg.System, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var names, libraries []string
	for _, p := range r.Packages {
		names, libraries = append(names, p.Name), append(libraries, p.Libraries...)
	}
	if r.Platform != thisPlatform {
		r.Symbols = nil
	}
	all := slices.Clone(libraries)
	for _, v := range r.Symbols {
		all = append(all, v.Library)
	}
	s.Libraries = FindLibraries(ctx, slices.Compact(all), r.Dirs, r.Platform)
	s.Undefined = undefinedSymbols(r.Symbols, s.Libraries)
	maps.DeleteFunc(s.Libraries, func(name, _ string) bool { return !slices.Contains(libraries, name) })
	list, err := dpkgQuery(ctx, "--show", "--showformat", strings.Replace(syspkg.QueryFormat, "Status:", `Source: ${Source}\nStatus:`, 1))
	if err == nil {
		s.Versions, err = syspkg.ParseList(list)
	}
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, syspkg.ErrNoPackages) { // other distributions have an empty database
		return s, ctx.Err()
	}
	if s.Dpkg = true; err == nil && asReference {
		s.Distribution, s.Release, s.Sources = osRelease(distributionID), osRelease(releaseID), syspkg.ParseSources(list)
		s.Owners, err = owners(ctx, s.Libraries)
	} else {
		maps.DeleteFunc(s.Versions, func(name, _ string) bool { return !slices.Contains(names, name) })
		if slices.ContainsFunc(syspkg.Compare(r, s).Packages[:len(r.Packages)], syspkg.Status.Blocks) {
			s.Offers = offers(ctx, r)
		}
	}
	return s, err
}

// offers returns System.Offers for the packages of r. Without apt, the result is empty.
func offers(ctx context.Context, r syspkg.Record) map[string][]string {
	names := []string{"dpkg"} // every package list has it
	for i := range r.Packages {
		names = append(names, r.Packages[i].Names()...)
	}
	out, err := exec.CommandContext(ctx, "apt-cache", append([]string{"madison"}, names...)...).Output()
	all := map[string][]string{}
	for line := range strings.Lines(string(out)) { // " zlib1g | 1:1.3-1 | URL stable/main amd64 Packages"
		if f := strings.Fields(line); len(f) > 4 && f[len(f)-1] == "Packages" && slices.Contains(names, f[0]) && syspkg.CheckVersion(f[2]) == nil {
			all[f[0]] = append(all[f[0]], f[2])
		}
	}
	if err != nil {
		return nil
	}
	return all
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

var (
	distributionID = regexp.MustCompile(`(?m)^ID="?([a-z0-9][a-z0-9.-]+)"?$`)
	releaseID      = regexp.MustCompile(`(?m)^VERSION_ID="?([a-z0-9._-]{1,32})"?$`)
)

// osRelease returns the value of a field in os-release, or "" if there is no usable one.
func osRelease(field *regexp.Regexp) string {
	data, err := os.ReadFile("/etc/os-release")
	if m := field.FindSubmatch(data); err == nil && m != nil {
		return string(m[1])
	}
	return ""
}
