package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
)

// A typeChecker checks edited packages against the compiled form of their imports. That takes
// milliseconds, whereas building a mutant's test takes seconds.
type typeChecker struct {
	root     string
	fset     *token.FileSet
	importer types.Importer
	sources  map[string][]string // the names of the Go files, by absolute directory
}

// newTypeChecker compiles the module in root, and the given imports.
func newTypeChecker(ctx context.Context, root string, imports []string) (*typeChecker, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "go", append([]string{"list", "-export", "-deps", "-json=ImportPath,Dir,GoFiles,Export", "./..."}, imports...)...)
	cmd.Dir, cmd.Stderr = root, &stderr
	cmd.Env = append(cmd.Environ(), "GOOS=linux", "CGO_ENABLED=0")
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w:\n%s", err, &stderr)
	}
	c, compiled := &typeChecker{fset: token.NewFileSet(), sources: map[string][]string{}}, map[string]string{}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p struct {
			ImportPath, Dir, Export string
			GoFiles                 []string
		}
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		compiled[p.ImportPath], c.sources[p.Dir] = p.Export, p.GoFiles
	}
	c.importer = importer.ForCompiler(c.fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	c.root, err = filepath.Abs(root)
	return c, err
}

// check type-checks the package of file. edited replaces files, by their paths below the root.
func (c *typeChecker) check(file string, edited map[string][]byte) error {
	pkg := path.Dir(file)
	var trees []*ast.File
	built := false
	for _, name := range c.sources[filepath.Join(c.root, pkg)] {
		name = path.Join(pkg, name)
		built = built || name == file
		var source any // nil makes the parser read the file
		if text, ok := edited[name]; ok {
			source = text
		}
		tree, err := parser.ParseFile(c.fset, filepath.Join(c.root, name), source, parser.SkipObjectResolution)
		if err != nil {
			return fmt.Errorf("%w: %w", errBuild, err)
		}
		trees = append(trees, tree)
	}
	if !built {
		return fmt.Errorf("%w: %s is not part of the build for Linux", errBuild, file)
	}
	config := types.Config{Importer: c.importer}
	if _, err := config.Check(pkg, c.fset, trees, nil); err != nil {
		return fmt.Errorf("%w: %w", errBuild, err)
	}
	return nil
}

// checkTypes verifies that each listed mutant compiles, and that the planted bugs compile together.
func checkTypes(ctx context.Context, root string, mutants []mutant, planted map[string][]byte) error {
	var imports []string
	for _, m := range mutants {
		imports = append(imports, m.imports...)
	}
	c, err := newTypeChecker(ctx, root, imports)
	if err != nil {
		return err
	}
	for _, m := range mutants {
		source, e := m.apply(root)
		if e == nil {
			e = c.check(m.file, map[string][]byte{m.file: source})
		}
		if e != nil {
			err = errors.Join(err, fmt.Errorf("mutant %s in %s.txt: %w", m.name, m.list, e))
		}
	}
	for _, file := range slices.Sorted(maps.Keys(planted)) {
		if e := c.check(file, planted); e != nil {
			err = errors.Join(err, fmt.Errorf("the planted bugs of %s: %w", file, e))
		}
	}
	return err
}
