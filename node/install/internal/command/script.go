package command

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/internal/machine/systemd"
)

const (
	// MaxStderr is how many bytes at the end of a script's standard error are kept.
	MaxStderr = 10 << 10
	// MaxStdout is how many bytes of a script's standard output are read.
	MaxStdout = 64 << 10
	// DefaultScriptTimeout is how long a script may run unless configured otherwise.
	DefaultScriptTimeout = 5 * time.Minute

	exitLater  = 21
	exitUnsafe = 22
	// waitDelay is how long the pipes of a killed process group may stay open.
	waitDelay = time.Second
)

// A Script is one invocation of a user's script, with JSON input and a timeout.
type Script struct {
	Name     string // used in errors
	Argv     []string
	Dir      string
	Env      []string // added to this process's environment
	Input    any      // written to stdin as JSON
	Timeout  time.Duration
	Launcher Launcher
	Account  Account
	Quiet    bool // see Job.Quiet
}

// Run runs the script and returns its standard output. The script has its own process group, which
// is killed on timeout or when ctx is cancelled.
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

// explain converts a script's failure to a ScriptError that wraps its cause.
func (c *Script) explain(ctx, timed context.Context, err error, stderr string) error {
	e := &installtypes.ScriptError{Name: c.Name, Reason: err.Error(), Stderr: stderr}
	switch {
	case ctx.Err() != nil:
		e.Reason, e.Err = "interrupted", ctx.Err()
	case timed.Err() != nil:
		e.Reason = fmt.Sprintf("timed out after %v", c.Timeout)
	case errors.Is(err, systemd.ErrManager): // not the script's fault
		e.Err = errors.Join(outcome.ErrLater, outcome.ErrNotYet)
	case exitCode(err) == exitLater:
		e.Reason, e.Err = "retry later", outcome.ErrLater
	case exitCode(err) == exitUnsafe:
		e.Reason, e.Err = "unsafe now", outcome.ErrUnsafe
	}
	return e
}

// A Tail is a writer that keeps the last Max bytes.
type Tail struct {
	Max  int
	Data []byte
}

func (t *Tail) Write(p []byte) (int, error) {
	t.Data = append(t.Data, p...)
	if over := len(t.Data) - t.Max; over > 0 {
		t.Data = append(t.Data[:0], t.Data[over:]...)
	}
	return len(p), nil
}

// A Head is a writer that keeps the first Max bytes.
type Head struct {
	Max  int
	Data []byte
}

func (h *Head) Write(p []byte) (int, error) {
	h.Data = append(h.Data, p[:min(len(p), h.Max-len(h.Data))]...)
	return len(p), nil
}
