package container

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/composefile"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/internal/machine/programsocket"
	"github.com/starling-swarm/starling/node/update"
)

// A payload may be a compose file with its images. The compose tool's "up" command then runs in the
// foreground like any program, and the services' output is the payload's log. See DESIGN.md.

// ComposeFile returns the name of the compose file in a slot, or "" for another kind of release.
func ComposeFile(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, manifest.ComposeImages, containerList)); err != nil {
		return ""
	}
	for _, name := range manifest.ComposeFiles {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return name
		}
	}
	return ""
}

// Project returns the compose project's name. It is the same for all releases, as are its volumes.
func (r *Runtime) Project() string { return strings.ReplaceAll(r.Name, ".", "-") }

// ofProject is the engine's filter for the objects of a project.
func ofProject(project string) string { return "label=com.docker.compose.project=" + project }

func (r *Runtime) composeEngine(ctx context.Context) (*Engine, error) {
	inUse := ComposeFile(filepath.Join(r.Dir, "current")) != ""
	return r.engineChoice(manifest.ComposeDriver).forCompose(ctx, r.Project(), inUse)
}

// A Compose is the compose release in one slot, with this robot's variables.
type Compose struct {
	name     string   // of the project
	dir      string   // the slot
	rendered string   // the folder for the rendered files
	env      []string // of the tool
	config   robotenv.Config
	options  composefile.Options
	log      *slog.Logger

	project *composefile.Project // nil if it could not be loaded
	loadErr error
	tool    *composeTool // set by SelectTool
}

// Compose loads the compose release that spec describes. If loading fails, the methods of the
// result report the error.
func (r *Runtime) Compose(spec Spec) *Compose {
	c := &Compose{
		name: r.Project(), dir: spec.Dir, rendered: r.RenderedDir(spec.Slot),
		env: append(spec.Env, "COMPOSE_PROJECT_NAME="+r.Project()), config: spec.Config, log: r.Log,
		options: composefile.Options{LogBytes: spec.LogBytes, StopSignal: spec.StopSignal, Defaults: spec.Defaults},
	}
	c.options.Inject, c.options.Secrets, c.options.SettingsFile = spec.Config.Names(), spec.Config.SecretValues(), spec.Config.File
	if c.options.SocketDir = spec.SocketDir; spec.SocketDir != "" {
		c.options.Inject = append(c.options.Inject, programsocket.Variable)
	}
	c.project, c.loadErr = composefile.Load(c.source(), c.env, spec.Config.Values)
	if c.loadErr != nil { // it may quote a variable's value
		c.loadErr = outcome.Refuse(redact.New(c.options.Secrets...).String(c.loadErr.Error()), c.loadErr)
	}
	return c
}

// RenderedDir returns the directory for the rendered compose files of a slot.
func (r *Runtime) RenderedDir(s update.Slot) string {
	return filepath.Join(r.Dir, "compose-"+s.String())
}

// Env returns the environment of the compose tool.
func (c *Compose) Env() []string { return c.env }

// composeReleaseIn is like Compose, but loads the release in slot s without preparing to start it.
func (r *Runtime) composeReleaseIn(s update.Slot) *Compose {
	spec, err := r.Describe(s)
	if err != nil {
		return &Compose{name: r.Project(), dir: r.slotDir(s), log: r.Log, loadErr: err}
	}
	return r.Compose(spec)
}

// PrivateFiles returns the files of the compose release in a slot that only the compose tool reads.
// It returns nil for another kind of release.
func (r *Runtime) PrivateFiles(s update.Slot) []string {
	if ComposeFile(r.slotDir(s)) == "" {
		return nil
	}
	c := r.composeReleaseIn(s)
	if c.project == nil {
		return []string{c.source()}
	}
	return c.project.PrivateFiles(c.source())
}

func (c *Compose) source() string { return filepath.Join(c.dir, ComposeFile(c.dir)) }

func (c *Compose) resolved() bool { return c.project != nil && c.project.Resolved }

// SelectTool selects the compose tool that runs c on e.
func (c *Compose) SelectTool(ctx context.Context, e *Engine) (err error) {
	if c.tool, err = selectTool(ctx, e, c.project); err == nil {
		c.env = slices.Concat(c.env, c.valueVariables(), c.tool.env)
	}
	return err
}

// valueVariables returns the variables in which the tool receives the fleet's values.
func (c *Compose) valueVariables() []string {
	values := c.config.ForHost().Values // the tool resolves the file of an older release itself
	if c.resolved() {
		values = c.project.ToolVariables(c.tool.Tool)
	}
	return lists.Map(slices.Sorted(maps.Keys(values)), func(name string) string { return name + "=" + values[name] })
}

