package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	docDir = "usr/share/doc/starling/"
	manDir = "usr/share/man/"
)

// commonFiles returns the files that are the same for all targets, at their paths in the Debian
// package. starling is the path of that program, built for the host.
func commonFiles(repo repository, starling, work string, date time.Time) (tree, error) {
	files, generated, day := tree{}, filepath.Join(work, "system-files"), date.Format(time.DateOnly)
	if _, err := repo.output(nil, starling, "system-files", generated, day); err != nil {
		return nil, err
	}
	err := errors.Join(files.copyFrom(generated, "", false), files.copyFrom(repo.path("cmd/package/debian/copyright"), docDir+"copyright", false), addManual(files, repo))
	if err != nil {
		return nil, err
	}
	for _, page := range []string{"man1/netsim.1", "man8/starlingd.8"} {
		text, err := os.ReadFile(repo.path("cmd/package/" + path.Base(page)))
		if err != nil {
			return nil, err
		}
		files[manDir+page] = file{data: bytes.ReplaceAll(text, []byte("@DAY@"), []byte(day))}
	}
	for _, name := range files.names() {
		if strings.HasPrefix(name, manDir) {
			err = errors.Join(err, files.compressFile(name))
		}
	}
	return files, err
}

// manualParts are the files and directories of the installed manual, apart from the design pages.
// They keep their paths, so that the links between them work.
var manualParts = []string{
	"README.md", "cmd/docs", "cmd/package/examples", "cmd/starling/examples", "node/api/openapi.yaml",
	"node/ARCHITECTURE.md", "artifacts/bench/README.md", ".github/CONTRIBUTING.md", ".github/SECURITY.md",
}

func addManual(files tree, repo repository) error {
	names, err := sourceFiles(repo)
	if err != nil {
		return fmt.Errorf("list the manual: %w", err)
	}
	for _, name := range names {
		inPart := func(part string) bool { return name == part || strings.HasPrefix(name, part+"/") }
		if path.Base(name) != "DESIGN.md" && !slices.ContainsFunc(manualParts, inPart) {
			continue
		}
		data, err := os.ReadFile(repo.path(name))
		if err != nil {
			return err
		}
		files[docDir+name] = file{data: data, executable: bytes.HasPrefix(data, []byte("#!"))}
	}
	return nil
}

// sourceFiles lists the files of the repository. In a clone, it omits those that git ignores, such
// as .DS_Store, because they would make two builds differ.
func sourceFiles(repo repository) (names []string, err error) {
	if _, err := os.Stat(repo.path(".git")); err == nil {
		listed, err := repo.output(nil, "git", "ls-files", "-z")
		return strings.FieldsFunc(listed, func(r rune) bool { return r == 0 }), err
	}
	err = fs.WalkDir(os.DirFS(repo.root), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	})
	return names, err
}

// prefixLayout returns the files of a package for installation in a prefix such as /usr/local. It
// omits the systemd units, because "starling join --service" writes them if there is no package.
func prefixLayout(files tree) tree {
	moved := tree{}
	for name, f := range files {
		if name, ok := strings.CutPrefix(name, "usr/"); ok {
			moved[strings.Replace(name, "zsh/vendor-completions/", "zsh/site-functions/", 1)] = f
		}
	}
	return moved
}
