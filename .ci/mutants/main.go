// Command mutants shows that each of Starling's promises has a test that fails without its guard. A
// mutant is a small edit that removes one guard. The command builds a test with the edit, through
// an overlay that leaves the source tree unchanged, and requires the test to fail.
//
//	go run ./.ci/mutants            run all mutants
//	go run ./.ci/mutants NAME...    run the mutants with these names, or from these list files
//	go run ./.ci/mutants -check     only check that the list matches the source
//
// The files in the directory list hold the mutants, separated by blank lines:
//
//	# The promise, in one line.
//	name a-unique-name
//	file path/of/guard.go
//	test ./package TestName
//	- text that occurs exactly once in the file
//	+ its replacement
//
// Repeat "-" or "+" for a text of several lines. Without "+", the text is deleted. A line
// "import PATH" adds an import to the file. The test must be part of a plain "go test ./...". Bugs
// that only a whole swarm reveals belong in package planted.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
)

func main() {
	checkOnly := flag.Bool("check", false, "only check that each mutant applies and names an existing test")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Stdout, ".", *checkOnly, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run checks or runs the named mutants of the module in root. Without names, it selects all.
func run(ctx context.Context, out io.Writer, root string, checkOnly bool, names []string) (err error) {
	mutants, err := load(filepath.Join(root, ".ci", "mutants", "list"))
	if err != nil {
		return err
	}
	for _, name := range names {
		if !slices.ContainsFunc(mutants, func(m mutant) bool { return m.matches(name) }) {
			return fmt.Errorf("no mutant or list is named %s", name)
		}
	}
	if len(names) > 0 {
		mutants = slices.DeleteFunc(mutants, func(m mutant) bool { return !slices.ContainsFunc(names, m.matches) })
	}
	for _, m := range mutants {
		if e := m.check(root); e != nil {
			err = errors.Join(err, fmt.Errorf("mutant %s in %s.txt: %w", m.name, m.list, e))
		}
	}
	if err != nil || checkOnly {
		return err
	}
	work, err := os.MkdirTemp("", "mutants.")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	r := runner{root: root, work: work}
	var failed []string
	for _, m := range mutants {
		if err := r.try(ctx, m); ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			failed = append(failed, m.name)
			fmt.Fprintf(out, "FAILED %s (%s): %v\n", m.name, m.promise, err)
		} else {
			fmt.Fprintf(out, "caught %s\n", m.name)
		}
	}
	fmt.Fprintf(out, "%d of %d mutants caught\n", len(mutants)-len(failed), len(mutants))
	if len(failed) > 0 {
		return fmt.Errorf("not caught: %v", failed)
	}
	return nil
}
