package install

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// A payload may be a compose file, with the images that it names beside it. Then the command up runs, in the
// foreground as every program does: what its services print is the payload's log, and its end is theirs.

// composeIn is the compose file in a slot; empty is none.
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

func (d *DirSlot) composed() bool {
	return composeIn(d.SlotDir(update.A)) != "" || composeIn(d.SlotDir(update.B)) != ""
}

// composer is the command that understands compose files, and its engine.
func (d *DirSlot) composer() ([]string, *engine, error) {
	names := engines
	if d.cfg.Engine != "" {
		names = []string{d.cfg.Engine}
	}
	for _, name := range names {
		e, err := findEngine(name, d.cfg.Launcher)
		if err != nil {
			continue
		}
		if argv := e.composer(); argv != nil {
			return argv, e, nil
		}
	}
	return nil, nil, refuse("neither docker compose nor podman-compose is here, and the release is a compose file", ErrUnable, ErrLater)
}

// composer is nil if the engine has none.
func (e *engine) composer() []string {
	if strings.Contains(filepath.Base(e.path), "podman") {
		if path, err := exec.LookPath("podman-compose"); err == nil {
			return []string{path, "--podman-path", e.path}
		}
		return nil
	}
	// Bounded by engineTimeout; it needs no daemon.
	if _, err := e.ask(context.Background(), "compose", "version"); err == nil {
		return []string{e.path, "compose"}
	}
	if path, err := exec.LookPath("docker-compose"); err == nil {
		return []string{path}
	}
	return nil
}

// project is how compose calls the payload. Its volumes outlive each release under that name.
func (d *DirSlot) project() string { return strings.ReplaceAll(d.hostedName(), ".", "-") }

// composeCommand is what runs the payload in the foreground.
func (d *DirSlot) composeCommand(dir string) ([]string, error) {
	argv, _, err := d.composer()
	if err != nil {
		return nil, err
	}
	return append(argv, "-p", d.project(), "-f", filepath.Join(dir, composeIn(dir)), "up"), nil
}

// nameImages has the engine know the images of a slot by the names that its compose file has for them: the
// other slot's may have the same.
func (d *DirSlot) nameImages(ctx context.Context, dir string) error {
	_, e, err := d.composer()
	if err != nil {
		return err
	}
	dir = filepath.Join(dir, manifest.ComposeImages)
	all, err := imagesIn(dir)
	if err != nil {
		return err
	}
	for i := range all {
		if !e.knows(ctx, all[i].id()) {
			return d.load(ctx, *e, dir, all) // it loads them by these names
		}
	}
	for i := range all {
		for _, tag := range all[i].RepoTags {
			if _, err := e.ask(ctx, "tag", all[i].id(), tag); err != nil {
				return err
			}
		}
	}
	return nil
}

// ofProject is the filter for what compose has made for a project.
func ofProject(project string) string { return "label=com.docker.compose.project=" + project }

// graceOf is how long the release in a folder has to stop: a compose file may ask for more than the robot gives.
func (d *DirSlot) graceOf(dir string) time.Duration {
	var seconds uint16
	if err := readDocument(filepath.Join(dir, manifest.ComposeGrace), &seconds); err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.log.Warn("the compose file's stop_grace_period is not known", "err", err)
	}
	return max(d.cfg.Grace, time.Duration(seconds)*time.Second)
}

// stopComposed ends the payload's containers, and removes them with their networks: the next release may want
// others of the same names. Volumes stay.
func (d *DirSlot) stopComposed(ctx context.Context) error {
	if !d.composed() {
		return nil
	}
	_, e, err := d.composer()
	if err != nil {
		return nil // none runs then
	}
	out, err := e.ask(ctx, "ps", "--all", "--quiet", "--filter", ofProject(d.project()))
	if err != nil {
		return err
	}
	if all := strings.Fields(out); len(all) > 0 {
		d.askToStop(ctx, e, d.graceOf(filepath.Join(d.dir, linkCurrent)), all...)
		if err := e.remove(ctx, all); err != nil {
			return err
		}
	}
	if _, err := e.ask(ctx, "network", "prune", "--force", "--filter", ofProject(d.project())); err != nil {
		d.log.Info("networks of the compose file not removed", "err", err)
	}
	return nil
}

// remove removes containers. podman keeps one while another depends on it, so it may take rounds.
func (e *engine) remove(ctx context.Context, all []string) error {
	for {
		_, err := e.ask(ctx, append([]string{"rm", "--force"}, all...)...)
		if err == nil {
			return nil
		}
		there, unknown := e.ask(ctx, "ps", "--all", "--quiet")
		before := len(all)
		all = slices.DeleteFunc(all, func(id string) bool { return !strings.Contains(there, id) })
		if unknown != nil || len(all) == before {
			return err
		}
		if len(all) == 0 {
			return nil
		}
	}
}
