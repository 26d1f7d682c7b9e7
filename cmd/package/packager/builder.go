package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

// A builder assembles the files of one version.
type builder struct {
	repo     repository
	compiler compiler
	work     string // a temporary directory
	version  string
	origin   origin
	common   tree
}

func newBuilder(repo repository, req request, work string) (b *builder, err error) {
	b = &builder{repo: repo, work: work, version: req.version}
	reproducible, getenv := req.version == "", os.Getenv
	if reproducible {
		getenv = func(string) string { return "" }
	}
	if b.origin, err = repo.origin(getenv); err != nil {
		return nil, err
	}
	if b.compiler, err = newCompiler(repo, reproducible); err != nil {
		return nil, err
	}
	if err := b.compiler.compile(target{}, work, req.version, "./cmd/starling"); err != nil {
		return nil, err
	}
	starling := filepath.Join(work, "starling")
	if reproducible {
		if b.version, err = stampedVersion(starling, req.snapshot); err != nil {
			return nil, err
		}
	}
	b.common, err = commonFiles(repo, starling, work, b.origin.time)
	return b, err
}

// contents compiles the programs for a target. It returns all files at their paths in the Debian package.
func (b *builder) contents(t target) (tree, dependencies, error) {
	files, dir := maps.Clone(b.common), filepath.Join(b.work, t.name)
	if err := b.compiler.compile(t, dir, b.version, programs...); err != nil {
		return nil, nil, err
	}
	deps, err := findDependencies(b.compiler, t)
	if err != nil {
		return nil, nil, err
	}
	sbom, err := deps.sbom(b.version)
	files[docDir+"sbom.cdx.json"], files[docDir+"third-party.txt"] = file{data: sbom}, file{data: deps.notices()}
	return files, deps, errors.Join(err, files.compressFile(docDir+"third-party.txt"), files.copyFrom(dir, "usr/bin", true))
}

// fileName returns the name of one of the release's files.
func (b *builder) fileName(suffix string) string { return "starling_" + b.version + "_" + suffix }

// writePackages writes only the Debian packages, to the current directory.
func (b *builder) writePackages(targets []target, out io.Writer) error {
	for _, t := range targets {
		files, _, err := b.contents(t)
		if err != nil {
			return err
		}
		deb, err := debianPackage(b.repo, files, b.version, t.name, b.origin)
		if err != nil {
			return err
		}
		if err := write(b.fileName(t.name+".deb"), deb, out); err != nil {
			return err
		}
	}
	return nil
}

// release returns all files of a release, apart from their checksums.
func (b *builder) release(targets []target, progress io.Writer) (tree, error) {
	release, all := tree{}, dependencies{}
	for _, t := range targets {
		fmt.Fprintf(progress, "Building Starling %s for %s\n", b.version, t.name)
		files, deps, err := b.contents(t)
		if err != nil {
			return nil, err
		}
		all.merge(deps)
		name := b.fileName(t.platform())
		archive, err := prefixLayout(files).tarGzip(name+"/", false, b.origin.time)
		if err != nil {
			return nil, err
		}
		release[name+".tar.gz"] = file{data: archive}
		if t.linux() {
			deb, err := debianPackage(b.repo, files, debianVersion(b.version), t.name, b.origin)
			if err != nil {
				return nil, err
			}
			release[b.fileName(t.name+".deb")] = file{data: deb}
		}
	}
	sbom, err := all.sbom(b.version)
	release[b.fileName("sbom.cdx.json")], release[b.fileName("third-party.txt")] = file{data: sbom}, file{data: all.notices()}
	return release, err
}

const checksumFile = "SHA256SUMS"

// writeRelease replaces the release in the directory dist. It writes the checksums last, so an
// interrupted build has none.
func (b *builder) writeRelease(targets []target, out io.Writer) error {
	release, err := b.release(targets, out)
	if err != nil {
		return err
	}
	dist := b.repo.path("dist")
	if err := removeRelease(dist); err != nil {
		return fmt.Errorf("remove the previous build: %w", err)
	}
	var sums []byte
	for _, name := range release.names() {
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(release[name].data), name)
		if err := write(filepath.Join(dist, name), release[name].data, out); err != nil {
			return err
		}
	}
	return write(filepath.Join(dist, checksumFile), sums, out)
}

// removeRelease creates the directory if necessary, and removes the files of a release from it.
func removeRelease(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !e.IsDir() && (e.Name() == checksumFile || strings.HasPrefix(e.Name(), "starling_")) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

func write(name string, data []byte, out io.Writer) error {
	if err := os.WriteFile(name, data, 0o644); err != nil {
		return err
	}
	fmt.Fprintln(out, "Wrote", name)
	return nil
}
