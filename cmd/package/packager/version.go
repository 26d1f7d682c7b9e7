package main

import (
	"debug/buildinfo"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/mod/semver"
)

// stampedVersion returns the version that the go command has derived from the repository for a
// program, without the prefix "v". That is the commit's tag, or else a pseudo-version such as
// 1.0.1-0.20270105024101-abcdef123456. It ends with "+dirty" if there were uncommitted changes.
//
// A snapshot gets a suffix, so that no unchecked build has the version of a release.
func stampedVersion(program string, snapshot bool) (string, error) {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return "", fmt.Errorf("read the version: %w", err)
	}
	version := info.Main.Version
	if !semver.IsValid(version) {
		return "", errors.New("the go command found no version in the repository\nhint: build in a directory that \"git clone\" has created")
	}
	if snapshot && semver.Build(version) == "" {
		version += "+snapshot"
	}
	return strings.TrimPrefix(version, "v"), nil
}

// debianVersion converts a semantic version so that dpkg sorts it in the same order. For dpkg, a
// hyphen starts the package's revision, and a tilde marks a pre-release.
func debianVersion(version string) string { return strings.ReplaceAll(version, "-", "~") }
