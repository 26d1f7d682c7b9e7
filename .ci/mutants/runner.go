package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// testTimeout limits one run of a test. A test that hangs has not caught its mutant.
const testTimeout = 3 * time.Minute

var (
	errBuild    = errors.New("the test does not compile")
	errSkipped  = errors.New("the test was skipped, or did not run")
	errFails    = errors.New("the test fails without the mutant")
	errSurvived = errors.New("the test passes without the guard")
)

// A runner builds and runs the tests of the module in root. It keeps its files in work.
type runner struct {
	root, work string
	built      string          // the package whose unmodified test binary is in work
	passing    map[string]bool // the tests of that package that pass
}

// try returns nil if the mutant's test passes with the guard and fails without it.
func (r *runner) try(ctx context.Context, m mutant) error {
	if err := r.baseline(ctx, m); err != nil {
		return err
	}
	source, err := m.apply(r.root)
	if err != nil {
		return err
	}
	overlay, err := writeOverlay(r.root, r.work, map[string][]byte{m.file: source}, map[string]string{})
	if err != nil {
		return err
	}
	if err := r.build(ctx, "mutant.test", "-overlay", overlay, m.pkg); err != nil {
		return err
	}
	passed, _, err := r.test(ctx, "mutant.test", m)
	if passed {
		return errSurvived
	}
	return err
}

// baseline returns nil if the mutant's test passes on the unmodified source.
func (r *runner) baseline(ctx context.Context, m mutant) error {
	if r.built != m.pkg {
		r.built, r.passing = "", map[string]bool{}
		if err := r.build(ctx, "plain.test", m.pkg); err != nil {
			return err
		}
		r.built = m.pkg
	}
	if r.passing[m.test] {
		return nil
	}
	passed, output, err := r.test(ctx, "plain.test", m)
	if err == nil && !passed {
		err = fmt.Errorf("%w:\n%s", errFails, output)
	}
	r.passing[m.test] = passed
	return err
}

func (r *runner) build(ctx context.Context, binary string, args ...string) error {
	args = append([]string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-o", filepath.Join(r.work, binary)}, args...)
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = r.root
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %w:\n%s", errBuild, err, output)
	}
	return nil
}

// test runs the mutant's test. It returns an error unless the test has either passed or failed.
func (r *runner) test(ctx context.Context, binary string, m mutant) (passed bool, output string, err error) {
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(m.test), "/", "$/^") + "$"
	cmd := exec.CommandContext(ctx, filepath.Join(r.work, binary), "-test.v", "-test.failfast", "-test.run", pattern)
	cmd.Dir, cmd.WaitDelay = filepath.Join(r.root, m.pkg), time.Second
	cmd.Env = append(cmd.Environ(), "STARLING_SLOW=0", "STARLING_LONG=")
	data, err := cmd.CombinedOutput()
	output = string(data)
	var exit *exec.ExitError
	switch {
	case err == nil && strings.Contains(output, "--- PASS: "+m.test+" ("):
		return true, output, nil
	case err != nil && !(errors.As(err, &exit) && exit.Exited()):
		return false, output, fmt.Errorf("the test did not finish: %w", errors.Join(ctx.Err(), err))
	case err == nil || !strings.Contains(output, "=== RUN   "+m.test+"\n"):
		return false, output, fmt.Errorf("%w:\n%s", errSkipped, output)
	}
	return false, output, nil
}
