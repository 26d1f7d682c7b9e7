package main

import (
	"regexp"

	"github.com/rogpeppe/go-internal/testscript"
)

// keep implements the script command "keep NAME REGEXP". It stores the first match in the last
// command's output in the variable NAME.
func keep(ts *testscript.TestScript, _ bool, args []string) {
	found := regexp.MustCompile(args[1]).FindString(ts.ReadFile("stdout"))
	if found == "" {
		ts.Fatalf("no %s was printed", args[1])
	}
	ts.Setenv(args[0], found)
}
