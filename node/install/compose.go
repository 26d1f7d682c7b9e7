package install

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/composefile"
	"github.com/starling-swarm/starling/node/update"
)

// A payload may be a compose file with its images. The compose tool's "up" command then runs in the
// foreground like any program, and the services' output is the payload's log. See DESIGN.md.

// composeIn returns the name of the compose file in a slot, or "" for another kind of release.
func composeIn(dir string) string {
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

// project returns the compose project's name. It is the same for all releases, as are its volumes.
func (d *DirSlot) project() string { return strings.ReplaceAll(d.hostedName(), ".", "-") }

// ofProject is the engine's filter for the objects of a project.
func ofProject(project string) string { return "label=com.docker.compose.project=" + project }

func (d *DirSlot) composeEngine(ctx context.Context) (*engine, error) {
	inUse := composeIn(filepath.Join(d.dir, linkCurrent)) != ""
	return d.engineChoice(manifest.ComposeDriver).forCompose(ctx, d.project(), inUse)
}

// A composeRelease is the compose release in one slot, with this robot's variables.
type composeRelease struct {
	name     string // of the project
	dir      string // the slot
	rendered string // the folder for the rendered files
	env      []string
	logBytes int64
	log      *slog.Logger

	project *composefile.Project // nil if it could not be loaded
	loadErr error
	tool    *composeTool // set by useEngine
}

func (d *DirSlot) composeRelease(l *launch) *composeRelease {
	c := &composeRelease{
		name: d.project(), dir: l.dir, rendered: filepath.Join(d.dir, "compose-"+l.Slot.String()),
		env: append(d.environ(l), "COMPOSE_PROJECT_NAME="+d.project()), logBytes: d.cfg.LogBytes, log: d.log,
	}
	if limit := l.settings.Limits.LogBytes; limit > 0 {
		c.logBytes = limit
	}
	c.project, c.loadErr = composefile.Load(c.source(), c.env)
	return c
}

// composeReleaseIn is composeRelease for a slot that is not about to start.
func (d *DirSlot) composeReleaseIn(s update.Slot) *composeRelease {
	// The version is not recorded for a slot on trial, but the file may require it to be set.
	l, err := d.settle(Payload{Slot: s, Release: manifest.Ref{Version: "unknown"}})
	if err != nil {
		return &composeRelease{name: d.project(), dir: d.SlotDir(s), log: d.log, loadErr: err}
	}
	return d.composeRelease(l)
}

func (c *composeRelease) source() string { return filepath.Join(c.dir, composeIn(c.dir)) }

func (c *composeRelease) resolved() bool { return c.project != nil && c.project.Resolved }

func (c *composeRelease) useEngine(ctx context.Context, e *engine) (err error) {
	if c.tool, err = selectTool(ctx, e, c.project); err == nil {
		c.env = append(c.env, c.tool.env...)
	}
	return err
}

// check returns why this robot cannot run the release as it is written.
func (c *composeRelease) check(ctx context.Context, e *engine) error {
	if c.loadErr != nil {
		return c.loadErr
	}
	if err := c.useEngine(ctx, e); err != nil {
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

// render writes the file for the tool and returns its path. It writes only what has changed, so
// that a restart works on a full disk.
func (c *composeRelease) render() (string, error) {
	if !c.resolved() {
		return c.source(), c.loadErr
	}
	volumes, err := imageVolumes(filepath.Join(c.dir, manifest.ComposeImages))
	if err != nil {
		return "", err
	}
	files, err := c.project.Render(composefile.Options{Tool: c.tool.Tool, LogBytes: c.logBytes, Volumes: volumes})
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
func (c *composeRelease) command(file string) []string {
	argv := slices.Concat(c.tool.argv, []string{"-p", c.name, "-f", file})
	if !c.tool.PodmanCompose {
		argv = append(argv, "--project-directory", c.dir)
	}
	return argv
}

// upCommand renders the file and returns the command that runs it. Unsupported keys are only
// logged here: they must not block a restart or a rollback.
func (c *composeRelease) upCommand() ([]string, error) {
	file, err := c.render()
	if err != nil && !hasOwnTags(c.dir) { // the tool may understand an older release all the same
		c.log.Warn("compose file not understood; its services will stop in no particular order", "err", err)
	} else if err != nil {
		return nil, refuse(err.Error(), ErrUnable)
	} else if err := c.project.Unsupported(c.tool.Tool); err != nil {
		c.log.Warn("starting a compose file with unsupported keys", "err", err)
	}
	argv := append(c.command(file), "up")
	if !c.tool.PodmanCompose && !c.tool.Version.Before(composefile.Version{2, 8}) {
		argv = append(argv, "--pull", "never") // older releases have no pull_policy
	}
	return argv, nil
}

// prepareCompose loads the images of a launch if the engine has lost them, and sets its command.
func (d *DirSlot) prepareCompose(ctx context.Context, l *launch) (err error) {
	d.engineChoice(manifest.ComposeDriver).keep(l.engine, d.log)
	if err := d.loadComposeImages(ctx, l.engine, l.dir); err != nil {
		return fmt.Errorf("start the compose file from slot %s: %w", l.Slot, err)
	}
	l.argv, err = l.compose.upCommand()
	return err
}
