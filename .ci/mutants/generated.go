package main

import (
	"context"
	"errors"
	"fmt"
	"go/build"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	packageList = ".ci/mutants/packages.txt"
	// baselineTimeout limits the run of a package's tests without a mutant.
	baselineTimeout = 20 * time.Minute
	// maxTestKiB limits the memory of a test, because a mutant may allocate without end.
	maxTestKiB = 6 << 20
)

var errTooManySurvive = errors.New("too many mutants survive; add tests for the survivors that could harm a user")

// A verdict is the result of one generated mutant.
type verdict string

const (
	caught    verdict = "caught"
	hung      verdict = "hung"      // "go test" would fail with a timeout, so it counts as caught
	survived  verdict = "SURVIVED"  // the tests pass, although the mutant has changed a value
	unreached verdict = "UNREACHED" // it survives, because it changes no value in any test
)

func (v verdict) survives() bool { return v == survived || v == unreached }

// A sampler runs generated mutants against the tests of their own packages.
type sampler struct {
	size       int
	seed       uint64
	only       *regexp.Regexp // selects mutants by their description, after the sample is drawn
	tests      string         // the value of "go test -run"; empty runs all tests
	maxPercent float64
	// patience is added to three times the duration of the unmodified tests, as a mutant's time limit.
	patience time.Duration
}

// run draws the sample from the packages, or else from those of packageList, and prints the verdicts.
func (s sampler) run(ctx context.Context, out io.Writer, root string, packages []string) (err error) {
	all, err := population(root, packages)
	if err != nil {
		return err
	}
	chosen := slices.DeleteFunc(sample(all, s.size, s.seed), func(c condition) bool { return !s.only.MatchString(c.String()) })
	if len(chosen) == 0 {
		return errors.New("no mutant is selected")
	}
	fmt.Fprintf(out, "%d of %d possible mutants, with seed %d\n", len(chosen), len(all), s.seed)
	work, err := os.MkdirTemp("", "m.")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	if err := copySources(root, filepath.Join(work, "tree")); err != nil {
		return err
	}
	total, survivors := map[string]int{}, map[string]int{}
	for rest := chosen; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].pkg() == rest[0].pkg() {
			n++
		}
		err := s.tryPackage(ctx, runner{root: root, work: work}, rest[:n], func(c condition, v verdict) {
			fmt.Fprintf(out, "%-9s %s\n", v, c)
			for _, kind := range []string{c.kind, "all"} {
				total[kind]++
				if v.survives() {
					survivors[kind]++
				}
			}
		})
		if err != nil {
			return fmt.Errorf("%s: %w", rest[0].pkg(), err)
		}
		rest = rest[n:]
	}
	percent := func(kind string) float64 { return 100 * float64(survivors[kind]) / float64(max(1, total[kind])) }
	for _, kind := range []string{kindBranch, kindOperand, kindErrorCheck, "all"} {
		fmt.Fprintf(out, "%-11s %4d of %4d survive (%.0f %%)\n", kind, survivors[kind], total[kind], percent(kind))
	}
	if percent("all") > s.maxPercent {
		return fmt.Errorf("the limit is %.0f %%: %w", s.maxPercent, errTooManySurvive)
	}
	return nil
}

// population returns all conditions of the packages, grouped by package.
func population(root string, packages []string) (all []condition, err error) {
	if len(packages) == 0 {
		text, err := os.ReadFile(filepath.Join(root, packageList))
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			name, _, _ := strings.Cut(line, "#")
			packages = append(packages, strings.Fields(name)...)
		}
	}
	for _, pkg := range packages {
		found, err := findConditions(root, path.Clean(pkg))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", pkg, err)
		}
		all = append(all, found...)
	}
	return all, nil
}

