// Command runner runs the steps of .ci/run and .ci/long. Start it through one of those scripts:
//
//	bash .ci/run                 run the steps that every change must pass
//	bash .ci/long                run the long steps
//	bash .ci/run STEP...         run these steps; either script accepts any step
//	bash .ci/long --list         print the names of the script's steps
//	bash .ci/long --stale        list the steps whose inputs have changed since their last pass
//	bash .ci/long --record FILE  use the record of another checkout
//
// It continues after a failure, and ends with a table. The exit code is 1 if a step has failed or was
// interrupted, or if --stale has listed one. It is 2 for invalid arguments, steps or records, and 3 if a
// step that was requested by name cannot run on this machine.
//
// A step is a bash script in .ci/steps, and is named in run.list or long.list there. It runs in the
// root of the checkout, after .ci/prelude, with a temporary directory of its own. It calls the
// prelude's cannot_run if it cannot run on this machine. Its first comment has these keys:
//
//	# builds: ./cmd/netsim    Go packages that it builds, with their imports
//	# tests: ./node ./gossip  the same, and also their tests and test data
//	# paths: cmd/package      other files and directories that it reads
//	# needs: root cores=4     also memory=GiB, and disk: temporary files that are not in RAM
//	# priority: low           it only computes, so it runs while the following steps wait
//
// A step needs one of the first three keys. They name its inputs. The script itself, the files in .ci
// that it names, the prelude, go.mod and go.sum are inputs too.
//
// The file .ci/passed.txt records the commit and the duration of each step's last pass. A run counts
// only if the inputs had no uncommitted changes.
//
// The runner imports only the standard library, so that it works if Starling does not compile.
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

const (
	exitFailed  = 1
	exitUsage   = 2
	exitSkipped = 3
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	code, err := run(ctx, os.Stdout, ".", thisMachine(), os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
	}
	os.Exit(code)
}

// run executes a command line in the checkout at root, and returns the exit code.
func run(ctx context.Context, out io.Writer, root string, m machine, args []string) (code int, err error) {
	flags := flag.NewFlagSet("runner", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.Usage = func() {
		fmt.Fprint(out, "usage: bash .ci/run|.ci/long [FLAG...] [STEP...]\n\n\"go doc ./.ci/runner\" describes the steps and the exit codes.\n\n")
		flags.PrintDefaults()
	}
	suite := flags.String("suite", "run", "the `name` of the list whose steps run by default; .ci/long sets it")
	list := flags.Bool("list", false, "print the names of the steps")
	stale := flags.Bool("stale", false, "list the steps whose inputs have changed since their last pass")
	recordPath := flags.String("record", filepath.Join(root, recordFile), "the `file` that records the passes, relative to the checkout's root")
	if err := flags.Parse(args); errors.Is(err, flag.ErrHelp) {
		return 0, nil
	} else if err != nil {
		return exitUsage, nil // the flag package has printed it
	}
	all, err := loadSteps(root)
	if err != nil {
		return exitUsage, err
	}
	names := flags.Args()
	steps, err := selectSteps(all, names)
	if err != nil {
		return exitUsage, err
	}
	if len(names) == 0 && !*stale {
		steps = slices.DeleteFunc(steps, func(s step) bool { return s.suite != *suite })
	}
	if *list && !*stale {
		for _, s := range steps {
			fmt.Fprintln(out, s.name)
		}
		return 0, nil
	}
	tree, err := openCheckout(root)
	if err != nil {
		return exitUsage, err
	}
	passes := record{path: *recordPath}
	entries, err := passes.read() // before any step, because a run of hours could not be recorded
	if err != nil {
		return exitUsage, err
	}
	if *stale {
		found, err := findStale(tree, entries, steps)
		if err != nil {
			return exitUsage, err
		}
		if err := printStale(out, found, m, *list); err != nil || len(found) > 0 {
			return exitFailed, err
		}
		return 0, nil
	}
	r := runner{tree: tree, machine: m, record: passes, out: out}
	results := r.runAll(ctx, steps)
	return exitCode(results, len(names) > 0), printResults(out, results)
}

// exitCode returns the exit code for the results. A list of steps may skip some of them, but a step
// that was requested by name must run.
func exitCode(results []result, named bool) (code int) {
	for _, r := range results {
		switch {
		case r.outcome == failed || r.outcome == interrupted:
			return exitFailed
		case r.outcome == skipped && named:
			code = exitSkipped
		}
	}
	return code
}
