package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/netsim/exact"
)

const (
	plantedList    = ".ci/mutants/planted.txt"
	plantedPackage = "github.com/starling-swarm/starling/artifacts/planted"
)

var (
	errUnknownBug = errors.New("planted.Bugs does not list the bug")
	errUnguarded  = errors.New("the replacement does not call planted.Is for the bug")
	errNoEdit     = errors.New("the bug has no entry")
	errInProduct  = errors.New("product code must not import package planted")
)

func bugNames() (names []string) {
	for _, b := range planted.Bugs() {
		names = append(names, b.Name)
	}
	return names
}

// plant returns the contents of the files that the planted bugs change, by their paths below root.
// The list must cover exactly the given bugs.
func plant(root string, bugs []string) (map[string][]byte, error) {
	data, err := os.ReadFile(filepath.Join(root, plantedList))
	if err != nil {
		return nil, err
	}
	files, listed := map[string][]byte{}, map[string]bool{}
	fail := func(bug string, cause error) {
		err = errors.Join(err, fmt.Errorf("planted bug %s in %s: %w", bug, plantedList, cause))
	}
	for entry := range strings.SplitSeq(strings.TrimSpace(string(data)), "\n\n") {
		m, ok := parse(entry, "name", "file")
		if !ok {
			return nil, fmt.Errorf("%s: %w:\n%s", plantedList, errFormat, entry)
		}
		for bug := range strings.FieldsSeq(m.name) {
			listed[bug] = true
			if !slices.Contains(bugs, bug) {
				fail(bug, errUnknownBug)
			} else if !strings.Contains(m.new, fmt.Sprintf("planted.Is(%q)", bug)) {
				fail(bug, errUnguarded)
			}
		}
		m.imports = append(m.imports, plantedPackage)
		var cause error
		source, edited := files[m.file]
		if edited {
			source, cause = m.edit(source)
		} else {
			source, cause = m.apply(root)
		}
		if cause != nil {
			fail(m.name, cause)
			continue
		}
		files[m.file] = source
	}
	for _, bug := range bugs {
		if !listed[bug] {
			fail(bug, errNoEdit)
		}
	}
	return files, err
}

// checkPlanted verifies, without compiling, that the planted bugs apply, and that product code
// contains none.
func checkPlanted(root string, bugs []string) error {
	_, problems := plant(root, bugs)
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && strings.HasPrefix(d.Name(), "."):
			return filepath.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := os.ReadFile(path)
		if bytes.Contains(source, []byte(strconv.Quote(plantedPackage))) {
			problems = errors.Join(problems, fmt.Errorf("%s: %w; move the bug to %s", path, errInProduct, plantedList))
		}
		return err
	})
	return errors.Join(problems, err)
}

// buildPlanted builds the exact simulator with all planted bugs, and writes it to program. The go
// command accepts only one overlay, so the edited files are added to the overlay of package exact.
func buildPlanted(ctx context.Context, root, program string) (err error) {
	files, err := plant(root, bugNames())
	if err != nil {
		return err
	}
	patches, _, err := exact.Overlay(root)
	if err != nil {
		return err
	}
	var overlay struct{ Replace map[string]string }
	data, err := os.ReadFile(patches)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, &overlay); err != nil {
		return fmt.Errorf("read %s: %w", patches, err)
	}
	work, err := os.MkdirTemp("", "planted.")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	combined, err := writeOverlay(root, work, files, overlay.Replace)
	if err != nil {
		return err
	}
	_, err = exact.Build(ctx, exact.Source{Package: "./cmd/netsim", Dir: root, Flags: []string{"-tags=planted", "-overlay", combined}}, program)
	return err
}
