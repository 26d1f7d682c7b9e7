package container

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
)

// engines lists the supported container engines. Both accept all commands that this package uses.
var engines = []string{"podman", "docker"}

const (
	// engineTimeout applies to queries, starts and removals. loadTimeout applies to loading images.
	engineTimeout = 2 * time.Minute
	loadTimeout   = time.Hour
)

// An Engine is an installed podman or docker command.
type Engine struct {
	name     string // as configured
	path     string
	launcher command.Launcher
	env      []string
}

// engine returns the engine for releases that are a single container.
func (r *Runtime) engine() (*Engine, error) {
	all, err := r.engineChoice(manifest.ContainerDriver).candidates()
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// findEngines returns those of the named programs that are installed.
func findEngines(names []string, launcher command.Launcher) (found []*Engine) {
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			found = append(found, &Engine{name: name, path: path, launcher: launcher})
		}
	}
	return found
}

// run runs an engine command and returns its standard output.
func (e *Engine) run(ctx context.Context, timeout time.Duration, in io.Reader, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var out bytes.Buffer
	stderr := &command.Tail{Max: command.MaxStderr}
	if err := e.stream(ctx, in, &out, stderr, args...); err != nil {
		output := string(stderr.Data)
		if strings.Contains(output, syscall.ENOSPC.Error()) {
			err = syscall.ENOSPC
		}
		return "", fmt.Errorf("%s (%s %s: %w)", errorReason(output), filepath.Base(e.path), args[0], err) // the reason comes first, because reports truncate the text
	}
	return strings.TrimSpace(out.String()), nil
}

// preamble matches the boilerplate that engines print around an error message.
var preamble = regexp.MustCompile(`(?m)^(Run|See) '.* --help'.*|^(docker: |Error: |Error response from daemon: )+`)

// errorReason extracts the reason from an engine's error output.
func errorReason(output string) string {
	return outcome.Printable(outcome.Shorten(outcome.LastLine(preamble.ReplaceAllString(output, ""))))
}

// ping checks that the engine responds. Docker's daemon may start after this process, or not at
// all.
func (e *Engine) ping(ctx context.Context) error {
	if _, err := e.query(ctx, "ps", "--quiet"); err != nil {
		return outcome.Refuse(err.Error(), outcome.ErrUnable, outcome.ErrLater)
	}
	return nil
}

func (e *Engine) stream(ctx context.Context, in io.Reader, out, errOut io.Writer, args ...string) error {
	return command.Run(ctx, e.launcher, command.Job{Argv: append([]string{e.path}, args...), Env: e.env, Quiet: true, Stdin: in, Stdout: out, Stderr: errOut})
}

// query runs a short engine command.
func (e *Engine) query(ctx context.Context, args ...string) (string, error) {
	return e.run(ctx, engineTimeout, nil, args...)
}

// output returns the end of a container's output.
func (e *Engine) output(ctx context.Context, container string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, engineTimeout)
	defer cancel()
	out := &command.Tail{Max: command.MaxStdout}
	err := e.stream(ctx, nil, out, out, "logs", "--tail", "1000", container)
	return string(out.Data), err
}

// hasImage reports whether the engine has an image with the given name or ID.
func (e *Engine) hasImage(ctx context.Context, image string) bool {
	_, err := e.query(ctx, "image", "inspect", "--format", "{{.Id}}", image)
	return err == nil
}
