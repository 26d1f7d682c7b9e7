// Command mutants shows that each of Starling's promises has a test that fails without its guard. A
// mutant is a small edit that removes one guard. The command builds a test with the edit, through
// an overlay that leaves the source tree unchanged, and requires the test to fail.
//
//	go run ./.ci/mutants            run all mutants
//	go run ./.ci/mutants NAME...    run the mutants with these names, or from these list files
//	go run ./.ci/mutants -check     only check that the lists match the source, and would compile
//	go run ./.ci/mutants -sample N  run N generated mutants; see below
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
//
// The lists prove only the guards that someone has listed. With -sample, the command draws mutants
// from all conditions of the packages in packages.txt, or of those that the arguments name. Each
// mutant disables one "if", one "case", or one operand of && or ||. It survives if a plain "go test"
// of its own package passes; tests of other packages do not count. To try all conditions of one file:
//
//	go run ./.ci/mutants -sample 10000 -only /reserve.go: artifacts/durable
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
	"regexp"
	"slices"
	"syscall"
	"time"
)

func main() {
	checkOnly := flag.Bool("check", false, "only check that each mutant and planted bug applies, and that the tests exist")
	program := flag.String("plant", "", "build the simulator with the planted bugs, and write it to this `file`")
	s := sampler{only: regexp.MustCompile(""), patience: 30 * time.Second}
	flag.IntVar(&s.size, "sample", 0, "run this `number` of generated mutants")
	flag.Uint64Var(&s.seed, "seed", 1, "with -sample: the random seed")
	flag.Float64Var(&s.maxPercent, "max", 100, "with -sample: fail if more than this `percentage` survives")
	flag.TextVar(s.only, "only", s.only, "with -sample: run only the mutants whose description matches this `regexp`")
	flag.StringVar(&s.tests, "run", "", "with -sample: run only the tests that match this `regexp`")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	switch {
	case *program != "":
		err = buildPlanted(ctx, ".", *program)
	case *checkOnly:
		err = checkAll(ctx, ".", bugNames())
	case s.size > 0:
		err = s.run(ctx, os.Stdout, ".", flag.Args())
	default:
		err = run(ctx, os.Stdout, ".", false, flag.Args())
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// checkAll verifies the lists of the module in root, without running a test.
func checkAll(ctx context.Context, root string, bugs []string) error {
	_, err := population(root, nil)
	if err := errors.Join(err, run(ctx, io.Discard, root, true, nil), checkPlanted(root, bugs)); err != nil {
		return err
	}
	mutants, err1 := load(filepath.Join(root, listDir))
	files, err2 := plant(root, bugs)
	return errors.Join(err1, err2, checkTypes(ctx, root, mutants, files))
}

// run checks or runs the named mutants of the module in root. Without names, it selects all.
func run(ctx context.Context, out io.Writer, root string, checkOnly bool, names []string) (err error) {
	mutants, err := load(filepath.Join(root, listDir))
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
