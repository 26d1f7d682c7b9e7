// Package probe checks the health of a payload. Its Monitor runs probes and combines their results.
package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
)

// ErrFailNow is wrapped by a probe error that fails the payload immediately, without waiting for
// Watch.FailAfter consecutive failures. A crash loop is an example.
var ErrFailNow = errors.New("fatal error")

// NoProxy holds the environment entries that keep a probe's command, such as curl, from using a
// proxy. A proxy cannot reach the robot's local addresses, and may respond in the payload's place.
var NoProxy = []string{"http_proxy=", "HTTP_PROXY=", "https_proxy=", "HTTPS_PROXY=", "all_proxy=", "ALL_PROXY="}

func setDefaults(w *installtypes.Watch) error {
	if w.Name == "" || w.Prober == nil || w.Every < 0 || w.Timeout < 0 || w.FailAfter < 0 || w.StartAfter < 0 {
		return fmt.Errorf("install: probe %q: Name and Prober are required, and no duration or count may be negative", w.Name)
	}
	w.Every = cmp.Or(w.Every, installtypes.DefaultProbeEvery)
	w.Timeout = cmp.Or(w.Timeout, installtypes.DefaultProbeTimeout)
	w.FailAfter = cmp.Or(w.FailAfter, installtypes.DefaultFailAfter)
	return nil
}

// check runs the probe once, with the timeout.
func check(ctx context.Context, w *installtypes.Watch) error {
	timed, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	err := w.Prober.Probe(timed)
	if err != nil && timed.Err() != nil && ctx.Err() == nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("timed out after %v", w.Timeout)
	}
	return err
}

// Failing returns a watch that always fails with err. It replaces probes that could not be loaded,
// so that the payload does not pass as healthy.
func Failing(err error) []installtypes.Watch {
	return []installtypes.Watch{{Name: "settings", Prober: Func(func(context.Context) error { return err })}}
}

type Func func(context.Context) error

// Probe calls f.
func (f Func) Probe(ctx context.Context) error { return f(ctx) }

// A ContainerProbe runs a command inside a container. Exit code 0 means healthy.
type ContainerProbe struct {
	Launcher command.Launcher
	Argv     []string // the engine's "exec" command line
}

// Probe runs the command. The error includes its last line of output, from stdout or stderr.
func (c ContainerProbe) Probe(ctx context.Context) error {
	out := &command.Tail{Max: command.MaxStderr}
	return c.run(ctx, out, out)
}

// run runs the command. Its error includes the last line of stderr.
func (c ContainerProbe) run(ctx context.Context, stdout io.Writer, stderr *command.Tail) error {
	err := command.Run(ctx, c.Launcher, command.Job{Argv: c.Argv, Quiet: true, Stdout: stdout, Stderr: stderr})
	if last := outcome.Printable(outcome.LastLine(string(stderr.Data))); err != nil && last != "" {
		return fmt.Errorf("%w: %s", err, last)
	}
	return err
}

// Read runs the command as a metric source.
func (c ContainerProbe) Read(ctx context.Context) ([]byte, time.Time, error) {
	out := &command.Head{Max: command.MaxStdout}
	err := c.run(ctx, out, &command.Tail{Max: command.MaxStderr})
	return CheckComplete(out.Data, command.MaxStdout, err)
}

// CheckComplete returns data, the output of a metric source. If the output has reached limit bytes,
// it may have been truncated, so CheckComplete also returns an error.
func CheckComplete(data []byte, limit int, err error) ([]byte, time.Time, error) {
	if err == nil && len(data) >= limit {
		err = fmt.Errorf("the output is too large: it must be less than %d KiB", limit>>10)
	}
	return data, time.Time{}, err
}
