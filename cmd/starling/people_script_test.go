package main

import (
	"regexp"

	"github.com/rogpeppe/go-internal/testscript"
)

// keep is `keep NAME REGEXP`: it puts what the last command has printed of it into a variable, as a person
// copies a line.
func keep(ts *testscript.TestScript, _ bool, args []string) {
	found := regexp.MustCompile(args[1]).FindString(ts.ReadFile("stdout"))
	if found == "" {
		ts.Fatalf("no %s was printed", args[1])
	}
	ts.Setenv(args[0], found)
}
