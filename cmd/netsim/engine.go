package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// An engine runs each scenario in a child process, because virtual time and the deterministic
// runtime apply to a whole process. Each child needs one core.
type engine struct {
	program string
	held    *os.File // the open executable; nil if it is run by its path
	inexact error    // why runs will not replay exactly; nil if they will
	slots   chan struct{}
	env     []string // additional environment of each child
}

// makeEngine is newEngine. Tests that do not need exact replay substitute a faster function.
var makeEngine = newEngine

// newEngine rebuilds this program with the deterministic runtime if its sources are available, and
// otherwise uses the running executable. If parallel is 0, the engine runs one child per core.
func newEngine(ctx context.Context, parallel int) (*engine, error) {
	const pkg = "github.com/starling-swarm/starling/cmd/netsim"
	dir, err := exec.CommandContext(ctx, "go", "list", "-f", "{{.Dir}}", pkg).Output()
	if info, ok := debug.ReadBuildInfo(); err != nil && ok && info.Main.Sum != "" { // "go install" leaves the sources in the module cache
		list := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", info.Main.Path+"@"+info.Main.Version)
		list.Env = append(os.Environ(), "GOPROXY=off", "GONOPROXY=none")
		dir, err = list.Output()
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil || len(bytes.TrimSpace(dir)) == 0 {
		return plainEngine(parallel, errors.New("the netsim sources were not found; for exact replay, install Go and run netsim inside a clone of the repository"))
	}
	e := &engine{slots: slots(parallel)}
	defer reportBuildProgress(os.Stderr)()
	err = withBuildLock(ctx, func() error {
		built, err := exact.Build(ctx, exact.Source{Package: pkg, Dir: strings.TrimSpace(string(dir))}, "")
		if err != nil {
			return err
		}
		e.program, e.inexact = built.Path, built.Why
		return e.pinExecutable()
	})
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("rebuild netsim for exact replay in the user's cache directory: %w", err)
	}
	return e, nil
}

// buildProgressInterval is how often a slow build prints a message. The first build is slow because
// it compiles the standard library.
const buildProgressInterval = 15 * time.Second

// reportBuildProgress periodically prints a message to w until done is called.
func reportBuildProgress(w io.Writer) (done func()) {
	ctx, done := context.WithCancel(context.Background())
	go func() {
		for took := buildProgressInterval; async.Sleep(ctx, buildProgressInterval); took += buildProgressInterval {
			fmt.Fprintf(w, "building netsim for exact replay; the first build takes several minutes (%s elapsed)\n", took)
		}
	}()
	return done
}

// withBuildLock calls build while holding a per-user file lock. Concurrent builds would write the
// same executable, and an executable cannot be run while it is being written.
func withBuildLock(ctx context.Context, build func() error) error {
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	dir := filepath.Join(cache, "starling", "netsim")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	l := flock.New(filepath.Join(dir, "build.lock"))
	const pace = 50 * time.Millisecond
	if _, err := l.TryLockContext(ctx, pace); err != nil {
		return err
	}
	return errors.Join(build(), l.Close())
}

// pinExecutable opens the executable so that later runs use the same file. A sweep takes hours, and
// another netsim may rebuild the executable from changed sources in the meantime.
func (e *engine) pinExecutable() (err error) {
	if runtime.GOOS != "linux" {
		return nil
	}
	if e.held, err = os.Open(e.program); err != nil {
		return err
	}
	// /proc/self would not work: between fork and exec, the child renumbers its descriptors and may
	// overwrite this one.
	e.program = fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), e.held.Fd())
	return nil
}

// plainEngine returns an engine that uses the running executable, without exact replay.
func plainEngine(parallel int, why error) (*engine, error) {
	program, err := os.Executable()
	return &engine{program: program, inexact: why, slots: slots(parallel)}, err
}

func slots(parallel int) chan struct{} {
	if parallel <= 0 {
		parallel = runtime.NumCPU()
	}
	return make(chan struct{}, parallel)
}

// runOptions configures one run.
type runOptions struct {
	seed                uint64
	trace, log, profile string     // output paths; empty disables the output
	plan                []byte     // a signed plan to rehearse, or nil
	record              *recording // nil disables recording
	onNote              func(netsim.Note)
	onProgress          func(netsim.Beat)
	budget              time.Duration // wall-clock limit; zero means none
}

