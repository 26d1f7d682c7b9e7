package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestMovedTypesAreStillCompared(t *testing.T) {
	module := func(public, to, moved string) string {
		dir := t.TempDir()
		err := os.CopyFS(dir, fstest.MapFS{
			"go.mod":     {Data: []byte("module example.com/m\ngo 1.26\n")},
			"p/p.go":     {Data: []byte("package p\n" + public)},
			"a/a.go":     {Data: []byte("package a\nimport \"example.com/m/p\"\ntype T = p.T\nfunc Get() *p.T { return nil }")},
			to + "/i.go": {Data: []byte("package i\n" + moved)},
		})
		if err != nil {
			t.Fatal(err)
		}
		return dir
	}
	released := module("type T struct{ A int }\nfunc (T) M() {}", "internal/i", "")
	for moved, want := range map[string]string{
		"type Moved struct{ A, B int }\nfunc (Moved) M() {}": "",
		"type Moved struct{ B int }\nfunc (Moved) M() {}":    "T.A: removed",
		"type Moved struct{ A string }\nfunc (Moved) M() {}": "T.A: changed from int to string",
		"type Moved struct{ A int }":                         "T.M: removed",
	} {
		for _, to := range []string{"internal/i", "i"} {
			changes, err := incompatibleChanges(released, module("import \"example.com/m/"+to+"\"\ntype T = i.Moved", to, moved))
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(changes, "\n"); !strings.HasSuffix(got, want) || (got == "") != (want == "") {
				t.Errorf("%q in %s: got %q, want %q", moved, to, got, want)
			}
		}
	}
}
