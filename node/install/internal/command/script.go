package command

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/internal/systemd"
)

const (
	// MaxStderr bounds what is kept of a script's complaints.
	MaxStderr = 10 << 10
	// MaxStdout bounds what is read of a script's answer.
	MaxStdout = 64 << 10
	// DefaultScriptTimeout is how long a script may take when nothing says otherwise.
	DefaultScriptTimeout = 5 * time.Minute

	exitLater  = 21
	exitUnsafe = 22
	// waitDelay is how long a killed group's pipes may stay open.
	waitDelay = time.Second
)

// A ScriptError is a script that did not do its work.
type ScriptError struct {
	Name   string // of the script, with its verb or point
	Reason string // "exit status 1", "timed out after 5m0s"
	Stderr string // its last words, at most MaxStderr
	cause  error
}

// Error is "hooks.d/quiesce/10-land: exit status 1: the last line it wrote".
func (e *ScriptError) Error() string {
	text := e.Name + ": " + e.Reason
	if last := outcome.LastLine(e.Stderr); last != "" {
		text += ": " + last
	}
	return text
}

// Unwrap is ErrLater, ErrUnsafe, the context's error, or nil.
func (e *ScriptError) Unwrap() error { return e.cause }

// A call is one run of a script.
type Script struct {
	Name     string // for errors
	Argv     []string
	Dir      string
	Env      []string // beside the environment of this process
	Input    any      // becomes one JSON object on stdin
	Timeout  time.Duration
	Launcher Launcher
	Account  Account
	Quiet    bool // as in job
}

// run executes the call in a process group of its own, which is killed when the
// time is up or ctx ends. It returns what the script wrote to stdout.
func (c *Script) Run(ctx context.Context) ([]byte, error) {
	if c.Timeout <= 0 {
		c.Timeout = DefaultScriptTimeout
	}
	stdin, err := json.Marshal(c.Input)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.Name, err)
	}
	timed, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	stdout, stderr := &Head{Max: MaxStdout}, &Tail{Max: MaxStderr}
	err = Run(timed, c.Launcher, Job{
		Argv: c.Argv, Dir: c.Dir, Env: c.Env, Account: c.Account, Quiet: c.Quiet, Stdin: bytes.NewReader(append(stdin, '\n')), Stdout: stdout, Stderr: stderr,
	})
	if err == nil {
		return stdout.Data, nil
	}
	return nil, c.explain(ctx, timed, err, string(stderr.Data))
}

// explain turns the end of a script into an error that says whose fault it was.
func (c *Script) explain(ctx, timed context.Context, err error, stderr string) error {
	e := &ScriptError{Name: c.Name, Reason: err.Error(), Stderr: stderr}
	switch {
	case ctx.Err() != nil:
		e.Reason, e.cause = "interrupted", ctx.Err()
	case timed.Err() != nil:
		e.Reason = fmt.Sprintf("timed out after %v", c.Timeout)
	case errors.Is(err, systemd.ErrManager): // no fault of the script
		e.cause = errors.Join(outcome.ErrLater, outcome.ErrNotYet)
	case exitCode(err) == exitLater:
		e.Reason, e.cause = "later", outcome.ErrLater
	case exitCode(err) == exitUnsafe:
		e.Reason, e.cause = "unsafe now", outcome.ErrUnsafe
	}
	return e
}

// Tell runs a command in dir as hooks are run, with input as JSON on its standard input and env beside this
// process's. The error is a *ScriptError; it wraps ErrLater if the command asks to be tried again.
func (l Launcher) Tell(ctx context.Context, argv []string, dir string, env []string, input any, timeout time.Duration) error {
	c := Script{Name: argv[0], Argv: argv, Dir: dir, Env: env, Input: input, Timeout: timeout, Launcher: l}
	_, err := c.Run(ctx)
	return err
}