// CheckVariables defers a switch to c while a required variable has no value. Even a rollback must wait then,
// because it would stop the running program and could not start this one.
func (c *Compose) CheckVariables() error {
	if errors.Is(c.loadErr, composefile.ErrUnset) {
		return outcome.Refuse(c.loadErr.Error(), outcome.ErrLater)
	}
	return nil
}

// check returns an error if this robot cannot run the compose release as it is written.
func (c *Compose) check(ctx context.Context, e *Engine) error {
	if c.loadErr != nil {
		return c.loadErr
	}
	if err := c.SelectTool(ctx, e); err != nil {
		return err
	}
	if err := c.tool.checkKeys(ctx, c.project); err != nil {
		return err
	}
	file, err := c.render()
	if err != nil {
		return err
	}
	if names := c.project.Overruled(); len(names) > 0 {
		c.log.Warn("this robot's values do not change the images and files that the release selected", "variables", names)
	}
	return c.tool.checkSyntax(ctx, c.project, c.command(file), c.env)
}

// render writes the resolved compose file that the compose tool reads, and returns its path. It
// skips files that are unchanged, so that a restart works on a full disk.
func (c *Compose) render() (string, error) {
	if !c.resolved() {
		return c.source(), c.loadErr
	}
	if err := c.config.CheckRoutes(); err != nil && c.tool.PodmanCompose {
		return "", err
	}
	configs, err := imageConfigs(filepath.Join(c.dir, manifest.ComposeImages))
	if err != nil {
		return "", err
	}
	o := c.options
	o.Tool, o.Volumes, o.Images = c.tool.Tool, map[string][]string{}, map[string]composefile.Image{}
	for tag, config := range configs {
		o.Volumes[tag], o.Images[tag] = config.volumes(), config.Image
	}
	files, err := c.project.Render(o)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(c.rendered, 0o700); err != nil {
		return "", err
	}
	stale, err := os.ReadDir(c.rendered)
	for _, file := range stale {
		if files[file.Name()] == nil {
			err = errors.Join(err, os.Remove(filepath.Join(c.rendered, file.Name())))
		}
	}
	for name, data := range files {
		path := filepath.Join(c.rendered, filepath.Base(name))
		if old, unread := os.ReadFile(path); unread != nil || !bytes.Equal(old, data) {
			err = errors.Join(err, durable.WriteVital(path, data, 0o600))
		}
	}
	return filepath.Join(c.rendered, composefile.Rendered), err
}

// command returns the tool's command line, without a subcommand.
func (c *Compose) command(file string) []string {
	argv := slices.Concat(c.tool.argv, []string{"-p", c.name, "-f", file})
	if !c.tool.PodmanCompose {
		argv = append(argv, "--project-directory", c.dir)
	}
	return argv
}

// upCommand renders the compose file and returns the command that starts the project. Unsupported
// keys are only logged here, because they must not block a restart or a rollback.
func (c *Compose) upCommand() ([]string, error) {
	file, err := c.render()
	if err != nil && !hasOwnTags(c.dir) { // the tool may understand an older release all the same
		c.log.Warn("compose file not understood; its services will stop in no particular order", "err", err)
	} else if err != nil {
		return nil, outcome.Refuse(err.Error(), outcome.ErrUnable)
	} else if err := c.project.Unsupported(c.tool.Tool); err != nil {
		c.log.Warn("starting a compose file with unsupported keys", "err", err)
	}
	argv := c.command(file)
	if c.resolved() {
		argv = append(argv, c.project.InjectOptions(c.tool.Tool, c.options.Inject, c.rendered)...)
	} else if len(c.config.ForHost().Values) < len(c.config.Values) {
		c.log.Warn("settings such as PATH or DOCKER_HOST do not reach a compose file that an older Starling has built; build the release again")
	}
	argv = append(argv, "up")
	if !c.tool.PodmanCompose && !c.tool.Version.Before(composefile.Version{2, 8}) {
		argv = append(argv, "--pull", "never") // older releases have no pull_policy
	}
	return argv, nil
}

// PrepareCompose reloads c's images if the engine has lost them, and returns the command that runs c.
func (r *Runtime) PrepareCompose(ctx context.Context, slot update.Slot, c *Compose) ([]string, error) {
	r.engineChoice(manifest.ComposeDriver).save(c.tool.engine, r.Log)
	if err := r.loadComposeImages(ctx, c.tool.engine, slot); err != nil {
		return nil, fmt.Errorf("start the compose file from slot %s: %w", slot, err)
	}
	return c.upCommand()
}
