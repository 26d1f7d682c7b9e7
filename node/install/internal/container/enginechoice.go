package container

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
)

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
