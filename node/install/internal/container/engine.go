package container

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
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
		// external text: the container engine's output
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

// An engineChoice keeps a component on one engine, because that engine holds its volumes.
type engineChoice struct {
	record     string // the file with the name of the engine in use
	configured string // overrides the record; may be empty
	launcher   command.Launcher
}

func (r *Runtime) engineChoice(driver string) engineChoice {
	return engineChoice{filepath.Join(r.Dir, driver+"-engine"), r.Engine, r.Launcher}
}

func (c engineChoice) recorded() (string, error) {
	data, err := os.ReadFile(c.record)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(data)), err
}

// candidates returns the engines that the component may use. If an engine is configured, it is the
// only candidate. Otherwise the only candidate is the engine that the component used at its last
// start. If no such engine is recorded, all installed engines are candidates.
func (c engineChoice) candidates() ([]*Engine, error) {
	if c.configured != "" {
		return c.installed(c.configured)
	}
	name, err := c.recorded()
	if err != nil {
		return nil, outcome.Refuse(err.Error(), outcome.ErrUnable, outcome.ErrLater)
	}
	if name == "" {
		return c.installed(engines...)
	}
	all, err := c.installed(name)
	if err != nil {
		return nil, outcome.Refuse(name+" holds the volumes but is missing: install it, or set container.engine", outcome.ErrUnable, outcome.ErrLater)
	}
	return all, nil
}

// available returns the installed engines that the configuration allows, regardless of which engine
// the component used before.
func (c engineChoice) available() []*Engine {
	names := engines
	if c.configured != "" {
		names = []string{c.configured}
	}
	return findEngines(names, c.launcher)
}

func (c engineChoice) installed(names ...string) ([]*Engine, error) {
	if all := findEngines(names, c.launcher); len(all) > 0 {
		return all, nil
	}
	return nil, outcome.Refuse("the release needs "+strings.Join(names, " or ")+": install it", outcome.ErrUnable, outcome.ErrLater)
}

// previous returns the engine that the component used at its last start, if that engine differs
// from e and still responds. Otherwise it returns e.
func (c engineChoice) previous(ctx context.Context, e *Engine) *Engine {
	if name, err := c.recorded(); err == nil && name != e.name {
		for _, other := range findEngines([]string{name}, c.launcher) {
			if other.ping(ctx) == nil {
				return other
			}
		}
	}
	return e
}

// save records that the component uses e. A failure must not block a start.
func (c engineChoice) save(e *Engine, log *slog.Logger) {
	if name, err := c.recorded(); err == nil && name == e.name {
		return
	} else if name != "" {
		log.Warn("container.engine has changed; existing volumes stay in the previous engine", "from", name, "to", e.name)
	}
	if err := durable.WriteVital(c.record, []byte(e.name+"\n"), 0o644); err != nil {
		log.Warn("the container engine in use is not recorded", "err", err)
	}
}

// forCompose selects the engine for a compose project. inUse means that the project has run on this
// robot before, possibly under an older version of Starling that did not record the engine.
func (c engineChoice) forCompose(ctx context.Context, project string, inUse bool) (*Engine, error) {
	all, err := c.candidates()
	if err != nil {
		return nil, err
	}
	if len(all) == 1 {
		return all[0], nil
	}
	podman, docker := all[0], all[1]
	var responding []*Engine
	for _, list := range [][]string{{"ps", "--all"}, {"volume", "ls"}} {
		for _, e := range all {
			out, err := e.query(ctx, append(list, "--quiet", "--filter", ofProject(project))...)
			if err == nil && out != "" {
				return e, nil
			} else if err == nil {
				responding = append(responding, e)
			}
		}
	}
	if inUse { // Docker may still be starting, so follow the rule of older versions
		if podmanCompose(ctx, podman) != nil {
			return podman, nil
		}
		return docker, nil
	}
	if slices.Contains(responding, docker) && hasComposeTool(ctx, docker) || !hasComposeTool(ctx, podman) {
		return docker, nil
	}
	return podman, nil
}
