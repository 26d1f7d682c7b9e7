package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// stepCannotRun is the exit code of a step that lacks a tool, as in Automake's tests.
	stepCannotRun = 77
	// stopTimeout is how long an interrupted step may clean up before it is killed.
	stopTimeout = 20 * time.Second
)

// A runner runs steps and records their results.
type runner struct {
	tree    *checkout
	machine machine
	record  record

	out      io.Writer
	printing sync.Mutex // held by the step that writes to out, so that outputs do not mix
}

// runAll returns the result of each step. The steps run in order, except that those with a low
// priority form a second queue, which uses the processor while the others wait.
func (r *runner) runAll(ctx context.Context, steps []step) []result {
	results := make([]result, len(steps))
	low := make(chan int, len(steps))
	var wg, printers sync.WaitGroup
	wg.Go(func() {
		for i := range low {
			var output bytes.Buffer
			results[i] = r.run(ctx, steps[i], &output)
			printers.Go(func() { // the next step need not wait for the output
				r.printing.Lock()
				defer r.printing.Unlock()
				fmt.Fprint(r.out, output.String())
			})
		}
	})
	for i, s := range steps {
		if s.lowPriority && len(steps) > 1 {
			low <- i
			continue
		}
		r.printing.Lock()
		results[i] = r.run(ctx, s, r.out)
		r.printing.Unlock()
	}
	close(low)
	wg.Wait()
	printers.Wait()
	return results
}

// run runs one step, and records its result if its inputs are those of a commit.
func (r *runner) run(ctx context.Context, s step, out io.Writer) result {
	res := result{name: s.name, outcome: skipped, commit: none, note: r.machine.lacks(s.needs)}
	if ctx.Err() != nil {
		res.outcome, res.note = interrupted, "not started"
	}
	if res.note != "" {
		return res
	}
	fmt.Fprintf(out, "\n== %s\n", s.name)
	err := r.attempt(ctx, s, out, &res)
	if err != nil {
		res.outcome, res.note = failed, err.Error()
	}
	fmt.Fprintf(out, "== %s: %s after %d s\n", s.name, res.outcome, res.seconds)
	return res
}

// attempt fills in res. It returns the runner's own errors, not the failure of the step.
func (r *runner) attempt(ctx context.Context, s step, out io.Writer, res *result) (err error) {
	if res.commit, err = r.tree.head(); err != nil {
		return err
	}
	before, err := r.tree.changedInputs(s, res.commit)
	if err != nil {
		return err
	}
	if err := r.execute(ctx, s, out, res); err != nil || res.outcome == skipped || res.outcome == interrupted {
		return err
	}
	after, err := r.tree.changedInputs(s, res.commit)
	if err != nil {
		return err
	}
	for _, changed := range [][]string{before, after} {
		if len(changed) > 0 {
			res.note = strings.TrimPrefix(res.note+"; not recorded, because of uncommitted changes: "+firstOf(changed), "; ")
			return nil
		}
	}
	return r.record.update(func(entries map[string]entry) {
		if res.outcome == passed {
			entries[s.name] = entry{commit: res.commit, seconds: res.seconds, failedAt: none}
		} else if last, ok := entries[s.name]; ok {
			last.failedAt = res.commit
			entries[s.name] = last
		}
	})
}

// execute runs the step's script in a process group, which ends with the step.
func (r *runner) execute(ctx context.Context, s step, out io.Writer, res *result) (err error) {
	temp, err := r.machine.tempDir(s.needs)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, removeTree(temp)) }()
	args := []string{"bash", "-c", `source "$0"; source "$1"`, prelude, s.script()}
	if s.lowPriority {
		args = append([]string{"nice", "-n", "19"}, args...)
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = r.tree.root
	cmd.Env = append(cmd.Environ(), "TMPDIR="+temp)
	cmd.Stdout = io.MultiWriter(out, &res.tail)
	cmd.Stderr = cmd.Stdout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = stopTimeout
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}
	waitErr := cmd.Wait()
	res.seconds = int(time.Since(began).Round(time.Second).Seconds())
	switch code := cmd.ProcessState.ExitCode(); {
	case ctx.Err() != nil:
		res.outcome = interrupted
	case code == 0:
		res.outcome = passed
	case code == stepCannotRun:
		res.outcome, res.note = skipped, res.tail.lines(1)
	default:
		res.outcome, res.note = failed, waitErr.Error()
	}
	if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("end the remaining processes: %w", err)
	}
	return nil
}

// removeTree removes a directory, also if it has read-only subdirectories.
func removeTree(dir string) error {
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			err = os.Chmod(path, 0o700)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return errors.Join(err, os.RemoveAll(dir))
}
