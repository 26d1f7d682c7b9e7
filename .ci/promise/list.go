// Package promise checks backward compatibility. It keeps lists of the interfaces that users and
// their programs depend on: commands, flags, routes, JSON keys, exit codes and configuration keys.
// The lists may only grow.
//
// A test derives the lines from the code and passes them to Check:
//
//	promise.Check(t, *update, "routes", []string{"GET /v1/status"})
//
// Two files in the test's testdata hold the list. released/routes.txt has the lines of the release
// and is never rewritten. since/routes.txt has the later additions. The -update flag adds lines to
// it but never removes any.
//
// Only tests use this package. It is under .ci because it is not part of the module's API, and
// there is no internal directory that all those tests can import from.
package promise

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Check compares the lines in offered, which describe what the code supports now, with the stored
// list that has the given name. It fails the test for each stored line that the code no longer
// supports. It also fails the test for each new line that is not stored yet. If update is set,
// Check stores the new lines instead of failing for them.
func Check(t testing.TB, update bool, name string, offered []string) {
	t.Helper()
	offered = slices.Compact(slices.Sorted(slices.Values(offered)))
	if len(offered) == 0 {
		t.Fatalf("%s: nothing is offered; the test does not see the code", name)
	}
	released, since := filepath.Join("testdata", "released", name+".txt"), filepath.Join("testdata", "since", name+".txt")
	old, later := read(t, released), read(t, since)
	for _, list := range []struct {
		file, hint string
		lines      []string
	}{
		{released, "", old},
		{since, "; if it never was on main, take the line out by hand", later},
	} {
		for _, line := range list.lines {
			if _, ok := slices.BinarySearch(offered, line); !ok {
				t.Errorf("%s: %q is gone, and users depend on it: let it go on working, if only beside what takes its place%s", list.file, line, list.hint)
			}
		}
	}
	fresh := slices.DeleteFunc(offered, func(line string) bool { return slices.Contains(old, line) || slices.Contains(later, line) })
	switch {
	case len(fresh) == 0:
	case update:
		write(t, since, append(later, fresh...))
	default:
		t.Errorf("new, and not in %s yet:\n\t%s\nadd what is to stay, and commit the file: go test %s -run '^%s$' -update",
			since, strings.Join(fresh, "\n\t"), here(t), t.Name())
	}
}

// read returns the lines of a list, or none if the file does not exist.
func read(t testing.TB, file string) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

func write(t testing.TB, file string, lines []string) {
	t.Helper()
	slices.Sort(lines)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(strings.Join(slices.Compact(lines), "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

// here returns the path of the test's package, relative to the module root.
func here(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for root := dir; root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			rel, err := filepath.Rel(root, dir)
			if err != nil {
				t.Fatal(err)
			}
			return "./" + filepath.ToSlash(rel)
		}
	}
	return "."
}
