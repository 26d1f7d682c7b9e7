package install

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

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
	if last := lastLine(e.Stderr); last != "" {
		text += ": " + last
	}
	return text
}

// Unwrap is ErrLater, ErrUnsafe, the context's error, or nil.
func (e *ScriptError) Unwrap() error { return e.cause }

func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// A tail keeps the last max bytes written to it.
type tail struct {
	max  int
	data []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.data = append(t.data, p...)
	if over := len(t.data) - t.max; over > 0 {
		t.data = append(t.data[:0], t.data[over:]...)
	}
	return len(p), nil
}

// A head keeps the first max bytes written to it.
type head struct {
	max  int
	data []byte
}

func (h *head) Write(p []byte) (int, error) {
	h.data = append(h.data, p[:min(len(p), h.max-len(h.data))]...)
	return len(p), nil
}

// A call is one run of a script.
type call struct {
	name    string // for errors
	argv    []string
	dir     string
	env     []string // beside the environment of this process
	input   any      // becomes one JSON object on stdin
	timeout time.Duration
	by      Launcher
	as      account
	quiet   bool // as in job
}

// run executes the call in a process group of its own, which is killed when the
// time is up or ctx ends. It returns what the script wrote to stdout.
func (c *call) run(ctx context.Context) ([]byte, error) {
	if c.timeout <= 0 {
		c.timeout = DefaultScriptTimeout
	}
	stdin, err := json.Marshal(c.input)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.name, err)
	}
	timed, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	stdout, stderr := &head{max: MaxStdout}, &tail{max: MaxStderr}
	err = c.by.run(timed, job{
		argv: c.argv, dir: c.dir, env: c.env, as: c.as, quiet: c.quiet, stdin: bytes.NewReader(append(stdin, '\n')), stdout: stdout, stderr: stderr,
	})
	if err == nil {
		return stdout.data, nil
	}
	return nil, c.explain(ctx, timed, err, string(stderr.data))
}

// explain turns the end of a script into an error that says whose fault it was.
func (c *call) explain(ctx, timed context.Context, err error, stderr string) error {
	e := &ScriptError{Name: c.name, Reason: err.Error(), Stderr: stderr}
	switch {
	case ctx.Err() != nil:
		e.Reason, e.cause = "interrupted", ctx.Err()
	case timed.Err() != nil:
		e.Reason = fmt.Sprintf("timed out after %v", c.timeout)
	case errors.Is(err, systemd.ErrManager): // no fault of the script
		e.cause = errors.Join(ErrLater, errNotYet)
	case exitCode(err) == exitLater:
		e.Reason, e.cause = "later", ErrLater
	case exitCode(err) == exitUnsafe:
		e.Reason, e.cause = "unsafe now", ErrUnsafe
	}
	return e
}
