package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const listDir = ".ci/mutants/list"

var (
	errFormat   = errors.New("malformed entry")
	errNotOnce  = errors.New("the text to replace must occur exactly once")
	errNoTest   = errors.New("the test does not exist")
	errNoChange = errors.New("the replacement changes nothing")
)

// A mutant replaces the text old in file, which makes a test of the package pkg fail.
type mutant struct {
	name, list, promise string
	file, old, new      string
	imports             []string // packages that new needs, and that file does not import
	pkg, test           string
}

func (m mutant) matches(name string) bool { return name == m.name || name == m.list }

// load reads all list files in dir.
func load(dir string) ([]mutant, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var all []mutant
	for _, f := range files {
		data, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			return nil, err
		}
		for entry := range strings.SplitSeq(strings.TrimSpace(string(data)), "\n\n") {
			m, ok := parse(entry, "#", "name", "file", "test")
			if !ok || slices.ContainsFunc(all, func(o mutant) bool { return o.name == m.name }) {
				return nil, fmt.Errorf("%s: %w, or its name is in use:\n%s", f.Name(), errFormat, entry)
			}
			m.list = strings.TrimSuffix(f.Name(), ".txt")
			all = append(all, m)
		}
	}
	return all, nil
}

// parse reads one entry. Each of the required keys must occur once.
func parse(entry string, required ...string) (m mutant, ok bool) {
	lines := map[string][]string{}
	for line := range strings.SplitSeq(entry, "\n") {
		key, value, _ := strings.Cut(line, " ")
		if !slices.Contains([]string{"#", "name", "file", "import", "test", "-", "+"}, key) {
			return m, false
		}
		lines[key] = append(lines[key], value)
	}
	for _, key := range required {
		if len(lines[key]) != 1 || lines[key][0] == "" {
			return m, false
		}
	}
	text := func(key string) string { return strings.Join(lines[key], "\n") }
	m = mutant{promise: text("#"), name: text("name"), file: text("file"), old: text("-"), new: text("+"), imports: lines["import"]}
	m.pkg, m.test, ok = strings.Cut(text("test"), " ")
	return m, (ok || len(lines["test"]) == 0) && m.old != ""
}

// apply returns the contents of the mutant's file with the edit.
func (m mutant) apply(root string) ([]byte, error) {
	source, err := os.ReadFile(filepath.Join(root, m.file))
	if err != nil {
		return nil, err
	}
	return m.edit(source)
}

// edit returns source with the edit.
func (m mutant) edit(source []byte) ([]byte, error) {
	if n := strings.Count(string(source), m.old); n != 1 {
		return nil, fmt.Errorf("%w, but occurs %d times in %s", errNotOnce, n, m.file)
	}
	if m.old == m.new {
		return nil, errNoChange
	}
	edited := strings.Replace(string(source), m.old, m.new, 1)
	for _, path := range m.imports {
		if line := fmt.Sprintf("\nimport %q\n", path); !strings.Contains(edited, line) {
			edited = strings.Replace(edited, "\nimport ", line+"import ", 1)
		}
	}
	return []byte(edited), nil
}

// check verifies, without compiling, that the mutant applies and that its test function exists.
func (m mutant) check(root string) error {
	if _, err := m.apply(root); err != nil {
		return err
	}
	files, err := filepath.Glob(filepath.Join(root, m.pkg, "*_test.go"))
	if err != nil {
		return err
	}
	function, _, _ := strings.Cut(m.test, "/")
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil || strings.Contains(string(source), "\nfunc "+function+"(") {
			return err
		}
	}
	return fmt.Errorf("%w: %s %s", errNoTest, m.pkg, m.test)
}
