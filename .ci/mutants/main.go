// Command mutants shows that each of Starling's promises has a test that fails without its guard. A
// mutant is a small edit that removes one guard. The command builds a test with the edit, through
// an overlay that leaves the source tree unchanged, and requires the test to fail.
//
//	go run ./.ci/mutants            run all mutants
//	go run ./.ci/mutants NAME...    run the mutants with these names, or from these list files
//	go run ./.ci/mutants -check     only check that the lists match the source
//	go run ./.ci/mutants -plant OUT build the simulator with the planted bugs, as the program OUT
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
// "import PATH" adds an import to the file. The test must be part of a plain "go test ./...".
//
// A bug that only a whole swarm reveals belongs in planted.txt and in planted.Bugs. That list has
// the same format without the lines "#" and "test". A bug may have several entries, and an entry may
// name several bugs. All entries are applied together, so that one build serves all bugs. Each
// replacement therefore guards its bug with planted.Is, whose import is added automatically.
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
	checkOnly := flag.Bool("check", false, "only check that each mutant and planted bug applies, and that the tests exist")
	program := flag.String("plant", "", "build the simulator with the planted bugs, and write it to this `file`")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	switch {
	case *program != "":
		err = buildPlanted(ctx, ".", *program)
	case *checkOnly:
		err = errors.Join(run(ctx, os.Stdout, ".", true, flag.Args()), checkPlanted(".", bugNames()))
	default:
		err = run(ctx, os.Stdout, ".", false, flag.Args())
	}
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
