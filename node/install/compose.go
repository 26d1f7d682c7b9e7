package install

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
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
	return nil, nil, refuse("neither docker compose nor podman-compose is here, and the release is a compose file", ErrUnable)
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
			return e.load(ctx, dir, all) // it loads them by these names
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

// stopComposed ends the payload's containers, and removes them.
func (d *DirSlot) stopComposed(ctx context.Context) error {
	if !d.composed() {
		return nil
	}
	_, e, err := d.composer()
	if err != nil {
		return nil // none runs then
	}
	out, err := e.ask(ctx, "ps", "--all", "--quiet", "--filter", "label=com.docker.compose.project="+d.project())
	if err != nil || out == "" {
		return err
	}
	all, grace := strings.Fields(out), strconv.Itoa(int(d.cfg.Grace.Seconds()))
	if _, err := e.run(ctx, d.cfg.Grace+engineTimeout, nil, append([]string{"stop", "--time", grace}, all...)...); err != nil {
		return err
	}
	_, err = e.ask(ctx, append([]string{"rm", "--force"}, all...)...)
	return err
}

// composeEvery is how often the services of a compose file are looked at.
const composeEvery = 5 * time.Second

// A composeWatch asks how the services are: all run and are healthy, or have ended well.
type composeWatch struct {
	engine   *engine
	project  string
	restarts map[string]int // by container, when it was last asked
}

// Probe looks at each container once.
func (w *composeWatch) Probe(ctx context.Context) error {
	out, err := w.engine.ask(ctx, "ps", "--all", "--quiet", "--filter", "label=com.docker.compose.project="+w.project)
	if err != nil {
		return err
	}
	if out == "" {
		return fmt.Errorf("%w: no service runs", errNotYet)
	}
	out, err = w.engine.ask(ctx, append([]string{"inspect"}, strings.Fields(out)...)...)
	if err != nil {
		return err
	}
	var all []struct {
		Name         string
		RestartCount int
		State        struct {
			Status   string
			ExitCode int
			Health   struct{ Status string }
		}
	}
	if err := json.Unmarshal([]byte(out), &all); err != nil {
		return err
	}
	for _, c := range all {
		name := strings.TrimLeft(strings.TrimPrefix(strings.TrimPrefix(c.Name, "/"), w.project), "-_")
		before, known := w.restarts[c.Name]
		w.restarts[c.Name] = c.RestartCount
		switch {
		case known && c.RestartCount > before:
			return fmt.Errorf("%s ends, and is started again and again", name)
		case c.State.ExitCode != 0 && c.State.Status != "running":
			err := fmt.Errorf("%s has ended with exit status %d", name, c.State.ExitCode)
			if _, again := w.engine.ask(ctx, "start", strings.TrimPrefix(c.Name, "/")); again != nil { // as every program is
				return fmt.Errorf("%w; it is not started again: %v", err, again)
			}
			return err
		case c.State.Health.Status == "unhealthy":
			return fmt.Errorf("%s is unhealthy", name)
		case c.State.Health.Status == "starting" || c.State.Status == "created" || c.State.Status == "configured":
			return fmt.Errorf("%w: %s is starting", errNotYet, name)
		}
	}
	return nil
}
