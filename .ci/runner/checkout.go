package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path"
	"slices"
	"strings"
)

var (
	errNoPackage = errors.New("no Go package matches")
	errNoCommit  = errors.New("the commit is not in this clone; a shallow clone needs git fetch --unshallow")
)

// A checkout is a git working tree with a Go module at its root.
type checkout struct {
	root     string
	packages map[string]*goPackage // by import path
}

// goPackage holds the fields of "go list -json" that decide which files a package reads.
type goPackage struct {
	ImportPath                            string
	Module                                struct{ Path string }
	Imports, TestImports, XTestImports    []string
	EmbedPatterns                         []string
	TestEmbedPatterns, XTestEmbedPatterns []string
}

// dir returns the package's directory, relative to the root.
func (p *goPackage) dir() string {
	return path.Clean("." + strings.TrimPrefix(p.ImportPath, p.Module.Path))
}

func openCheckout(root string) (*checkout, error) {
	c := &checkout{root: root, packages: map[string]*goPackage{}}
	// With -e, a package with errors is listed too. The steps report the errors.
	out, err := c.output("go", "list", "-e",
		"-json=ImportPath,Module,Imports,TestImports,XTestImports,EmbedPatterns,TestEmbedPatterns,XTestEmbedPatterns", "./...")
	if err != nil {
		return nil, err
	}
	for d := json.NewDecoder(strings.NewReader(out)); d.More(); {
		p := new(goPackage)
		if err := d.Decode(p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		c.packages[p.ImportPath] = p
	}
	return c, nil
}

func (c *checkout) output(program string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = c.root, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}

// head returns the abbreviated hash of the current commit.
func (c *checkout) head() (string, error) {
	out, err := c.output("git", "rev-parse", "--short=12", "HEAD")
	return strings.TrimSpace(out), err
}

// changedInputs returns the step's inputs that differ between a commit and the working tree. New
// files count unless git ignores them.
func (c *checkout) changedInputs(s step, commit string) ([]string, error) {
	in, err := c.inputs(s)
	if err != nil {
		return nil, err
	}
	if _, err := c.output("git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		return nil, fmt.Errorf("%w: %w", errNoCommit, err)
	}
	tracked, err := c.output("git", "diff", "--name-only", "--no-renames", "-z", commit, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := c.output("git", "ls-files", "--others", "--exclude-standard", "-z")
	files := strings.FieldsFunc(tracked+untracked, func(r rune) bool { return r == 0 })
	return slices.DeleteFunc(files, func(file string) bool { return !in.has(file) }), err
}

// inputs is the set of files that a step depends on.
type inputs struct {
	patterns      []string        // files, directories, and patterns of go:embed
	built, tested map[string]bool // directories of Go packages
}

func (c *checkout) inputs(s step) (*inputs, error) {
	in := &inputs{patterns: slices.Concat(s.paths, []string{"go.mod", "go.sum"}), built: map[string]bool{}, tested: map[string]bool{}}
	built, err1 := c.match(s.builds)
	tested, err2 := c.match(s.tests)
	for _, p := range slices.Concat(built, tested) {
		c.addPackages(in, p.ImportPath)
	}
	for _, p := range tested {
		in.tested[p.dir()] = true
		in.addBelow(p.dir(), slices.Concat([]string{"testdata"}, p.TestEmbedPatterns, p.XTestEmbedPatterns))
		c.addPackages(in, slices.Concat(p.TestImports, p.XTestImports)...)
	}
	return in, errors.Join(err1, err2)
}

// match returns the packages that match patterns such as ./node and ./node/...
func (c *checkout) match(patterns []string) (found []*goPackage, err error) {
	for _, pattern := range patterns {
		dir, all := strings.CutSuffix(pattern, "/...")
		dir = path.Clean(dir)
		before := len(found)
		for _, p := range c.packages {
			if p.dir() == dir || all && covers(dir, p.dir()) {
				found = append(found, p)
			}
		}
		if len(found) == before {
			return nil, fmt.Errorf("%w %s", errNoPackage, pattern)
		}
	}
	return found, nil
}

// addPackages adds packages of the module, and those that they import.
func (c *checkout) addPackages(in *inputs, importPaths ...string) {
	for _, name := range importPaths {
		if p := c.packages[name]; p != nil && !in.built[p.dir()] {
			in.built[p.dir()] = true
			in.addBelow(p.dir(), p.EmbedPatterns)
			c.addPackages(in, p.Imports...)
		}
	}
}

func (in *inputs) addBelow(dir string, patterns []string) {
	for _, p := range patterns {
		in.patterns = append(in.patterns, path.Join(dir, strings.TrimPrefix(p, "all:")))
	}
}

// has reports whether file is an input. The file need not exist.
func (in *inputs) has(file string) bool {
	switch {
	case file == recordFile:
		return false
	case slices.ContainsFunc(in.patterns, func(p string) bool { return covers(p, file) }):
		return true
	case strings.HasSuffix(file, "_test.go"):
		return in.tested[path.Dir(file)]
	}
	return in.built[path.Dir(file)] && slices.Contains([]string{".go", ".s"}, path.Ext(file))
}

// covers reports whether pattern matches file, or a directory that contains it.
func covers(pattern, file string) bool {
	for ; file != "."; file = path.Dir(file) {
		if ok, err := path.Match(pattern, file); err == nil && ok {
			return true
		}
	}
	return pattern == "."
}