// A crashError is a run that produced no report because the simulation, or a node in it, crashed.
type crashError struct {
	what   string
	stderr string
}

func (f *crashError) Error() string {
	first, _, _ := strings.Cut(strings.TrimSpace(f.stderr), "\n")
	return f.what + ": " + first
}

// shownStderr limits the lines of a crashed run's standard error that are printed.
const shownStderr = 60

// stderrExcerpt returns the first lines of the run's standard error, each preceded by a newline. If
// there is only one line, it returns "", because the Error method already includes that line.
func (f *crashError) stderrExcerpt() string {
	lines := strings.Split(strings.TrimSpace(f.stderr), "\n")
	if len(lines) == 1 {
		return ""
	}
	if n := len(lines); n > shownStderr {
		lines = append(lines[:shownStderr:shownStderr], fmt.Sprintf("… and %d more lines; to save the full output, use netsim sweep --save", n-shownStderr))
	}
	return "\n" + strings.Join(lines, "\n")
}

// run runs s once in a child process.
func (e *engine) run(ctx context.Context, s source, o runOptions) (*netsim.Report, error) {
	select {
	case e.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-e.slots }()
	if o.budget > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.budget)
		defer cancel()
	}
	dir, remove, err := tempDir()
	if err != nil {
		return nil, err
	}
	defer remove()
	if err := s.copyTraces(filepath.Join(dir, tracesDir)); err != nil {
		return nil, err
	}
	if o.plan != nil {
		if err := os.WriteFile(filepath.Join(dir, planFile), o.plan, 0o644); err != nil {
			return nil, err
		}
	}
	if err := os.WriteFile(filepath.Join(dir, expectFile), s.Print(), 0o644); err != nil {
		return nil, err
	}
	played := s.Clone()
	played.Expect = scenario.Expect{Safety: []string{"all"}}
	args, err := childArgs(o)
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, e.program, args...)
	cmd.Args[0] = "netsim" // the length must not depend on the executable's path
	var stderr bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.Stdin = dir, append(exact.Env(o.seed), e.env...), &stderr, bytes.NewReader(played.Print())
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if o.record != nil {
		wait, err := o.record.attach(cmd)
		if err != nil {
			return nil, err
		}
		defer wait()
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	report, read := readMessages(out, o)
	err = cmd.Wait()
	if ctx.Err() != nil {
		return nil, fmt.Errorf("run of seed %d: %w", o.seed, context.Cause(ctx))
	}
	if err != nil || report == nil || !report.OK() {
		if full := checkDiskSpace(dir); full != nil {
			return nil, fmt.Errorf("run of seed %d: %w", o.seed, full)
		}
	}
	switch {
	case err != nil:
		return nil, &crashError{fmt.Sprintf("seed %d: %v", o.seed, err), stderr.String()}
	case read != nil || report == nil:
		return nil, &crashError{fmt.Sprintf("seed %d: the simulation's output is incomplete: %v", o.seed, read), stderr.String()}
	}
	report.Wall = time.Since(began).Seconds()
	if u, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		report.Memory = int64(u.Maxrss) << 10
		report.CPU = (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	}
	return report, nil
}

func childArgs(o runOptions) ([]string, error) {
	args := []string{childName, "--seed", strconv.FormatUint(o.seed, 10)}
	for _, f := range []struct{ flag, path string }{{"--trace", o.trace}, {"--log", o.log}, {"--profile", o.profile}} {
		if f.path == "" {
			continue
		}
		path, err := filepath.Abs(f.path)
		if err != nil {
			return nil, err
		}
		args = append(args, f.flag, path)
	}
	if o.record != nil {
		args = append(args, "--record")
	}
	return args, nil
}

// readMessages reads a child's output, passes events and progress to the callbacks in o, and
// returns the report.
func readMessages(out io.Reader, o runOptions) (*netsim.Report, error) {
	d := json.NewDecoder(out)
	for {
		var l childMessage
		if err := d.Decode(&l); err != nil {
			_, _ = io.Copy(io.Discard, out) // drain the pipe so that the child can exit
			if errors.Is(err, io.EOF) {
				return nil, nil
			}
			return nil, err
		}
		switch {
		case l.Note != nil && o.onNote != nil:
			o.onNote(*l.Note)
		case l.Beat != nil && o.onProgress != nil:
			o.onProgress(*l.Beat)
		case l.Report != nil:
			return l.Report, nil
		}
	}
}