// copySources copies the module's files without its history. The tests run in the copy, because a
// mutant may create or delete files in its working directory.
func copySources(root, to string) error {
	source := os.DirFS(root)
	return fs.WalkDir(source, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == ".git" || d.Name() == "node_modules"):
			return fs.SkipDir
		case d.IsDir():
			return os.Mkdir(filepath.Join(to, name), 0o755)
		}
		data, err := fs.ReadFile(source, name)
		return errors.Join(err, os.WriteFile(filepath.Join(to, name), data, 0o755))
	})
}

// tryPackage reports the verdict on each of the mutants, which belong to one package.
func (s sampler) tryPackage(ctx context.Context, r runner, list []condition, report func(condition, verdict)) error {
	pkg := list[0].pkg()
	if tested, err := buildInstrumented(ctx, r, list); err != nil {
		return err
	} else if !tested {
		for _, c := range list {
			report(c, unreached)
		}
		return nil
	}
	log := filepath.Join(r.work, "reached")
	if err := os.WriteFile(log, nil, 0o600); err != nil {
		return err
	}
	began := time.Now()
	if v, output, err := s.runInstrumented(ctx, r, pkg, baselineTimeout, "MUTANTS_REACHED="+log); err != nil {
		return err
	} else if v != survived {
		return fmt.Errorf("%w:\n%s", errFails, output)
	}
	limit := 3*time.Since(began) + s.patience
	text, err := os.ReadFile(log)
	if err != nil {
		return err
	}
	reached := strings.Fields(string(text))
	for i, c := range list {
		v := unreached
		if slices.Contains(reached, strconv.Itoa(i)) {
			if v, _, err = s.runInstrumented(ctx, r, pkg, limit, "MUTANT="+strconv.Itoa(i+1)); err != nil {
				return err
			}
		}
		report(c, v)
	}
	return nil
}

// buildInstrumented builds the tests of a package with all its mutants, unless it has no tests.
func buildInstrumented(ctx context.Context, r runner, list []condition) (tested bool, err error) {
	pkg := list[0].pkg()
	p, err := build.ImportDir(filepath.Join(r.root, pkg), 0)
	if err != nil || len(p.TestGoFiles)+len(p.XTestGoFiles) == 0 {
		return false, err
	}
	files := map[string][]byte{path.Join(pkg, "generated_mutants.go"): fmt.Appendf(nil, switchSource, p.Name, len(list))}
	for _, c := range list {
		if files[c.file] == nil {
			source, err := os.ReadFile(filepath.Join(r.root, c.file))
			if err != nil {
				return false, err
			}
			files[c.file] = instrument(c.file, source, list)
		}
	}
	overlay, err := writeOverlay(r.root, r.work, files, map[string]string{})
	if err != nil {
		return false, err
	}
	return true, r.build(ctx, "instrumented.test", "-overlay", overlay, "./"+pkg)
}

// runInstrumented runs the package's tests as a plain "go test" does, with one more variable. They
// get a process group and a temporary directory of their own, because a mutant may fail to clean up.
func (s sampler) runInstrumented(ctx context.Context, r runner, pkg string, limit time.Duration, variable string) (v verdict, output []byte, err error) {
	temp, err := os.MkdirTemp(r.work, "")
	if err != nil {
		return "", nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	cmd := exec.CommandContext(limited, "sh", "-c", fmt.Sprintf(`ulimit -d %d; exec "$0" "$@"`, maxTestKiB),
		filepath.Join(r.work, "instrumented.test"), "-test.failfast", "-test.run="+s.tests)
	cmd.Dir, cmd.WaitDelay = filepath.Join(r.work, "tree", pkg), time.Second
	cmd.Env = append(cmd.Environ(), "STARLING_SLOW=0", "STARLING_LONG=", "TMPDIR="+temp, variable)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	output, err = cmd.CombinedOutput()
	_, exited := errors.AsType[*exec.ExitError](err)
	switch {
	case ctx.Err() != nil:
		return "", nil, ctx.Err()
	case err == nil:
		return survived, output, nil
	case limited.Err() != nil:
		return hung, output, nil
	case exited:
		return caught, output, nil
	}
	return "", nil, err
}
