package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

const starlingModule = "github.com/starling-swarm/starling"

// guideProgram implements the script command "guideprogram DIR OUTPUT". It copies the program of the
// embedding guide into DIR, makes DIR a module of its own, and builds it. If DIR has a main.go, that file gets
// only the guide's function run, and the program may be only 3 MB larger than a plain HTTP client.
func guideProgram(ts *testscript.TestScript, _ bool, args []string) {
	root, err := filepath.Abs("../..")
	ts.Check(err)
	_, source, _ := strings.Cut(ts.ReadFile(filepath.Join(root, "cmd/docs/guides/embedding.md")), "```go\n")
	source, _, _ = strings.Cut(source, "```")
	if lines := strings.Count(source, "\n"); lines > 60 {
		ts.Fatalf("the guide's program has %d lines, the limit is 60", lines)
	}
	own, err := os.ReadFile(filepath.Join(ts.MkAbs(args[0]), "main.go"))
	if err != nil {
		buildModule(ts, root, args[0], args[1], source)
		return
	}
	plain := buildModule(ts, root, args[0], args[1], `package main; import "net/http"; func main() { http.Get("http://localhost") }`)
	added := buildModule(ts, root, args[0], args[1], string(own)+source[strings.Index(source, "func run("):]) - plain
	if ts.Logf("package robot adds %d bytes", added); added >= 3e6 {
		ts.Fatalf("the limit is 3 MB")
	}
}

// buildModule builds source as the main.go of a module in dir, and returns the size of the output.
func buildModule(ts *testscript.TestScript, root, dir, output, source string) int64 {
	read := func(name string) string { return ts.ReadFile(filepath.Join(root, name)) }
	for name, text := range map[string]string{
		"main.go": source, "go.sum": read("go.sum"),
		"go.mod": strings.Replace(read("go.mod"), starlingModule, "example.com/rover", 1) + "require " + starlingModule + " v0.0.0\nreplace " + starlingModule + " => " + root + "\n",
	} {
		ts.Check(os.WriteFile(filepath.Join(ts.MkAbs(dir), name), []byte(text), 0o600))
	}
	if out, err := exec.Command("go", "build", "-C", ts.MkAbs(dir), "-buildvcs=false", "-ldflags=-s", "-o", ts.MkAbs(output)).CombinedOutput(); err != nil {
		ts.Fatalf("build the guide's program: %v\n%s", err, out)
	}
	info, err := os.Stat(ts.MkAbs(output))
	ts.Check(err)
	return info.Size()
}
