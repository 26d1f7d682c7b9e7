package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestMovedTypesAreStillCompared(t *testing.T) {
	module := func(public, internal string) string {
		dir := t.TempDir()
		err := os.CopyFS(dir, fstest.MapFS{
			"go.mod":          {Data: []byte("module example.com/m\ngo 1.26\n")},
			"p/p.go":          {Data: []byte("package p\n" + public)},
			"a/a.go":          {Data: []byte("package a\nimport \"example.com/m/p\"\ntype T = p.T\nfunc Get() *p.T { return nil }")},
			"internal/i/i.go": {Data: []byte("package i\n" + internal)},
		})
		if err != nil {
			t.Fatal(err)
		}
		return dir
	}
	released := module("type T struct{ A int }\nfunc (T) M() {}", "")
	for moved, want := range map[string]string{
		"type Moved struct{ A, B int }\nfunc (Moved) M() {}": "",
		"type Moved struct{ B int }\nfunc (Moved) M() {}":    "T.A: removed",
		"type Moved struct{ A string }\nfunc (Moved) M() {}": "T.A: changed from int to string",
		"type Moved struct{ A int }":                         "T.M: removed",
	} {
		changes, err := incompatibleChanges(released, module("import \"example.com/m/internal/i\"\ntype T = i.Moved", moved))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(changes, "\n"); !strings.HasSuffix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", moved, got, want)
		}
	}
}
