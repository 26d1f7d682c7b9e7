package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// guideProgram implements the script command "guideprogram DIR OUTPUT". It copies the program of the
// embedding guide into DIR, makes DIR a module of its own, and builds it.
func guideProgram(ts *testscript.TestScript, _ bool, args []string) {
	const module = "github.com/starling-swarm/starling"
	root, err := filepath.Abs("../..")
	ts.Check(err)
	read := func(name string) string { return ts.ReadFile(filepath.Join(root, name)) }
	_, source, _ := strings.Cut(read("cmd/docs/guides/embedding.md"), "```go\n")
	source, _, _ = strings.Cut(source, "```")
	if lines := strings.Count(source, "\n"); lines > 60 {
		ts.Fatalf("the guide's program has %d lines, the limit is 60", lines)
	}
	for name, text := range map[string]string{
		"main.go": source, "go.sum": read("go.sum"),
		"go.mod": strings.Replace(read("go.mod"), module, "example.com/rover", 1) + "require " + module + " v0.0.0\nreplace " + module + " => " + root + "\n",
	} {
		ts.Check(os.WriteFile(filepath.Join(ts.MkAbs(args[0]), name), []byte(text), 0o600))
	}
	if out, err := exec.Command("go", "build", "-C", ts.MkAbs(args[0]), "-buildvcs=false", "-ldflags=-s", "-o", ts.MkAbs(args[1])).CombinedOutput(); err != nil {
		ts.Fatalf("build the guide's program: %v\n%s", err, out)
	}
}
